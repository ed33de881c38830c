//! Detects a stalled disk: writes are pending, and none has become durable for a long time.
//!
//! A failing disk returns an error, which stops the replica. A hung disk returns nothing, and the followers commit
//! without it, so its queen would keep leading with a growing log tail that it holds only in memory.
//! Such a leader steps down until its disk recovers: it stops reporting itself as leader and closes its
//! [gate](crate::transport::Gate), so that the followers elect another. This needs no disk write. If all disks hang,
//! no leader is elected, and no member campaigns again until a disk recovers.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_planted::{Bug, planted};
use tokio::sync::watch;
use tokio::time::sleep;

/// A disk is considered stalled after this many maximum election timeouts without a completed write.
pub(crate) const STALL_TIMEOUTS: u32 = 10;

/// How many times the disk is checked within one stall timeout.
const CHECKS_PER_LIMIT: u32 = 6;

/// Tracks pending writes and when they last made progress. Clones share the state.
#[derive(Clone)]
pub(crate) struct DiskWatch {
    env: Env,
    queue: Arc<Mutex<Queue>>,
}

#[derive(Debug, Default)]
struct Queue {
    waiting: u64,
    /// When a write last completed, or was added to an empty queue.
    progressed_at: Duration,
}

impl DiskWatch {
    pub(crate) fn new(env: Env) -> Self {
        Self { env, queue: Arc::default() }
    }

    /// Records that a write was queued.
    pub(crate) fn queued(&self) {
        let now = self.env.monotonic();
        let mut queue = self.queue();
        if queue.waiting == 0 {
            queue.progressed_at = now;
        }
        queue.waiting += 1;
    }

    /// Records that a write completed, successfully or not.
    pub(crate) fn done(&self) {
        let now = self.env.monotonic();
        let mut queue = self.queue();
        queue.waiting = queue.waiting.saturating_sub(1);
        queue.progressed_at = now;
    }

    /// How long the pending writes have made no progress. Zero if no write is pending.
    pub(crate) fn stalled_for(&self) -> Duration {
        let now = self.env.monotonic();
        let queue = self.queue();
        if queue.waiting == 0 { Duration::ZERO } else { now.saturating_sub(queue.progressed_at) }
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets `disk_stalled` while the disk has made no progress for more than `limit`, and logs each change. Never returns.
    pub(crate) async fn run(self, limit: Duration, disk_stalled: watch::Sender<bool>) {
        loop {
            sleep(limit / CHECKS_PER_LIMIT).await;
            let stalled_for = self.stalled_for();
            let is_stalled = stalled_for > limit && !planted(Bug::OfficeWithoutDisk);
            if !disk_stalled.send_if_modified(|was_stalled| std::mem::replace(was_stalled, is_stalled) != is_stalled) {
                continue;
            }
            if is_stalled {
                tracing::error!(?stalled_for, "disk stalled; this queen cannot be leader until an fsync completes");
            } else {
                tracing::warn!("disk recovered; this queen can be leader again");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use antfarm_env::{Environment, Task};

    use super::*;

    /// A manually advanced clock, in milliseconds.
    #[derive(Clone, Default)]
    struct ManualClock(Arc<AtomicU64>);

    impl Environment for ManualClock {
        fn monotonic(&self) -> Duration {
            Duration::from_millis(self.0.load(Ordering::Relaxed))
        }

        fn boot_time(&self) -> Duration {
            self.monotonic()
        }

        fn wall_ms(&self) -> u64 {
            0
        }

        fn random(&self) -> u64 {
            0
        }

        fn spawn(&self, _: Task) {}
    }

    #[test]
    fn stall_time_grows_only_while_pending_writes_make_no_progress() {
        let clock = ManualClock::default();
        let watch = DiskWatch::new(Env::new(clock.clone()));
        let stalled_ms_at = |ms: u64| {
            clock.0.store(ms, Ordering::Relaxed);
            watch.stalled_for().as_millis()
        };
        assert_eq!(stalled_ms_at(5_000), 0, "nothing waits");
        watch.queued();
        watch.queued();
        assert_eq!(stalled_ms_at(7_000), 2_000);
        watch.queued();
        assert_eq!(stalled_ms_at(7_500), 2_500, "that more waits moves nothing");
        watch.done();
        assert_eq!(stalled_ms_at(7_700), 200, "it is slow, and moves");
        watch.done();
        watch.done();
        assert_eq!(stalled_ms_at(99_000), 0, "nothing waits any more");
        watch.queued();
        assert_eq!(stalled_ms_at(99_100), 100);
    }
}
