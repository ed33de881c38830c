//! The inputs of the executor: one attempt, and the context that all attempts share.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::Name;
use antfarm_protocol::session::Assignment;
use antfarm_storage::Disk;

use crate::attempt::{Allocation, ResultLimit, WorkerBundle};

/// An attempt to execute.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) assign: Arc<Assignment>,
    /// A random number that identifies the attempt's processes. It is set in their environment and recorded in the
    /// journal.
    pub(crate) mark: u64,
    /// The absolute path of the attempt's private directory, if it has files.
    pub(crate) directory: Option<PathBuf>,
    /// The path that its private directory has or would have, if it may attach files.
    pub(crate) attach_in: Option<PathBuf>,
    /// The graph's bundle, if the attempt runs in a worker.
    pub(crate) bundle: Option<WorkerBundle>,
    /// The attempt's resources, if it has a request.
    pub(crate) allocation: Option<Box<Allocation>>,
    /// How long a persistent attempt may wait in the keeper for a slot. `None` if it has one.
    pub(crate) slot_wait: Option<Duration>,
}

/// The context that all attempts of a forager share.
pub(crate) struct Context {
    pub(crate) env: Env,
    /// The disk on which `append` writes its ledgers.
    pub(crate) disk: Arc<dyn Disk>,
    /// The forager's name.
    pub(crate) forager: Name,
    /// The directories that `append` may write to, or `None` if it may write anywhere.
    pub(crate) append_dirs: Option<Vec<PathBuf>>,
    pub(crate) result_bytes: ResultLimit,
}
