//! Measures how late a leader's heartbeats arrive. Pure: times are readings of the monotonic clock.

use std::time::Duration;

/// The jitter is unknown until heartbeats have arrived for this many heartbeat intervals.
const WARM_UP_INTERVALS: u32 = 20;

/// A delay counts for at least one period of this length, and at most two.
const PERIOD: Duration = Duration::from_secs(30);

/// The longest recent delay of a heartbeat. It carries over to the next leader, which shares the network and the load.
#[derive(Debug)]
pub(super) struct Jitter {
    interval: Duration,
    /// The term and arrival time of the last heartbeat.
    last: Option<(u64, Duration)>,
    /// For how long heartbeats have arrived. Silence does not count, so it cannot make a delay expire.
    observed: Duration,
    /// The longest delay in the previous and in the current period of `observed`.
    longest: [Duration; 2],
}

impl Jitter {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, last: None, observed: Duration::ZERO, longest: [Duration::ZERO; 2] }
    }

    /// Records a heartbeat. The time between two terms is a failover, not a delay.
    pub(super) fn record_heartbeat(&mut self, term: u64, now: Duration) {
        if self.last.is_some_and(|(latest, _)| term < latest) {
            return;
        }
        let Some((_, before)) = self.last.replace((term, now)).filter(|(latest, _)| *latest == term) else { return };
        let (gap, period) = (now.saturating_sub(before), self.period());
        self.observed += gap.min(self.interval);
        if self.period() != period {
            self.longest = [self.longest[1], Duration::ZERO];
        }
        self.record_gap(gap);
    }

    /// Records that a live leader sent no heartbeat for this long.
    pub(super) fn record_gap(&mut self, gap: Duration) {
        self.longest[1] = self.longest[1].max(gap.saturating_sub(self.interval));
    }

    pub(super) fn longest(&self) -> Option<Duration> {
        (self.observed >= self.interval * WARM_UP_INTERVALS).then(|| self.longest[0].max(self.longest[1]))
    }

    fn period(&self) -> u64 {
        self.observed.as_secs() / PERIOD.as_secs()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_heartbeat_counts_for_one_to_two_periods_and_a_failover_does_not_count() {
        let (mut jitter, mut now) = (Jitter::new(Duration::from_millis(50)), Duration::ZERO);
        let mut after = |count, term, gap_ms| {
            for _ in 0..count {
                now += Duration::from_millis(gap_ms);
                jitter.record_heartbeat(term, now);
            }
            jitter.longest().map(|longest| longest.as_millis())
        };
        assert_eq!(after(100, 1, 1), None, "reads cause bursts of heartbeats");
        assert_eq!(after(20, 1, 52), Some(2));
        assert_eq!(after(1, 2, 500), Some(2));
        assert_eq!(after(2, 1, 10), Some(2));
        assert_eq!(after(1, 2, 70), Some(40));
        assert_eq!(after(600, 2, 50), Some(40));
        assert_eq!(after(600, 2, 50), Some(0));
    }
}
