//! Reaps a sentry's children: the program and its orphaned descendants.

use rustix::io::Errno;
use rustix::process::{Pid, WaitOptions, WaitStatus, wait};

use crate::attempt::Exit;

/// Reaps children, and keeps the program's exit status.
pub(super) struct Children {
    program: Pid,
    status: Option<WaitStatus>,
}

impl Children {
    pub(super) fn of(program: Pid) -> Self {
        Self { program, status: None }
    }

    /// Reaps all exited children. Returns whether no child remains.
    ///
    /// The kernel reparents orphans to the subreaper, so a sentry without children has no descendants.
    pub(super) fn reap(&mut self) -> bool {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) => {
                    if pid == self.program {
                        self.status = Some(status);
                    }
                }
                Ok(None) => return false,
                Err(Errno::INTR) => {}
                Err(error) => return error == Errno::CHILD,
            }
        }
    }

    /// Whether the program has been reaped, after which its pid may be reused.
    pub(super) fn program_has_ended(&self) -> bool {
        self.status.is_some()
    }

    /// How the program ended.
    pub(super) fn exit(&self) -> Exit {
        let code = self.status.and_then(WaitStatus::exit_status).map(Exit::Code);
        let signal = || self.status.and_then(WaitStatus::terminating_signal).map(Exit::Signal);
        code.or_else(signal).unwrap_or(Exit::Unknown)
    }
}
