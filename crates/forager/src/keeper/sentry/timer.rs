//! A timer on the boot-time clock, so that time in suspension counts towards its expiry.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use rustix::time::{Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, timerfd_create, timerfd_settime};

use super::timespec;

/// A `timerfd`, for use with `poll`.
pub(super) struct Timer(OwnedFd);

impl Timer {
    pub(super) fn new() -> io::Result<Self> {
        let flags = TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK;
        Ok(Self(timerfd_create(TimerfdClockId::Boottime, flags)?))
    }

    /// Arms the timer to expire once, replacing any earlier setting or expiry.
    pub(super) fn set(&self, after: Duration) {
        // A zero value would disarm the timer.
        let after = after.max(Duration::from_nanos(1));
        let value = Itimerspec { it_interval: timespec(Duration::ZERO), it_value: timespec(after) };
        // `timerfd_settime` fails only for invalid values. The sentry's periodic check would still enforce the
        // deadline.
        let _ = timerfd_settime(&self.0, TimerfdTimerFlags::empty(), &value);
    }
}

impl AsFd for Timer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};

    use super::*;

    fn expires(timer: &Timer, within: i64) -> bool {
        let within = Timespec { tv_sec: within, tv_nsec: 0 };
        poll(&mut [PollFd::new(timer, PollFlags::IN)], Some(&within)).expect("a timer can be polled") > 0
    }

    #[test]
    fn timer_expires_and_can_be_rearmed() {
        let timer = Timer::new().expect("the kernel has timers");
        timer.set(Duration::from_hours(1));
        assert!(!expires(&timer, 0));
        timer.set(Duration::ZERO);
        assert!(expires(&timer, 20));
        timer.set(Duration::from_hours(1));
        assert!(!expires(&timer, 0), "an earlier expiry is cleared");
    }
}
