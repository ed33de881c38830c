//! The stop and kill deadlines of an attempt, and the detection of machine suspension.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The deadlines for stopping an attempt, on the boot-time clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub(crate) struct Deadlines {
    /// When the program gets SIGTERM.
    pub(crate) stop_at: Duration,
    /// When the program and all its descendants get SIGKILL.
    pub(crate) kill_at: Duration,
}

impl Deadlines {
    /// Deadlines that never expire.
    pub(crate) const NEVER: Self = Self { stop_at: LATEST, kill_at: LATEST };

    /// Deadlines that have already passed.
    pub(crate) const PAST: Self = Self { stop_at: Duration::ZERO, kill_at: Duration::ZERO };

    /// Deadlines that send SIGTERM at `now`, and SIGKILL after `grace`.
    pub(crate) fn within(grace: Duration, now: Duration) -> Self {
        Self { stop_at: now, kill_at: now.saturating_add(grace).min(LATEST) }
    }

    /// Extends these deadlines by an attempt's disconnect grace. `PAST`, which stands for a missing or revoked lease,
    /// is never extended.
    #[must_use]
    pub(crate) fn extended(self, grace: Duration) -> Self {
        let later = |at: Duration| at.saturating_add(grace).min(LATEST);
        if self == Self::PAST { self } else { Self { stop_at: later(self.stop_at), kill_at: later(self.kill_at) } }
    }

    /// The earlier of the two stop deadlines, and the earlier of the two kill deadlines.
    #[must_use]
    pub(crate) fn earliest(self, other: Self) -> Self {
        Self { stop_at: self.stop_at.min(other.stop_at), kill_at: self.kill_at.min(other.kill_at) }
    }

    /// The time until the next deadline, or zero if both have passed.
    pub(crate) fn next_in(self, now: Duration) -> Duration {
        let next = if now < self.stop_at { self.stop_at } else { self.kill_at };
        next.saturating_sub(now)
    }
}

/// The latest time that the wire format can represent.
const LATEST: Duration = Duration::from_nanos(u64::MAX);

impl From<(u64, u64)> for Deadlines {
    fn from((stop_at, kill_at): (u64, u64)) -> Self {
        Self { stop_at: Duration::from_nanos(stop_at), kill_at: Duration::from_nanos(kill_at) }
    }
}

impl From<Deadlines> for (u64, u64) {
    fn from(deadlines: Deadlines) -> Self {
        let nanos = |at: Duration| u64::try_from(at.as_nanos()).unwrap_or(u64::MAX);
        (nanos(deadlines.stop_at), nanos(deadlines.kill_at))
    }
}

/// If the boot-time clock advances by this much more than the monotonic clock between two checks, the machine was
/// suspended.
const MAX_DRIFT: Duration = Duration::from_millis(50);

/// Detects that the machine was suspended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Suspension {
    /// How far the boot-time clock was ahead of the monotonic clock at the last check.
    clock_offset: Duration,
}

impl Suspension {
    /// Creates a detector with these clock readings as its baseline, so earlier suspensions are ignored.
    pub(crate) fn since(boot_time: Duration, monotonic: Duration) -> Self {
        Self { clock_offset: boot_time.saturating_sub(monotonic) }
    }

    /// Whether the machine was suspended since the last call.
    pub(crate) fn detect(&mut self, boot_time: Duration, monotonic: Duration) -> bool {
        let clock_offset = boot_time.saturating_sub(monotonic);
        let before = std::mem::replace(&mut self.clock_offset, clock_offset);
        clock_offset > before + MAX_DRIFT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn merging_deadlines_keeps_the_earlier_ones_and_the_wait_lasts_until_the_next_deadline() {
        let lease = Deadlines { stop_at: ms(800), kill_at: ms(1_000) };
        let stop = Deadlines::within(ms(500), ms(400));
        let both = lease.earliest(stop);
        assert_eq!(both, Deadlines { stop_at: ms(400), kill_at: ms(900) });
        assert_eq!(both.earliest(Deadlines::NEVER), both);
        assert_eq!(
            (lease.next_in(ms(700)), lease.next_in(ms(800)), lease.next_in(ms(2_000))),
            (ms(100), ms(200), ms(0))
        );
        assert_eq!(Deadlines::within(Duration::MAX, ms(1)).kill_at, LATEST);
    }

    #[test]
    fn a_machine_suspension_is_detected_once_and_small_clock_drift_is_ignored() {
        let mut suspension = Suspension::since(ms(100), ms(40));
        assert!(!suspension.detect(ms(200), ms(140)));
        assert!(!suspension.detect(ms(340), ms(240)), "40 ms of drift are tolerated");
        assert!(suspension.detect(ms(500), ms(300)));
        assert!(!suspension.detect(ms(600), ms(400)));
    }
}
