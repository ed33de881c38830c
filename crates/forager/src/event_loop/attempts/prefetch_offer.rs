//! Keeps the leader's view of the automatic prefetch current, and returns attempts that were prefetched in vain.

use std::time::Duration;

use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::Assignment;
use antfarm_storage::StorageError;

use super::Attempts;
use super::prefetch::Prefetcher;
use crate::event_loop::cluster::Cluster;

impl Attempts {
    /// Updates the automatic prefetch depth, and gives attempts that waited too long for a slot back to the leader.
    /// Call `fill_slots` first.
    pub(in crate::event_loop) fn adjust_prefetch(&mut self, cluster: &mut Cluster) -> Result<(), StorageError> {
        let is_overdue = self.return_due_at().is_some_and(|due| due <= self.now);
        let Some(prefetcher) = &mut self.prefetcher else { return Ok(()) };
        if is_overdue {
            prefetcher.pause(self.now);
        }
        prefetcher.update(self.now);
        prefetcher.send_offer(|offer| cluster.sessions().try_send_to_leader(offer));
        if is_overdue {
            let overdue: Vec<AttemptRef> = self.waiting_for_slots().map(|(assign, _)| assign.attempt).collect();
            tracing::info!(attempts = overdue.len(), "returning prefetched attempts that found no free slot in time");
            self.return_queued(&overdue, cluster)?;
        }
        Ok(())
    }

    pub(in crate::event_loop) fn resend_prefetch_offer(&mut self) {
        self.prefetcher.iter_mut().for_each(Prefetcher::resend_offer);
    }

    pub(super) fn record_run_time(&mut self, assign: &Assignment, took: Duration, is_success: bool) {
        if let Some(prefetcher) = &mut self.prefetcher {
            prefetcher.ended(assign.attempt, &assign.task.tool, took, is_success);
        }
    }

    /// The monotonic time at which the first prefetched attempt will have waited too long and must be returned.
    pub(super) fn return_due_at(&self) -> Option<Duration> {
        Some(self.prefetcher.as_ref()?.longest_wait() + self.waiting_for_slots().next()?.1)
    }

    fn waiting_for_slots(&self) -> impl Iterator<Item = (&Assignment, Duration)> {
        self.table.unstarted().filter(|(assign, _)| !self.has_slot(assign.task.class))
    }
}
