//! Runs many forager stubs on one thread, and records their observations.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use tokio::sync::watch;

use super::session;
use super::stub::Stub;

/// A command from the test to all stubs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Keep attempts running.
    Hold,
    /// Finish all attempts with a result.
    Finish,
    /// The test is over.
    Exit,
}

/// The stubs' observations.
#[derive(Debug, Default)]
pub(super) struct Observations {
    /// How often each instance was started, by graph, node and index.
    pub(super) starts: BTreeMap<String, u32>,
    /// The epoch of the leader that most recently adopted each stub.
    pub(super) adopted: BTreeMap<usize, u64>,
    /// Events that must never happen to a well-behaved forager.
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

/// The running stubs. Dropping this value stops them.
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

    /// How many stubs were adopted by a leader of a higher epoch.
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
            let _ = thread.join(); // a panic shows in the observations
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
