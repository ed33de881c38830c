//! The duties of PID 1, as in a container: run the command as a child, forward signals to it and reap orphans.
//!
//! The kernel discards signals that PID 1 does not handle, even its own SIGSTOP and SIGKILL, and makes it the parent of
//! every orphan. A daemon cannot reap those itself without taking the exit statuses of the children that it waits for.

use std::process::ExitCode;

use anyhow::Context;
use nix::libc::SI_KERNEL;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getppid};
use rustix::process::{WaitOptions, wait};

use crate::daemon::reload::RELOADED_VARIABLE;
use crate::daemon::same_command_line;

const HANDLED: [Signal; 7] = [
    Signal::SIGCHLD,
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
];

/// If this process is PID 1, runs the same command line as a child and returns its exit status. Otherwise returns
/// `None`. Must be called before any thread starts.
pub(crate) fn run_if_pid_1() -> anyhow::Result<Option<ExitCode>> {
    let handled = SigSet::from_iter(HANDLED);
    if std::process::id() != 1 {
        if getppid().as_raw() == 1 && std::env::var_os(RELOADED_VARIABLE).is_none() {
            handled.thread_unblock().context("cannot unblock signals")?; // undo the mask inherited from PID 1
        }
        return Ok(None);
    }
    handled.thread_block().context("cannot block signals")?;
    let signals = SignalFd::with_flags(&handled, SfdFlags::SFD_CLOEXEC).context("cannot create a signalfd")?;
    supervise(&signals).map(Some)
}

fn supervise(signals: &SignalFd) -> anyhow::Result<ExitCode> {
    let mut child = spawn()?;
    let (mut is_reloading, mut is_stopping) = (false, false);
    loop {
        let Some(received) = signals.read_signal().context("cannot read a signal")? else { continue };
        let signal = Signal::try_from(received.ssi_signo.cast_signed()).context("cannot identify a signal")?;
        if signal != Signal::SIGCHLD {
            is_reloading |= signal == Signal::SIGHUP;
            is_stopping |= matches!(signal, Signal::SIGINT | Signal::SIGTERM);
            // Do not forward Ctrl-C: the terminal sends it to the child too, and a second signal would skip the clean
            // stop.
            if received.ssi_code != SI_KERNEL || signal == Signal::SIGHUP {
                let _ = kill(child, signal); // the child is not reaped yet, so its pid cannot have been reused
            }
        } else if let Some(status) = reap(child) {
            // On SIGHUP a forager exits and leaves its programs running for the next forager process. Start that
            // process here, because the programs would die if PID 1 exited. The forager exits with status 0, unless it
            // is still starting up, in which case the signal kills it.
            let has_hung_up = status == 0 || i32::from(status) == 128 + Signal::SIGHUP as i32; // killed in startup
            if !(has_hung_up && is_reloading && !is_stopping && is_forager()) {
                return Ok(status.into());
            }
            (child, is_reloading) = (spawn()?, false);
        }
    }
}

fn is_forager() -> bool {
    let arguments: Vec<_> = std::env::args_os().collect();
    arguments.windows(2).any(|words| words == ["forager", "run"])
}

fn spawn() -> anyhow::Result<Pid> {
    let program = std::env::current_exe().unwrap_or_else(|_| std::env::args_os().next().unwrap_or_default().into());
    let child = same_command_line(&program).spawn();
    let child = child.with_context(|| format!("cannot start {} as a child of PID 1", program.display()))?;
    Ok(Pid::from_raw(child.id().cast_signed()))
}

/// Reaps every process that has exited. If `child` is among them, returns its exit status as a shell would report it.
fn reap(child: Pid) -> Option<u8> {
    let mut status = None;
    while let Ok(Some((pid, exit))) = wait(WaitOptions::NOHANG) {
        if pid.as_raw_nonzero().get() == child.as_raw() {
            status = exit.exit_status().or(exit.terminating_signal().map(|signal| 128 + signal));
        }
    }
    status.map(|status| u8::try_from(status).unwrap_or(u8::MAX))
}
