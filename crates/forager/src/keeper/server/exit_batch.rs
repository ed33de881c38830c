//! Batches the exit reports of attempts.
//!
//! Each unbatched report costs an iteration of the forager's event loop, a Raft log entry and another iteration for the
//! next assignment: several times the cost of a short program. So while other attempts are running, a report is delayed
//! by a small fraction of its attempt's run time, in case those attempts end soon. While more attempts are queued for a
//! slot than have ended, it gets the maximum delay.

use std::time::Duration;

use antfarm_protocol::AttemptRef;

/// An exit report is delayed by at most the attempt's run time divided by this number.
const RUN_TIME_DIVISOR: u32 = 8;

/// The maximum delay of an exit report.
const MAX_DELAY: Duration = Duration::from_millis(20);

/// The attempts whose exit reports have not been sent yet. The reports themselves stay in the keeper server's attempt
/// table.
#[derive(Debug, Default)]
pub(super) struct ExitBatch {
    attempts: Vec<AttemptRef>,
    /// When the batch is due, on the monotonic clock.
    due_at: Duration,
}

impl ExitBatch {
    /// Adds an attempt that ran for `run_time`. A run time of zero makes the batch due immediately.
    pub(super) fn add(&mut self, attempt: AttemptRef, run_time: Duration, now: Duration) {
        let at = now.saturating_add((run_time / RUN_TIME_DIVISOR).min(MAX_DELAY));
        self.due_at = if self.attempts.is_empty() { at } else { self.due_at.min(at) };
        self.attempts.push(attempt);
    }

    /// The time until the batch is due, or `None` if it is empty.
    pub(super) fn due_in(&self, now: Duration) -> Option<Duration> {
        (!self.attempts.is_empty()).then(|| self.due_at.saturating_sub(now))
    }

    pub(super) fn len(&self) -> usize {
        self.attempts.len()
    }

    /// Takes the batch for sending.
    pub(super) fn take(&mut self) -> Vec<AttemptRef> {
        std::mem::take(&mut self.attempts)
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, NodeNo};

    use super::*;

    fn attempt(fence: u64) -> AttemptRef {
        AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 0, fence: Fence(fence) }
    }

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn a_batch_of_exit_reports_is_due_at_the_earliest_deadline_among_them() {
        let mut exit_batch = ExitBatch::default();
        assert_eq!(exit_batch.due_in(ms(0)), None);
        exit_batch.add(attempt(1), ms(80), ms(1_000));
        assert_eq!(exit_batch.due_in(ms(1_000)), Some(ms(10)));
        exit_batch.add(attempt(2), Duration::from_hours(1), ms(1_001));
        assert_eq!(
            exit_batch.due_in(ms(1_001)),
            Some(ms(9)),
            "a long attempt does not delay the report of a short one"
        );
        exit_batch.add(attempt(3), ms(8), ms(1_002));
        assert_eq!(exit_batch.due_in(ms(1_002)), Some(ms(1)));
        assert_eq!(exit_batch.due_in(ms(1_010)), Some(ms(0)));
        assert_eq!(exit_batch.take(), [attempt(1), attempt(2), attempt(3)]);
        assert_eq!(exit_batch.due_in(ms(1_010)), None);
        exit_batch.add(attempt(4), Duration::from_hours(1), ms(2_000));
        assert_eq!(exit_batch.due_in(ms(2_000)), Some(MAX_DELAY));
        exit_batch.add(attempt(5), Duration::ZERO, ms(2_001));
        assert_eq!(exit_batch.due_in(ms(2_001)), Some(ms(0)));
    }
}
