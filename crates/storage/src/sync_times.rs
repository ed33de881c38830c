//! A histogram of log sync durations, for monitoring.

use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// A monotonic clock: returns the time since an arbitrary origin.
pub type Clock = Box<dyn Fn() -> Duration + Send + Sync>;

/// Statistics of an engine's syncs since it was given a clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SyncTimes {
    /// The number of syncs per bucket of [`SyncTimes::BOUNDS`], not cumulative. The last element counts the syncs that
    /// exceeded all bounds.
    pub counts: [u64; SyncTimes::BOUNDS.len() + 1],
    /// The total duration of all syncs.
    pub total: Duration,
    /// The bytes that the syncs made durable, including the engine's overhead.
    pub bytes: u64,
}

impl SyncTimes {
    /// The inclusive upper bounds of the histogram's buckets.
    pub const BOUNDS: [Duration; 12] = [
        Duration::from_micros(50),
        Duration::from_micros(100),
        Duration::from_micros(250),
        Duration::from_micros(500),
        Duration::from_millis(1),
        Duration::from_micros(2500),
        Duration::from_millis(5),
        Duration::from_millis(10),
        Duration::from_millis(25),
        Duration::from_millis(50),
        Duration::from_millis(100),
        Duration::from_secs(1),
    ];

    fn add(&mut self, bytes: u64, took: Duration) {
        self.counts[Self::BOUNDS.partition_point(|bound| *bound < took)] += 1;
        self.total += took;
        self.bytes += bytes;
    }
}

/// Records the duration of syncs, once it has been given a clock.
#[derive(Default)]
pub(crate) struct SyncTimer {
    clock: OnceLock<Clock>,
    times: Mutex<SyncTimes>,
}

impl SyncTimer {
    /// Starts timing. Later calls are ignored.
    pub(crate) fn start(&self, clock: Clock) {
        let _ = self.clock.set(clock); // keep the first clock
    }

    pub(crate) fn times(&self) -> SyncTimes {
        *self.times.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs and times a sync of `bytes`. A failed sync is not recorded, because it stops the engine.
    pub(crate) fn time<E>(&self, bytes: u64, sync: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        self.time_if_synced(bytes, || sync().map(|()| true))
    }

    /// Like [`SyncTimer::time`], for an operation that returns whether it synced.
    pub(crate) fn time_if_synced<E>(&self, bytes: u64, operation: impl FnOnce() -> Result<bool, E>) -> Result<(), E> {
        let Some(clock) = self.clock.get() else { return operation().map(drop) };
        let started_at = clock();
        if operation()? {
            let took = clock().saturating_sub(started_at);
            self.times.lock().unwrap_or_else(PoisonError::into_inner).add(bytes, took);
        }
        Ok(())
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn a_sync_is_counted_in_the_smallest_histogram_bucket_that_fits_its_duration() {
        let timer = SyncTimer::default();
        timer.time(7, || Ok::<_, ()>(())).unwrap();
        assert_eq!(timer.times(), SyncTimes::default(), "without a clock nothing is timed");

        let micros = Arc::new(AtomicU64::new(0));
        let clock = Arc::clone(&micros);
        timer.start(Box::new(move || Duration::from_micros(clock.load(Ordering::Relaxed))));
        for took in [0, 50, 51, 5_000_000] {
            timer
                .time(100, || {
                    micros.fetch_add(took, Ordering::Relaxed);
                    Ok::<_, ()>(())
                })
                .unwrap();
        }
        timer.time(100, || Err(())).unwrap_err();
        let counts = [2, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];
        assert_eq!(timer.times(), SyncTimes { counts, total: Duration::from_micros(5_000_101), bytes: 400 });
    }
}
