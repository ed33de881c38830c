//! The feature Files: an object store, a real directory for each forager, and the operators that use them.

mod archive;
#[cfg(test)]
pub(super) mod attachments;
mod backups;
mod copies;
#[cfg(test)]
mod datasets;
mod directory;
mod faults;
mod garbage;
#[cfg(test)]
mod kept;
mod store;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use antfarm_forager::{ForagerOptions, ProgramOptions};
use antfarm_model::{Name, ObjectKey};
use antfarm_queen::QueenOptions;
use antfarm_scheduler::State;
use antfarm_store::{Backend, InjectedBackend};
use tempfile::TempDir;

use super::collector::Collector;
use super::features::Feature;
use super::harness::Harness;
use super::network::Host;
use super::plan::Plan;
use super::workflows::operator;
use super::world::FORAGER_HOSTS;
use crate::random::Random;
use crate::work::{FILE_PROGRAMS, PROGRAMS};
pub(super) use archive::archive_under_faults;
pub(super) use copies::use_copies;
pub(super) use directory::WorkingDirectory;
pub(super) use faults::add_to;
pub(super) use garbage::await_no_garbage;
pub(super) use store::{Position, SimulatedStore, Trouble};

/// The numbers of the operators whose workflows have files. They follow those of the other operators.
const OPERATORS: [u64; 3] = [4, 5, 6];

/// The interval between looks at the committed outputs.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The store and the directories of a run. Clones share them.
#[derive(Clone)]
pub(super) struct Files {
    pub(super) store: SimulatedStore,
    root: Arc<TempDir>,
}

/// One machine's store and directory.
pub(super) struct MachineFiles {
    host: Host,
    store: Option<SimulatedStore>,
    takes_backups: bool,
    /// A real directory, in which a forager keeps its cache and its programs' working directories.
    pub(super) directory: PathBuf,
}

impl Files {
    /// Returns `None` unless the plan has the feature.
    pub(super) fn new(plan: &Plan, collector: &Collector) -> Option<Self> {
        plan.has(Feature::Files).then(|| Self {
            store: SimulatedStore::new(collector, plan.seed),
            root: Arc::new(tempfile::tempdir().expect("a temporary directory can be created")),
        })
    }

    /// In half of the seeds, the third forager has no store or a different one. In a quarter, the queens take backups.
    pub(super) fn of_machine(&self, plan: &Plan, collector: &Collector, host: Host) -> MachineFiles {
        let store = match Random::new(plan.seed ^ 0x0dd_570e).below(4) {
            0 if host.0 == FORAGER_HOSTS + 3 => None,
            1 if host.0 == FORAGER_HOSTS + 3 => Some(SimulatedStore::new(collector, plan.seed)),
            _ => Some(self.store.clone()),
        };
        MachineFiles {
            host,
            store,
            takes_backups: plan.seed % 4 == 3,
            directory: self.root.path().join(host.0.to_string()),
        }
    }

    /// Removes the random name of the temporary directory from a trace.
    pub(super) fn anonymize(&self, trace: &str) -> String {
        trace.replace(&*self.root.path().to_string_lossy(), "/files")
    }
}

impl MachineFiles {
    /// The machine's connection to its store. `position` returns how far its queen has applied the log.
    pub(super) fn backend(
        &self,
        position: impl Fn() -> Option<Position> + Send + Sync + 'static,
    ) -> Option<Arc<dyn Backend>> {
        Some(self.store.as_ref()?.connect(self.host, Box::new(position)))
    }

    pub(super) fn configure_queen(&self, options: &mut QueenOptions) {
        if self.takes_backups {
            (options.backup_every, options.backup_keep) = (Some(backups::EVERY), Some(backups::KEEP));
        }
    }

    pub(super) fn configure_forager(&self, options: &mut ForagerOptions) {
        options.store_backend = self.backend(|| None).map(InjectedBackend);
        options.files_dir = Some(self.directory.clone());
        for program in PROGRAMS.iter().chain(&FILE_PROGRAMS) {
            let mut allowed = ProgramOptions::default();
            allowed.allow_files = true;
            options.programs.insert(Name::new(program.name).expect("a name"), allowed);
        }
    }
}

/// Starts the operators of one cluster, and the sampling of its committed outputs.
pub(super) fn start(harness: &Harness, plan: &Plan) {
    let Some(files) = &harness.files else { return };
    harness.clients.spawn(Box::pin(sample_outputs(harness.clone(), files.store.clone())));
    let mut random = Random::new(plan.seed ^ 0xf11e5);
    for number in OPERATORS {
        let operator = operator(harness, plan, number, random.next()).with_files();
        harness.clients.spawn(Box::pin(operator.work(number, harness.first_number())));
    }
}

/// Starts the machines of a directed test whose nodes have `run`, and waits until the cluster is ready.
#[cfg(test)]
async fn start_with_shell(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    for machine in &harness.machines {
        machine.allow_shell.store(true, std::sync::atomic::Ordering::Relaxed);
        machine.start();
    }
    super::run::await_ready(harness, plan).await
}

async fn sample_outputs(harness: Harness, store: SimulatedStore) {
    loop {
        for queen in harness.queens() {
            queen.with_queen(|handle, _| handle.read(|state| store.note_needed(state)));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Outputs that the current cluster has stored for a finished graph, and that no backup keeps.
fn removable_outputs(harness: &Harness) -> Option<ObjectKey> {
    let find = |state: &State| {
        store::committed(state).into_iter().find(|key| {
            Some(key.namespace) == state.namespace()
                && state.graph(key.graph).is_some_and(|graph| graph.finished_at.is_some())
                && !state.backups().pins(key.graph)
        })
    };
    harness.leader().ok()?.with_queen(|queen, _| queen.read(find))?
}
