//! The leader's clock: advances the state's wall and elapsed time by the local monotonic clock.
//!
//! Only wall time can be set. Elapsed time never jumps, so leases, timeouts and retention are measured in it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Elapsed, Span, WallTime};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::Now;

/// The cluster's time during one leadership. Clones share the wall time.
#[derive(Debug, Clone)]
pub(super) struct Clock {
    env: Env,
    began: Duration,
    boot_time_offset: Duration,
    wall: Arc<Mutex<Wall>>,
    elapsed: Elapsed,
}

#[derive(Debug, Clone, Copy)]
struct Wall {
    /// The wall time at `began`.
    origin: WallTime,
    /// The minimum wall time that `now` returns. While the clock is behind this value, `now` returns this value
    /// instead.
    floor: WallTime,
}

impl Clock {
    /// Starts the clock at the given wall and elapsed times.
    pub(super) fn new(env: Env, wall: WallTime, elapsed: Elapsed) -> Self {
        // Read boot time first here and last in `suspended`, so that a delay between the two clock readings can only
        // overestimate a suspension.
        let boot_time = env.boot_time();
        let began = env.monotonic();
        let boot_time_offset = boot_time.saturating_sub(began);
        let wall = Arc::new(Mutex::new(Wall { origin: wall, floor: WallTime::default() }));
        Self { env, began, boot_time_offset, wall, elapsed }
    }

    /// The elapsed time at which the leadership started.
    pub(super) fn started_at(&self) -> Elapsed {
        self.elapsed
    }

    pub(super) fn now(&self) -> Now {
        let Wall { origin, floor } = *self.wall();
        let since_start = if planted(Bug::WallClockLease) {
            Span(self.env.wall_ms().saturating_sub(origin.0))
        } else {
            self.since_start()
        };
        Now {
            wall: origin.plus(since_start).max(floor),
            elapsed: Elapsed(self.elapsed.0.saturating_add(since_start.0)),
        }
    }

    /// The wall time without the effect of [`set_wall_floor`](Self::set_wall_floor).
    pub(super) fn unclamped_wall(&self) -> WallTime {
        self.wall().origin.plus(self.since_start())
    }

    pub(super) fn set_wall(&self, now: WallTime) {
        self.wall().origin = WallTime(now.0.saturating_sub(self.since_start().0));
    }

    /// Keeps the wall time from going below `floor`.
    pub(super) fn set_wall_floor(&self, floor: WallTime) {
        self.wall().floor = floor;
    }

    fn since_start(&self) -> Span {
        Span(u64::try_from(self.env.monotonic().saturating_sub(self.began).as_millis()).unwrap_or(u64::MAX))
    }

    fn wall(&self) -> MutexGuard<'_, Wall> {
        self.wall.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Local monotonic time, for latencies.
    pub(super) fn monotonic(&self) -> Duration {
        self.env.monotonic()
    }

    /// Local time including suspension, for leases.
    pub(super) fn boot_time(&self) -> Duration {
        self.env.boot_time()
    }

    /// Upper bound on how long the machine has been suspended since the clock started.
    pub(super) fn suspended(&self) -> Duration {
        let monotonic = self.env.monotonic();
        self.env.boot_time().saturating_sub(monotonic).saturating_sub(self.boot_time_offset)
    }
}
