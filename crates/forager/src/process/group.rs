//! Sends signals to a process group.

use rustix::process::{Pid, Signal, kill_process_group};

/// A program's process group: the program, and the descendants that have not left the group.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Group(Pid);

impl Group {
    /// The group whose leader has this process id.
    pub(crate) fn of(id: u32) -> Option<Self> {
        i32::try_from(id).ok().and_then(Pid::from_raw).map(Self)
    }

    /// Sends SIGTERM to the group. A group that does not exist is ignored.
    pub(crate) fn terminate(self) {
        self.signal(Signal::TERM);
    }

    /// Sends SIGKILL to the group. The group's leader must be unreaped, or verified by its start time; otherwise the
    /// group id may have been reused.
    pub(crate) fn kill(self) {
        self.signal(Signal::KILL);
    }

    fn signal(self, signal: Signal) {
        // Errors are ignored, because a later scan for descendants finds any process that this signal misses.
        let _ = kill_process_group(self.0, signal);
    }
}
