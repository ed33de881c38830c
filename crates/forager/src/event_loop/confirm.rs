//! Handles `task.confirmed`: forgets the outcomes that the leader has committed or discarded.

use antfarm_protocol::Confirmed;
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::journal::Record;

impl EventLoop {
    /// The journal need not be synced, because the leader confirms a repeated report again.
    pub(super) fn confirm(&mut self, confirmed: &Confirmed) -> Result<(), StorageError> {
        if let Some(prefetcher) = &mut self.prefetcher {
            prefetcher.confirmed(&confirmed.attempts, self.now);
        }
        let attempts = confirmed.attempts.iter().filter(|attempt| self.parts.table.remove_report(attempt));
        let forgotten: Vec<_> = attempts.copied().collect();
        if forgotten.is_empty() {
            return Ok(());
        }
        for attempt in &forgotten {
            tracing::debug!(%attempt, "result acknowledged");
        }
        self.parts.journal.append(&Record::Confirmed(forgotten))
    }
}
