//! Carries out the drill faults that affect a queen's whole process.

use std::os::unix::process::CommandExt;
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::{SigEvent, SigevNotify, Signal, raise};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use tokio::signal::unix::{SignalKind, signal};

use crate::daemon::{notify, same_command_line};

/// How often SIGCONT is repeated, in case the first one came before the process had stopped.
const RESUME_INTERVAL: Duration = Duration::from_millis(100);

/// Kills this process with SIGKILL to simulate a crash, so that a supervisor restarts it.
pub(crate) fn kill() -> ! {
    let _ = raise(Signal::SIGKILL); // does not return
    std::process::exit(128 + Signal::SIGKILL as i32)
}

/// Stops the process with SIGSTOP. A kernel timer resumes it, so nothing else has to stay alive.
pub(crate) fn pause(duration: Duration) -> anyhow::Result<()> {
    // Install a SIGCONT handler, because newer kernels do not repeat a timer whose signal is ignored.
    let _handler = signal(SignalKind::from_raw(Signal::SIGCONT as i32)).context("cannot handle SIGCONT")?;
    let event = SigEvent::new(SigevNotify::SigevSignal { signal: Signal::SIGCONT, si_value: 0 });
    let mut timer = Timer::new(ClockId::CLOCK_MONOTONIC, event).context("cannot create a timer")?;
    let expiration = Expiration::IntervalDelayed(duration.into(), RESUME_INTERVAL.into());
    timer.set(expiration, TimerSetTimeFlags::empty()).context("cannot set a timer")?;
    notify::extend_watchdog(duration);
    // `raise` signals this thread, so it returns only after the pause.
    let paused = raise(Signal::SIGSTOP);
    notify::ready();
    paused.context("cannot send SIGSTOP")
}

/// Replaces the process with a new run of the same command line. Returns only on failure.
pub(crate) fn restart() -> anyhow::Error {
    notify::restarting();
    // If the binary was replaced, its path no longer exists, but `/proc/self/exe` still refers to the running image.
    let program = std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into());
    anyhow::Error::new(same_command_line(&program).exec()).context("cannot restart the queen")
}
