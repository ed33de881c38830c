//! Timing statistics for repeated operations.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Accumulates the durations of one kind of operation. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Durations(Arc<Micros>);

#[derive(Debug, Default)]
struct Micros {
    number: AtomicU64,
    total: AtomicU64,
    longest: AtomicU64,
}

/// How often an operation ran since the process started, and how long it took.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Timed {
    /// The number of runs.
    pub number: u64,
    /// The total duration of all runs.
    pub total: Duration,
    /// The duration of the longest run.
    pub longest: Duration,
}

impl Durations {
    /// Records the duration of one run of the operation.
    pub(crate) fn add(&self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.0.total.fetch_add(micros, Ordering::Relaxed);
        self.0.longest.fetch_max(micros, Ordering::Relaxed);
        self.0.number.fetch_add(1, Ordering::Relaxed);
    }

    /// The count, total and maximum of the durations recorded so far.
    pub(crate) fn timed(&self) -> Timed {
        let micros = |of: &AtomicU64| Duration::from_micros(of.load(Ordering::Relaxed));
        let Micros { number, total, longest } = &*self.0;
        Timed { number: number.load(Ordering::Relaxed), total: micros(total), longest: micros(longest) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timing_statistics_report_the_count_total_and_maximum_duration() {
        let durations = Durations::default();
        for ms in [3, 9, 4] {
            durations.add(Duration::from_millis(ms));
        }
        let (total, longest) = (Duration::from_millis(16), Duration::from_millis(9));
        assert_eq!(durations.clone().timed(), Timed { number: 3, total, longest });
    }
}
