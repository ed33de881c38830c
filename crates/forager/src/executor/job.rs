//! The inputs of the executor: one attempt, and the context that all attempts share.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use antfarm_env::Env;
use antfarm_model::{Name, Span};
use antfarm_protocol::Assign;
use antfarm_storage::Disk;

use crate::keeper::KeeperClient;

/// An attempt to execute.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) assign: Arc<Assign>,
    /// Identifies the attempt's processes. It is set in their environment and recorded in the journal.
    pub(crate) mark: u64,
    /// The disconnect grace: how long the attempt may outlive the lease.
    pub(crate) grace: Span,
    /// The idempotency key, if the leader sent one separately from the assignment.
    pub(crate) key: Option<String>,
}

/// The context that all attempts of a forager share.
pub(crate) struct Context {
    pub(crate) env: Env,
    /// The disk on which `append` writes its ledgers.
    pub(crate) disk: Arc<dyn Disk>,
    /// The forager's name.
    pub(crate) forager: Name,
    /// The directories that `append` is confined to, if it is.
    pub(crate) append_dirs: Option<Vec<PathBuf>>,
    /// The keeper client, through which programs are started.
    pub(crate) keeper: KeeperClient,
    pub(crate) result_bytes: ResultLimit,
}

/// The maximum result size, which the leader can change. Clones share the value.
#[derive(Debug, Clone)]
pub(crate) struct ResultLimit(Arc<AtomicUsize>);

impl ResultLimit {
    /// No queen accepts a larger result.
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
