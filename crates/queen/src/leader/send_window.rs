//! Limits the arguments that wait to be written to one forager, so that the others stay unrendered in the state.

use std::sync::{Arc, Weak};

use antfarm_protocol::session::Task;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// No assignment is rendered for a forager while this many bytes of arguments wait for it.
const MAX_BYTES: usize = 2 << 20;

/// Counts the arguments of one session's assignments until they are written.
pub(super) struct SendWindow {
    free: Arc<Semaphore>,
    /// The bytes that are not in a batch yet.
    added: usize,
    /// The latest task, which the instances of an array share.
    latest: Weak<Task>,
    /// Whether the last dispatch left assignments unsent.
    pub(super) is_behind: bool,
}

impl SendWindow {
    pub(super) fn new() -> Self {
        Self { free: Arc::new(Semaphore::new(MAX_BYTES)), added: 0, latest: Weak::new(), is_behind: false }
    }

    pub(super) fn is_full(&self) -> bool {
        self.added >= self.free.available_permits()
    }

    pub(super) fn add(&mut self, task: &Arc<Task>) {
        if self.latest.as_ptr() != Arc::as_ptr(task) {
            self.latest = Arc::downgrade(task);
            self.added += task.command.args().as_str().len();
        }
    }

    /// The room of what was added, for the batch that carries it.
    pub(super) fn take(&mut self) -> Option<OwnedSemaphorePermit> {
        let bytes = std::mem::take(&mut self.added).min(self.free.available_permits());
        self.free.clone().try_acquire_many_owned(u32::try_from(bytes).ok()?).ok()
    }
}
