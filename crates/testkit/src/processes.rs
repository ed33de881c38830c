//! Finds processes through `/proc` and sends signals to them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use rustix::io::Errno;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, setrlimit};

use crate::wait_until;

/// The timeout for a signal to take effect.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether a process with this pid is running. A zombie is treated as running only if it still has live threads.
pub fn is_alive(pid: i32) -> bool {
    const THREADS: usize = 17;
    let has_other_threads = || field(pid, THREADS).is_some_and(|threads| threads != "0" && threads != "1");
    state(pid).is_some_and(|state| !"ZX".contains(state) || has_other_threads())
}

/// The other processes whose command line contains a path in `folder`, or whose working directory is in it.
pub fn processes_in(folder: &Path) -> Vec<i32> {
    let prefix = format!("{}/", folder.display());
    let named = |pid: i32| {
        let command_line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&command_line).contains(&prefix)
    };
    let works = |pid: i32| fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd.starts_with(folder));
    let own = std::process::id().cast_signed();
    all().filter(|pid| *pid != own && is_alive(*pid) && (named(*pid) || works(*pid))).collect()
}

/// The pids and command lines of a process's live direct children, sorted by pid.
pub fn child_processes(parent: i32) -> Vec<(i32, String)> {
    let mut pids: Vec<i32> = all().filter(|pid| field(*pid, 1).is_some_and(|of| of == parent.to_string())).collect();
    pids.sort_unstable();
    pids.into_iter().filter(|pid| is_alive(*pid)).map(|pid| (pid, command_line(pid).join(" "))).collect()
}

/// The pid of the keeper for the forager data directory `data`, if one is running.
pub fn keeper_of(data: &Path) -> Option<i32> {
    let is_keeper = |line: &[String]| {
        line.get(1).is_some_and(|name| name == "keeper") && line.iter().any(|argument| Path::new(argument) == data)
    };
    all().find(|pid| is_alive(*pid) && is_keeper(&command_line(*pid)))
}

/// The pids of the running sentries for the forager data directory `data`.
pub fn sentries_of(data: &Path) -> Vec<i32> {
    let is_sentry = |line: &[String]| {
        line.get(1).is_some_and(|name| name == "sentry")
            && line.get(2).is_some_and(|of| Path::new(of).starts_with(data))
    };
    all().filter(|pid| is_alive(*pid) && is_sentry(&command_line(*pid))).collect()
}

/// Sends SIGSTOP, and waits until all threads of the process have stopped.
pub fn pause(pid: i32) {
    signal(pid, Signal::STOP);
    wait_until("a process to stop", SIGNAL_TIMEOUT, || {
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let state = state(thread?.file_name().to_string_lossy().parse()?).context("a thread is gone")?;
            ensure!(state == 'T', "a thread is in state {state}");
        }
        Ok(())
    });
}

/// Sends SIGCONT.
pub fn resume(pid: i32) {
    signal(pid, Signal::CONT);
}

/// Sends SIGKILL.
pub fn kill(pid: i32) {
    signal(pid, Signal::KILL);
}

/// The process state, such as `R`, `S`, `T` (stopped) or `Z` (zombie). `None` if there is no such process.
pub fn state(pid: i32) -> Option<char> {
    field(pid, 0)?.chars().next()
}

/// Sends a signal. Ignores errors, because the process may have exited.
pub fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        let _ = kill_process(pid, signal);
    }
}

/// Lifts the soft limit on open files for this process and its children: tests open more sockets than the usual 1,024.
pub(crate) fn raise_open_file_limit() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("a soft limit can be raised");
}

fn command_line(pid: i32) -> Vec<String> {
    let bytes = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let line = bytes.strip_suffix(&[0]).unwrap_or(&bytes).split(|byte| *byte == 0);
    line.map(|argument| String::from_utf8_lossy(argument).into_owned()).collect()
}

fn all() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").expect("/proc is mounted");
    entries.filter_map(|entry| entry.expect("/proc is readable").file_name().to_str()?.parse().ok())
}

/// A field of `/proc/PID/stat`. Field 0 is the one after the program name.
fn field(pid: i32, number: usize) -> Option<String> {
    let stat = match fs::read(format!("/proc/{pid}/stat")) {
        // Ignore a process that no longer exists, or that belongs to another user and is hidden by `hidepid`.
        Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::SRCH | Errno::PERM)) => {
            return None;
        }
        stat => stat.expect("a failed read must not count as an exit"),
    };
    let stat = String::from_utf8_lossy(&stat);
    let (_, behind) = stat.rsplit_once(')')?;
    behind.split_whitespace().nth(number).map(str::to_owned)
}
