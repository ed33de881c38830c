//! What a run is given.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use antfarm_env::Env;
use antfarm_model::{Name, Span};
use antfarm_protocol::Assign;
use antfarm_storage::Disk;

use crate::keeper::Keeper;

/// One attempt, and how its processes are recognised.
#[derive(Debug)]
pub(crate) struct Job {
    /// What was assigned.
    pub(crate) assign: Arc<Assign>,
    /// What its processes carry in their environment; in the journal, too.
    pub(crate) mark: u64,
    /// By how much it may outlive the lease.
    pub(crate) grace: Span,
    /// The idempotency key, if the leader sent one apart from the assignment.
    pub(crate) key: Option<String>,
}

/// What all runs of a forager share.
pub(crate) struct Surroundings {
    /// Clocks, random numbers, tasks.
    pub(crate) env: Env,
    /// Where ledgers are.
    pub(crate) disk: Arc<dyn Disk>,
    /// The forager's name.
    pub(crate) forager: Name,
    /// The directories that `append` is confined to, if it is.
    pub(crate) append_dirs: Option<Vec<PathBuf>>,
    /// Under whom programs run.
    pub(crate) keeper: Keeper,
    /// The largest result, in bytes.
    pub(crate) result_bytes: ResultLimit,
}

/// The size of the largest result, which the leader can change. Clones share the value.
#[derive(Debug, Clone)]
pub(crate) struct ResultLimit(Arc<AtomicUsize>);

impl ResultLimit {
    /// No queen accepts more.
    const MAX_BYTES: usize = 1 << 20;

    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(bytes)))
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, bytes: usize) {
        self.0.store(bytes.min(Self::MAX_BYTES), Ordering::Relaxed);
    }
}
