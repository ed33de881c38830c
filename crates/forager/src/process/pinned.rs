//! Refers to a process by pidfd (pins it), so that a signal reaches the inspected process even if its pid is reused.

use std::io;
use std::os::fd::{AsFd, OwnedFd};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::{
    Pid, PidfdFlags, Signal, WaitId, WaitIdOptions, pidfd_open, pidfd_send_signal, test_kill_process, waitid,
};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::process::proc_files::{listed_children, status};
use crate::process::{Backoff, ProcessMark};

/// A process that is referred to by a pidfd, so that signals cannot reach another process that reuses its pid.
#[derive(Debug)]
pub(crate) struct PinnedProcess {
    id: u32,
    descriptor: OwnedFd,
}

impl PinnedProcess {
    /// Opens a pidfd for the process that currently has this pid. Returns `None` if there is no such process or it has
    /// exited.
    pub(crate) fn open(id: u32) -> io::Result<Option<Self>> {
        let Some(pid) = pid(id) else { return Ok(None) };
        match pidfd_open(pid, PidfdFlags::empty()) {
            Ok(descriptor) => Ok(Some(Self { id, descriptor }).filter(|pinned| !pinned.has_ended())),
            // Depending on the kernel, an id that names only a thread or a process group causes `EINVAL` or `ENOENT`.
            Err(Errno::SRCH | Errno::INVAL | Errno::NOENT) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Opens a pidfd for the process with the pid and start time in `mark`. Returns `None` if that process has exited,
    /// and an error if the process that now has the pid cannot be identified.
    pub(crate) fn marked(mark: ProcessMark) -> io::Result<Option<Self>> {
        let Some(pinned) = Self::open(mark.id)? else { return Ok(None) };
        match status(mark.id)?.filter(|_| mark.started_ticks != ProcessMark::UNKNOWN_START) {
            // The status describes the pidfd's process only if that process is still running after the read; otherwise
            // the pid may have been reused.
            _ if pinned.has_ended() => Ok(None),
            Some(status) => Ok((status.started_ticks == mark.started_ticks).then_some(pinned)),
            // The process cannot be identified, but it belongs to another user, so the pid has been reused.
            None if pid(mark.id).map(test_kill_process) == Some(Err(Errno::PERM)) => Ok(None),
            None => Err(io::Error::other(format!("process {} is running and cannot be identified", mark.id))),
        }
    }

    pub(crate) fn id(&self) -> u32 {
        self.id
    }

    /// Whether all threads of the process are known to have exited, even if it has not been reaped.
    pub(crate) fn has_ended(&self) -> bool {
        let mut polled = [PollFd::new(&self.descriptor, PollFlags::IN)];
        let no_wait = Timespec { tv_sec: 0, tv_nsec: 0 };
        poll(&mut polled, Some(&no_wait)).is_ok_and(|ready| ready > 0)
    }

    /// Waits until the process has exited.
    pub(crate) async fn ended(&self) {
        let mut backoff = Backoff::new();
        while self.readable().await.is_err() && !self.has_ended() {
            tokio::time::sleep(backoff.next()).await;
        }
    }

    /// Reaps the process if it has exited and is a child of this one.
    pub(crate) fn reap(&self) {
        let _ = waitid(WaitId::PidFd(self.descriptor.as_fd()), WaitIdOptions::EXITED | WaitIdOptions::NOHANG);
    }

    async fn readable(&self) -> io::Result<()> {
        let copy = self.descriptor.try_clone()?;
        #[expect(
            deprecated,
            reason = "its successor is unsafe, for types that do not own their descriptor; this one does"
        )]
        let copy = AsyncFd::with_interest(copy, Interest::READABLE)?;
        copy.readable().await.map(drop)
    }

    /// Whether the process is running, and is a child of `parent`.
    pub(crate) fn is_child_of(&self, parent: &Self) -> io::Result<bool> {
        Ok(self.has_parent(parent.id)? && !parent.has_ended())
    }

    /// Whether the process is running, and is a child of the process that currently has this pid.
    pub(super) fn has_parent(&self, parent: u32) -> io::Result<bool> {
        let is_child = match status(self.id)? {
            Some(status) => status.parent == parent,
            None => listed_children(parent)?.contains(&self.id),
        };
        Ok(is_child && !self.has_ended())
    }

    /// Sends SIGCONT, which resumes a paused process.
    pub(crate) fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// Sends SIGKILL. This has no effect if the process has exited.
    pub(crate) fn kill(&self) {
        self.signal(Signal::KILL);
    }

    fn signal(&self, signal: Signal) {
        if let Err(error) = pidfd_send_signal(&self.descriptor, signal)
            && error != Errno::SRCH
        {
            tracing::warn!(process = self.id, %error, "a process could not be signalled");
        }
    }
}

fn pid(id: u32) -> Option<Pid> {
    i32::try_from(id).ok().and_then(Pid::from_raw)
}

/// Whether any thread of a process runs.
#[cfg(test)]
pub(crate) fn is_running(id: u32) -> bool {
    PinnedProcess::open(id).expect("a pidfd can be opened").is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn looking_up_a_live_process_with_an_unknown_start_time_returns_an_error_instead_of_none() {
        let own = ProcessMark::of(std::process::id()).expect("this process runs");
        let find = |started_ticks| PinnedProcess::marked(ProcessMark { started_ticks, ..own });
        assert!(matches!(find(own.started_ticks), Ok(Some(_))));
        assert!(matches!(find(own.started_ticks + 1), Ok(None)));
        assert!(find(ProcessMark::UNKNOWN_START).is_err());
    }
}
