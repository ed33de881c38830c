//! Runs the automatic prefetch: feeds the [`Prefetcher`](super::prefetch::Prefetcher), sends its offers, and returns
//! attempts that wait too long.

use std::time::Duration;

use antfarm_protocol::{Assign, AttemptRef, Extension};
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;

impl EventLoop {
    /// Records that an attempt has ended.
    pub(super) fn note_run(&mut self, assign: &Assign, began: Duration) {
        if let Some(prefetcher) = &mut self.prefetcher {
            prefetcher.ended(assign.attempt, &assign.work.tool, self.now.saturating_sub(began), self.now);
        }
    }

    /// Must run after free slots have been filled.
    pub(super) fn adjust_prefetch(&mut self) -> Result<(), StorageError> {
        let is_overdue = self.return_due_at().is_some_and(|due| due <= self.now);
        let Some(prefetcher) = &mut self.prefetcher else { return Ok(()) };
        if is_overdue {
            prefetcher.pause(self.now);
        }
        prefetcher.update(self.now);
        let offer = prefetcher.offer();
        // An offer of nothing needs no repetition, unless the cluster may still have an earlier one.
        self.has_offered |= offer.depth > 0;
        if self.has_offered
            && self.offered.as_ref() != Some(offer)
            && self.parts.sessions.try_send_to_leader(Extension::Prefetch(offer.clone()))
        {
            self.offered = Some(offer.clone());
        }
        if is_overdue {
            let overdue: Vec<AttemptRef> = self.waiting_for_slots().map(|(attempt, _)| attempt).collect();
            tracing::info!(attempts = overdue.len(), "returning prefetched attempts that found no free slot in time");
            self.return_unstarted(&overdue)?;
        }
        Ok(())
    }

    /// When [`adjust_prefetch`](Self::adjust_prefetch) must run next, on the monotonic clock.
    pub(super) fn prefetch_due_at(&self) -> Option<Duration> {
        self.prefetcher.as_ref()?.due_at().into_iter().chain(self.return_due_at()).min()
    }

    fn return_due_at(&self) -> Option<Duration> {
        Some(self.prefetcher.as_ref()?.longest_wait() + self.waiting_for_slots().next()?.1)
    }

    fn waiting_for_slots(&self) -> impl Iterator<Item = (AttemptRef, Duration)> {
        let waiting = self.parts.table.unstarted().filter(|(assign, _)| !self.has_slot(assign.work.class));
        waiting.map(|(assign, since)| (assign.attempt, since))
    }
}
