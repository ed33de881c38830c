//! Checks that this host can find and kill process trees, before any program runs.

use std::fs;
use std::io;
use std::path::Path;

use rustix::process::{PidfdFlags, Signal, getpid, pidfd_open, pidfd_send_signal};

use crate::keeper::KeeperError;
use crate::process::children;
use crate::process::proc_files::has_child_lists;

/// Checks that pidfds work and that `/proc` shows descendants. The error names the missing requirement.
pub(crate) fn check_requirements() -> Result<(), KeeperError> {
    // `PidfdFlags::NONBLOCK` needs Linux 5.10, the oldest supported kernel, so this also checks the kernel version.
    // SIGCONT has no effect on a running process.
    let probe = pidfd_open(getpid(), PidfdFlags::NONBLOCK).and_then(|own| pidfd_send_signal(own, Signal::CONT));
    probe.map_err(|error| without_pidfds(error.into()))?;
    check_proc().map_err(|source| KeeperError::Kernel { what: "find its descendants in /proc", source })
}

fn without_pidfds(source: io::Error) -> KeeperError {
    let what = "use pidfds (a forager needs Linux 5.10 or later, and a seccomp profile that allows pidfd_open and \
                pidfd_send_signal)";
    KeeperError::Kernel { what, source }
}

fn check_proc() -> io::Result<()> {
    let own = std::process::id();
    if fs::read_link("/proc/self")? != Path::new(&own.to_string()) {
        return Err(io::Error::other("/proc belongs to another PID namespace; mount one for this namespace"));
    }
    if !has_child_lists()? && hides_processes(&String::from_utf8_lossy(&fs::read("/proc/self/mounts")?)) {
        return Err(io::Error::other("/proc is mounted with hidepid, which needs a kernel with CONFIG_PROC_CHILDREN"));
    }
    children(own).map(drop)
}

fn hides_processes(mounts: &str) -> bool {
    let topmost = mounts.lines().rfind(|mount| mount.split(' ').nth(1) == Some("/proc"));
    topmost.is_some_and(|mount| mount.contains("hidepid="))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_for_missing_pidfd_support_names_the_minimum_kernel_version() {
        let error = without_pidfds(rustix::io::Errno::NOSYS.into()).to_string();
        assert!(error.contains("Linux 5.10 or later"), "{error}");
    }

    #[test]
    fn the_most_recent_mount_of_proc_determines_whether_hidepid_is_in_effect() {
        let (open, hidden) = ("proc /proc proc rw 0 0\n", "proc /proc proc rw,hidepid=invisible 0 0\n");
        assert!(hides_processes(&[open, hidden].concat()));
        assert!(!hides_processes(&[hidden, open].concat()));
    }
}
