//! The write gap: the longest time in which a write was waiting and none was acknowledged.

use std::ops::Range;
use std::time::Duration;

/// An acknowledged write, on one monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Write {
    /// When the write was first sent. Retries do not reset this.
    pub sent: Duration,
    /// When the write was acknowledged.
    pub acked: Duration,
}

/// The longest write gap that overlaps `window`, including any part outside the window. Time in which no client was
/// waiting is not a gap.
pub fn longest_gap(writes: &[Write], window: &Range<Duration>) -> Option<Range<Duration>> {
    let mut writes = writes.to_vec();
    writes.sort_unstable_by_key(|write| write.acked);
    let mut oldest_waiting = Duration::MAX;
    let gaps = (0..writes.len()).rev().map(|at| {
        oldest_waiting = oldest_waiting.min(writes[at].sent);
        let previous_ack = at.checked_sub(1).map_or(Duration::ZERO, |previous| writes[previous].acked);
        oldest_waiting.max(previous_ack)..writes[at].acked
    });
    gaps.filter(|gap| gap.start < window.end && gap.end > window.start)
        .max_by_key(|gap| gap.end.saturating_sub(gap.start))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gap(writes: &[(u64, u64)], window: Range<u64>) -> Option<Range<u64>> {
        let at = Duration::from_secs;
        let writes: Vec<Write> =
            writes.iter().map(|&(sent, acked)| Write { sent: at(sent), acked: at(acked) }).collect();
        longest_gap(&writes, &(at(window.start)..at(window.end))).map(|gap| gap.start.as_secs()..gap.end.as_secs())
    }

    #[test]
    fn a_clients_idle_time_between_writes_does_not_count_as_a_write_gap() {
        assert_eq!(gap(&[(0, 1), (50, 53), (60, 61)], 0..99), Some(50..53));
    }

    #[test]
    fn an_acknowledgement_to_any_client_ends_a_write_gap() {
        assert_eq!(gap(&[(0, 10), (3, 4)], 0..99), Some(4..10));
        assert_eq!(gap(&[(0, 10), (6, 7)], 0..99), Some(0..7));
    }

    #[test]
    fn only_write_gaps_that_overlap_the_time_window_are_reported() {
        let writes = [(0, 20), (20, 25), (25, 26)];
        assert_eq!(gap(&writes, 22..30), Some(20..25));
        assert_eq!(gap(&writes, 30..40), None);
    }
}
