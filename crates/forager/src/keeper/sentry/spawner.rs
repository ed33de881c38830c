//! Creates processes with `posix_spawn`.
//!
//! `std::process::Command` copies the environment several times for each process, and forks if it has to search `PATH`.

use std::ffi::{CStr, CString, OsStr};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;

use nix::errno::Errno;
use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawn};
use nix::sys::signal::{SigSet, Signal};
use rustix::process::Pid;

use super::variables::Variables;
use crate::keeper::protocol::Environment;

/// The directories that are searched if a program's environment has no `PATH`.
const DEFAULT_PATH: &[u8] = b"/bin:/usr/bin";

const SHELL: &CStr = c"/bin/sh";

/// What all programs of a sentry share.
pub(super) struct Spawner {
    attributes: PosixSpawnAttr,
    base: Variables,
}

impl Spawner {
    pub(super) fn new() -> io::Result<Self> {
        let mut attributes = PosixSpawnAttr::init()?;
        attributes.set_flags(PosixSpawnFlags::POSIX_SPAWN_SETPGROUP | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF)?;
        attributes
            .set_sigdefault(&default_signals(&std::fs::read_to_string("/proc/self/status").unwrap_or_default()))?;
        Ok(Self { attributes, base: Variables::default() })
    }

    pub(super) fn set_base_environment(&mut self, environment: Environment) {
        self.base = Variables::new(environment);
    }

    /// Starts a process group leader in the current directory. `command` must not be empty, and `streams` are standard
    /// input, output and error.
    pub(super) fn spawn(&self, command: &[String], own: Environment, streams: &[OwnedFd; 3]) -> io::Result<Pid> {
        let command = command.iter().map(|word| CString::new(word.as_str())).collect::<Result<Vec<_>, _>>()?;
        let own = Variables::new(own);
        let environment = self.base.with(&own);
        let mut actions = PosixSpawnFileActions::init()?;
        for (number, stream) in (0..).zip(streams) {
            actions.add_dup2(stream.as_raw_fd(), number)?;
        }
        let spawn = |file: &CStr, words: &[CString]| posix_spawn(file, &actions, &self.attributes, words, &environment);
        let name = command[0].as_bytes();
        let pid = if name.is_empty() || name.contains(&b'/') {
            spawn(&command[0], &command)?
        } else {
            let path = environment.iter().find_map(|entry| entry.to_bytes().strip_prefix(b"PATH="));
            search(name, path.unwrap_or(DEFAULT_PATH), |file| match spawn(file, &command) {
                Err(Errno::ENOEXEC) => spawn(SHELL, &[&[SHELL.into(), file.into()], &command[1..]].concat()),
                spawned => spawned,
            })?
        };
        Pid::from_raw(pid.as_raw()).ok_or_else(|| io::Error::other("it has an invalid process id"))
    }
}

/// Tries the files of this name in the directories of `path`, by the rules of `execvp`. `posix_spawnp` would search the
/// sentry's `PATH` instead of the program's.
fn search<T>(name: &[u8], path: &[u8], spawn: impl Fn(&CStr) -> nix::Result<T>) -> io::Result<T> {
    let mut cause = Errno::ENOENT;
    for file in std::env::split_paths(OsStr::from_bytes(path)).map(|dir| dir.join(OsStr::from_bytes(name))) {
        if matches!(file.try_exists(), Ok(false)) {
            continue;
        }
        match spawn(&CString::new(file.as_os_str().as_bytes())?) {
            Err(Errno::EACCES) => cause = Errno::EACCES,
            Err(Errno::ENOENT | Errno::ENOTDIR | Errno::ESTALE | Errno::ENODEV | Errno::ETIMEDOUT) => {}
            spawned => return Ok(spawned?),
        }
    }
    Err(cause.into())
}

/// The signals that have their default action in a program, given the sentry's `/proc/self/status`. glibc queries each
/// signal that is not listed, at every start. Ignored standard signals stay ignored, except SIGPIPE, which every Rust
/// program ignores.
fn default_signals(status: &str) -> SigSet {
    let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let mut signals = SigSet::all();
    for signal in Signal::iterator().filter(|signal| ignored.is_none_or(|bits| bits & (1 << (*signal as i32 - 1)) != 0))
    {
        signals.remove(signal);
    }
    signals.add(Signal::SIGPIPE);
    signals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_inherits_the_ignored_signals_except_sigpipe() {
        let signals = default_signals("SigBlk:\t0000000000000002\nSigIgn:\t0000000000001001\n");
        assert_eq!(Signal::iterator().filter(|it| !signals.contains(*it)).collect::<Vec<_>>(), [Signal::SIGHUP]);
    }
}
