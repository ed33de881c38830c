//! Reaps a sentry's children: the program and its orphaned descendants.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use antfarm_protocol::session::Details;
use rustix::io::Errno;
use rustix::process::{Pid, WaitId, WaitIdOptions, WaitOptions, wait, waitid};

use crate::attempt::{Exit, Measurement};
use crate::process::listed_children;

/// Reaps children, and keeps the program's exit status and what they all used.
pub(super) struct Children {
    program: u32,
    status: Option<ExitStatus>,
    cpu_time: Duration,
    /// The peak resident size of the largest process.
    peak_bytes: u64,
}

impl Children {
    pub(super) fn of(program: Pid) -> Self {
        Self { program: number(program), status: None, cpu_time: Duration::ZERO, peak_bytes: 0 }
    }

    /// Reaps all exited children. Returns whether no child remains.
    ///
    /// The kernel reparents orphans to the subreaper, so a sentry without children has no descendants.
    pub(super) fn reap(&mut self) -> bool {
        loop {
            match waitid(WaitId::All, WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT) {
                Ok(Some(_)) => self.reap_some(),
                Ok(None) => return false,
                Err(Errno::INTR) => {}
                Err(error) => return error == Errno::CHILD,
            }
        }
    }

    /// Reaps at least one child, given that one has exited. Its usage is lost only if the kernel does not list it.
    fn reap_some(&mut self) {
        if !self.program_has_ended() && self.reap_child(self.program) {
            return;
        }
        let listed = listed_children(std::process::id()).unwrap_or_default();
        if listed.into_iter().filter(|child| self.reap_child(*child)).count() == 0
            && let Ok(Some((child, status))) = wait(WaitOptions::NOHANG)
        {
            self.exited(number(child), ExitStatus::from_raw(status.as_raw()));
        }
    }

    /// Reaps a child if it has exited. Unlike `getrusage`, `wait4` does not include the peak of earlier attempts.
    fn reap_child(&mut self, child: u32) -> bool {
        let Ok(Some(wait4::ResUse { status, rusage })) = wait4::try_wait4_pid(child) else { return false };
        self.cpu_time += rusage.utime + rusage.stime;
        self.peak_bytes = self.peak_bytes.max(rusage.maxrss);
        self.exited(child, status);
        true
    }

    fn exited(&mut self, child: u32, status: ExitStatus) {
        if child == self.program {
            self.status.get_or_insert(status);
        }
    }

    /// Whether the program has been reaped, after which its pid may be reused.
    pub(super) fn program_has_ended(&self) -> bool {
        self.status.is_some()
    }

    /// How the program ended.
    pub(super) fn exit(&self) -> Exit {
        let exit = |status: ExitStatus| status.code().map(Exit::Code).or(status.signal().map(Exit::Signal));
        self.status.and_then(exit).unwrap_or(Exit::Unknown)
    }

    /// What the attempt's record shows about the program, apart from its usage.
    pub(super) fn details(&self) -> Option<Box<Details>> {
        let details = Details {
            exit_code: self.status.and_then(|status| status.code()).filter(|code| *code != 0),
            signal: self.status.and_then(|status| status.signal()),
            ..Details::default()
        };
        (details != Details::default()).then(|| details.into())
    }

    /// What the reaped children used, with the descendants that they had reaped.
    pub(super) fn usage(&self, run_time: Duration) -> Measurement {
        let rounded_ms = |time: Duration| u64::try_from((time.as_micros() + 500) / 1_000).unwrap_or(u64::MAX);
        let (cpu_ms, run_ms) = (rounded_ms(self.cpu_time), rounded_ms(run_time));
        Measurement { cpu_ms, run_ms, peak_memory_bytes: self.peak_bytes, killed_at_bytes: None }
    }
}

fn number(pid: Pid) -> u32 {
    pid.as_raw_nonzero().get().cast_unsigned()
}
