//! Handles `task.recall`: returns queued attempts, so that another forager can start them.

use antfarm_model::EffectClass;
use antfarm_protocol::{AttemptRef, Recall};
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::report::Report;

impl EventLoop {
    /// Started attempts continue. Unknown ones are ignored; only `task.cancel` prevents their later start.
    pub(super) fn recall(&mut self, recall: &Recall) -> Result<(), StorageError> {
        self.return_unstarted(&recall.attempts)
    }

    /// Returns to the leader those of the attempts that are still queued.
    pub(super) fn return_unstarted(&mut self, attempts: &[AttemptRef]) -> Result<(), StorageError> {
        for attempt in attempts {
            if self.parts.table.dequeue(attempt).is_some() {
                self.close(Report::returned(*attempt), EffectClass::Pure)?;
            }
        }
        Ok(())
    }
}
