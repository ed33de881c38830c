//! A keeper without processes: the real keeper server, running simulated programs.

use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use antfarm_env::{Env, Stream};
use tokio::sync::{mpsc, watch};

use crate::keeper::house::pretend_keeper;

/// The buffer size of the in-memory connection between forager and keeper.
const PIPE_BYTES: usize = 64 << 10;

/// The maximum number of pending connections.
const KNOCKS: usize = 4;

/// Simulates the programs of a machine.
pub trait Workshop: Send + Sync + 'static {
    /// The environment of the keeper and its programs. Its tasks outlive those of the forager.
    fn env(&self) -> Env;

    /// Runs a program to completion. Dropping the future kills it.
    fn run(&self, call: ProgramCall) -> Pin<Box<dyn Future<Output = ProgramEnd> + Send>>;
}

/// The inputs of a simulated program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgramCall {
    /// The program and its arguments, as they are configured.
    pub command: Vec<String>,
    /// The environment variables that the attempt sets.
    pub environment: BTreeMap<String, String>,
    /// Its standard input.
    pub input: String,
}

/// The normal exit of a simulated program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProgramEnd {
    /// Its exit code.
    pub code: i32,
    /// Its standard output.
    pub output: String,
}

/// The simulated keeper of one machine. Clones share it, and it outlives the foragers that use it.
#[derive(Clone)]
pub struct SimulatedKeeper {
    workshop: Arc<dyn Workshop>,
    running: Arc<Mutex<Option<Running>>>,
}

struct Running {
    comes: mpsc::Sender<Stream>,
    /// Dropping this kills the keeper.
    _life: watch::Sender<()>,
}

impl SimulatedKeeper {
    /// Creates a keeper that is not started yet.
    pub fn new(workshop: Arc<dyn Workshop>) -> Self {
        Self { workshop, running: Arc::default() }
    }

    /// Connects to the keeper. Returns `None` if it is not running.
    pub(super) fn knock(&self) -> Option<Stream> {
        let running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        running.as_ref()?.comes.try_send(Box::new(theirs)).ok()?;
        Some(Box::new(ours))
    }

    /// Starts the keeper, replacing any earlier one.
    pub(super) fn start(&self) {
        let env = self.workshop.env();
        let (comes, coming) = mpsc::channel(KNOCKS);
        let (life, mut killed) = watch::channel(());
        let (workshop, keeper_env) = (Arc::clone(&self.workshop), env.clone());
        env.spawn(async move {
            tokio::select! {
                biased;
                _ = killed.changed() => {}
                () = pretend_keeper(keeper_env, workshop, coming) => {}
            }
        });
        *self.running.lock().unwrap_or_else(PoisonError::into_inner) = Some(Running { comes, _life: life });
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
