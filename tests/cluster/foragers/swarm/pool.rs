//! Runs many forager stubs on one thread, and records their observations.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use tokio::sync::watch;

use super::session;
use super::stub::Stub;

/// The behavior that the test currently requires of all stub foragers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Keep attempts running.
    Hold,
    /// Finish all attempts with a result.
    Finish,
    /// Close all sessions, because the test is over.
    Exit,
}

/// What the stub foragers have recorded, for the test's assertions.
#[derive(Debug, Default)]
pub(super) struct Observations {
    /// How often each instance was started, by graph, node and index.
    pub(super) starts: BTreeMap<String, u32>,
    /// For each stub, the epoch of the latest leader that it registered with.
    pub(super) adopted: BTreeMap<usize, u64>,
    /// Descriptions of events that a healthy forager must never see, such as a cancellation or an expired lease.
    pub(super) violations: Vec<String>,
}

/// The observations, shared between the stubs and the test.
#[derive(Debug, Clone, Default)]
pub(super) struct SharedObservations(Arc<Mutex<Observations>>);

impl SharedObservations {
    pub(super) fn lock(&self) -> MutexGuard<'_, Observations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The running stub foragers. Dropping the pool stops them.
pub(super) struct StubPool {
    phase: watch::Sender<Phase>,
    observations: SharedObservations,
    thread: Option<JoinHandle<()>>,
}

impl StubPool {
    /// Starts `number` stubs, each with one slot, these tools, and a session to each address.
    pub(super) fn start(number: usize, addresses: &[String], tools: &[&str]) -> Self {
        let phase = watch::Sender::new(Phase::Hold);
        let observations = SharedObservations::default();
        let (addresses, tools) = (addresses.to_vec(), tools.iter().map(ToString::to_string).collect::<Vec<_>>());
        let (phases, shared) = (phase.subscribe(), observations.clone());
        let thread = std::thread::spawn(move || run_stubs(number, &addresses, &tools, &phases, &shared));
        Self { phase, observations, thread: Some(thread) }
    }

    /// How often each instance was started.
    pub(super) fn starts(&self) -> BTreeMap<String, u32> {
        self.observations.lock().starts.clone()
    }

    /// The number of stubs that are registered with a leader whose epoch is above `epoch`.
    pub(super) fn adopted_after(&self, epoch: u64) -> usize {
        self.observations.lock().adopted.values().filter(|adopted| **adopted > epoch).count()
    }

    /// The violations that the stubs have observed.
    pub(super) fn violations(&self) -> Vec<String> {
        self.observations.lock().violations.clone()
    }

    /// Makes the stubs finish all current and future attempts.
    pub(super) fn finish(&self) {
        self.phase.send_replace(Phase::Finish);
    }
}

impl Drop for StubPool {
    fn drop(&mut self) {
        self.phase.send_replace(Phase::Exit);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join(); // ignores a panic of the thread, which has already been printed
        }
    }
}

fn run_stubs(
    number: usize,
    addresses: &[String],
    tools: &[String],
    phases: &watch::Receiver<Phase>,
    observations: &SharedObservations,
) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime can be made");
    let local = tokio::task::LocalSet::new();
    for id in 0..number {
        let stub = Rc::new(Stub::new(id, tools, observations.clone()));
        for address in addresses {
            local.spawn_local(session::keep_connected(Rc::clone(&stub), address.clone(), phases.clone()));
        }
    }
    runtime.block_on(local);
}
