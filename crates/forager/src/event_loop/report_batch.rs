//! Batches the starts and results of attempts while the forager has enough queued work.
//!
//! Each message to the leader can cause a log entry, which costs the queens more than a very short task costs.

use std::time::Duration;

/// The longest delay of a report.
const MAX_DELAY: Duration = Duration::from_millis(20);

/// Reports wait only while the queued attempts outnumber them by this much, so that the slots stay busy until the
/// leader has answered with new assignments.
const MIN_SURPLUS: usize = 8;

#[derive(Default)]
pub(super) struct ReportBatch {
    /// On the monotonic clock. `None` if nothing is delayed.
    due_at: Option<Duration>,
}

impl ReportBatch {
    /// Whether to keep the unsent messages for a later iteration. `results` is their number, or `None` if any of them
    /// must not wait.
    pub(super) fn delays(&mut self, results: Option<usize>, queued: usize, now: Duration) -> bool {
        let may_wait = results.is_some_and(|results| results > 0 && queued >= results + MIN_SURPLUS);
        self.due_at = Some(self.due_at.unwrap_or(now + MAX_DELAY)).filter(|due_at| may_wait && now < *due_at);
        self.due_at.is_some()
    }

    pub(super) fn due_in(&self, now: Duration) -> Option<Duration> {
        self.due_at.map(|at| at.saturating_sub(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_wait_for_a_bounded_time_and_only_beside_a_longer_queue() {
        let (mut batch, ms) = (ReportBatch::default(), Duration::from_millis);
        assert!(batch.delays(Some(1), 100, ms(0)) && batch.delays(Some(2), 100, ms(19)));
        assert_eq!(batch.due_in(ms(19)), Some(ms(1)));
        assert!(!batch.delays(Some(3), 100, ms(20)));
        for (results, queued) in [(None, 100), (Some(0), 100), (Some(2), 9)] {
            assert!(batch.delays(Some(1), 9, ms(20)));
            assert!(!batch.delays(results, queued, ms(20)));
            assert_eq!(batch.due_in(ms(20)), None);
        }
    }
}
