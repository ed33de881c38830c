//! A keeper without processes: the real keeper server, running simulated programs.

use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::{Env, Stream};
use antfarm_model::ResourceUsage;
use tokio::sync::{mpsc, watch};

use crate::keeper::server::run_simulated_keeper;

/// The buffer size of the in-memory connection between forager and keeper.
const PIPE_BYTES: usize = 64 << 10;

/// The maximum number of pending connections.
const PENDING_CONNECTIONS: usize = 4;

/// Simulates the programs of a machine.
pub trait ProgramSimulator: Send + Sync + 'static {
    /// The environment of the keeper and its programs. Its tasks outlive those of the forager.
    fn env(&self) -> Env;

    /// Runs a program to completion. Dropping the future kills it.
    fn run(&self, call: ProgramCall) -> Pin<Box<dyn Future<Output = ProgramEnd> + Send>>;

    /// What a program has used when it exits or is stopped after `_run_time`. If it has a memory limit, `out_of_memory`
    /// replaces its exit with a kill at that limit.
    fn usage(&self, _call: &ProgramCall, _run_time: Duration) -> Option<ResourceUsage> {
        None
    }
}

/// The inputs of a simulated program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgramCall {
    /// The program and its arguments, as they are configured.
    pub command: Vec<String>,
    /// The environment variables that the attempt sets.
    pub environment: BTreeMap<String, String>,
    /// The program's standard input.
    pub input: String,
}

/// The normal exit of a simulated program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgramEnd {
    /// The program's exit code.
    pub code: i32,
    /// The program's standard output.
    pub output: String,
}

/// The simulated keeper of one machine. Clones share it, and it outlives the foragers that use it.
#[derive(Clone)]
pub struct SimulatedKeeper {
    simulator: Arc<dyn ProgramSimulator>,
    running: Arc<Mutex<Option<Running>>>,
}

struct Running {
    connections: mpsc::Sender<Stream>,
    /// Dropping this kills the keeper.
    _alive: watch::Sender<()>,
}

impl SimulatedKeeper {
    /// Creates a keeper that is not started yet.
    pub fn new(simulator: Arc<dyn ProgramSimulator>) -> Self {
        Self { simulator, running: Arc::default() }
    }

    /// Connects to the keeper. Returns `None` if it is not running.
    pub(super) fn connect(&self) -> Option<Stream> {
        let running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        running.as_ref()?.connections.try_send(Box::new(theirs)).ok()?;
        Some(Box::new(ours))
    }

    /// Starts the keeper, replacing any earlier one.
    pub(super) fn start(&self) {
        let env = self.simulator.env();
        let (connections, incoming) = mpsc::channel(PENDING_CONNECTIONS);
        let (alive, mut killed) = watch::channel(());
        let (simulator, keeper_env) = (Arc::clone(&self.simulator), env.clone());
        env.spawn(async move {
            tokio::select! {
                biased;
                _ = killed.changed() => {}
                () = run_simulated_keeper(keeper_env, simulator, incoming) => {}
            }
        });
        *self.running.lock().unwrap_or_else(PoisonError::into_inner) = Some(Running { connections, _alive: alive });
    }

    /// Kills the keeper and its programs.
    pub(super) fn kill(&self) {
        *self.running.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

impl fmt::Debug for SimulatedKeeper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SimulatedKeeper")
    }
}
