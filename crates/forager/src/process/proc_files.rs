//! Reads process information from `/proc`, where process names and environments may be arbitrary bytes.

use std::fs;
use std::io;

use rustix::io::Errno;

use crate::process::{GRACE_VARIABLE, LEASE_PREFIX, MARK_VARIABLE, SENTRY_VARIABLE};

/// The kernel's boot id, which changes at each reboot.
pub(crate) fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

/// The load average over a minute, times 100; 0 where it is not known.
pub(crate) fn load_average_percent() -> u32 {
    /// 1.0 in the kernel's fixed-point format.
    const LOAD_SCALE: u64 = 1 << 16;
    let load = rustix::system::sysinfo().loads[0];
    u32::try_from(load * 100 / LOAD_SCALE).unwrap_or(u32::MAX)
}

/// If a process is the sentry of an attempt, the number that identifies that attempt's processes.
pub(crate) fn sentry_mark(id: u32) -> io::Result<Option<u64>> {
    Ok(variable(&environment(id)?, SENTRY_VARIABLE))
}

/// If a process is a sentry whose attempts all end with the lease, the number that identifies its data directory.
pub(crate) fn lease_sentry_mark(id: u32) -> io::Result<Option<u64>> {
    Ok(mark_after(&environment(id)?, &format!("{SENTRY_VARIABLE}={LEASE_PREFIX}")))
}

/// How long the programs of such a sentry may outlive the lease.
pub(crate) fn sentry_grace_ms(id: u32) -> io::Result<u64> {
    Ok(variable(&environment(id)?, GRACE_VARIABLE).unwrap_or(0))
}

/// The number in a process's environment that identifies the attempt it belongs to.
pub(super) fn attempt_mark(id: u32) -> io::Result<Option<u64>> {
    Ok(variable(&environment(id)?, MARK_VARIABLE))
}

/// Whether `text` is in the environment or in the name of a mapped file of any process that this one may inspect. A
/// process that sets its title overwrites its environment.
pub(crate) fn is_mentioned(text: &[u8]) -> io::Result<bool> {
    for id in processes()? {
        let maps = empty_if_denied(none_if_exited(fs::read(format!("/proc/{id}/maps"))))?.unwrap_or_default();
        if [environment(id)?, maps].iter().any(|bytes| memchr::memmem::find(bytes, text).is_some()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Fields of `/proc/ID/stat`. The state is left out: it is `Z` once the main thread exits, even if other threads run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ProcessStatus {
    pub(super) parent: u32,
    pub(super) group: u32,
    pub(super) started_ticks: u64,
}

/// Reads `/proc/ID/stat`. Returns `None` if the process has exited or `hidepid` hides it. [`listed_children`] and
/// pidfds still reach a hidden process.
pub(super) fn status(id: u32) -> io::Result<Option<ProcessStatus>> {
    let path = format!("/proc/{id}/stat");
    let stat = match none_if_exited(fs::read(&path)) {
        Err(error) if is_denied(&error) && has_child_lists()? => None,
        stat => stat?,
    };
    stat.map(|stat| parse(&stat).ok_or_else(|| malformed(&path))).transpose()
}

/// The CPU time of a process and of the children that it has reaped: fields 14 to 17 of `/proc/ID/stat`.
pub(super) fn cpu_ms(id: u32) -> Option<u64> {
    /// Linux reports times in hundredths of a second.
    const TICK_MS: u64 = 10;
    let stat = String::from_utf8_lossy(&fs::read(format!("/proc/{id}/stat")).ok()?).into_owned();
    let times = stat.rsplit_once(')')?.1.split_ascii_whitespace().skip(14 - 3).take(4);
    times.map(|ticks| ticks.parse::<u64>().ok()?.checked_mul(TICK_MS)).sum()
}

/// Whether the kernel was built with `CONFIG_PROC_CHILDREN`.
pub(super) fn has_child_lists() -> io::Result<bool> {
    fs::exists("/proc/thread-self/children")
}

/// The kernel's list of a process's children, including those that `hidepid` hides. Empty without [`has_child_lists`].
///
/// The list can skip a child while another is being reaped, so it supplements a scan and does not replace it.
pub(crate) fn listed_children(parent: u32) -> io::Result<Vec<u32>> {
    let mut children = Vec::new();
    for thread in threads(parent)? {
        let path = format!("/proc/{parent}/task/{thread}/children");
        for child in none_if_exited(fs::read_to_string(&path))?.unwrap_or_default().split_ascii_whitespace() {
            children.push(child.parse().map_err(|_| malformed(&path))?);
        }
    }
    Ok(children)
}

/// The environment that a process started with. Empty if it is gone, belongs to another user or is not dumpable.
fn environment(id: u32) -> io::Result<Vec<u8>> {
    // Try every thread, because an exited thread has no environment, and the main thread may be the one that exited.
    for thread in empty_if_denied(threads(id))? {
        let read = empty_if_denied(none_if_exited(fs::read(format!("/proc/{id}/task/{thread}/environ"))))?;
        if let Some(environment) = read.filter(|environment| !environment.is_empty()) {
            return Ok(environment);
        }
    }
    Ok(Vec::new())
}

/// Parses the hexadecimal value of the environment variable `name`.
fn variable(environment: &[u8], name: &str) -> Option<u64> {
    mark_after(environment, &format!("{name}="))
}

fn mark_after(environment: &[u8], prefix: &str) -> Option<u64> {
    let values = environment.split(|byte| *byte == 0).filter_map(|one| one.strip_prefix(prefix.as_bytes()));
    let mut marks = values.filter_map(|value| std::str::from_utf8(value).ok());
    marks.find_map(|mark| u64::from_str_radix(mark, 16).ok())
}

/// The ids of all visible processes.
pub(super) fn processes() -> io::Result<Vec<u32>> {
    let ids = numbered_entries("/proc")?;
    if ids.is_empty() { Err(io::Error::other("/proc is not mounted")) } else { Ok(ids) }
}

pub(super) fn threads(id: u32) -> io::Result<Vec<u32>> {
    Ok(none_if_exited(numbered_entries(&format!("/proc/{id}/task")))?.unwrap_or_default())
}

fn numbered_entries(directory: &str) -> io::Result<Vec<u32>> {
    let entries = fs::read_dir(directory)?.map(|entry| Ok(entry?.file_name().to_string_lossy().parse().ok()));
    entries.filter_map(Result::transpose).collect()
}

/// Maps a missing process to `None`: it causes `ENOENT` on open and `ESRCH` on read. After any other error, the process
/// may still be running.
fn none_if_exited<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::SRCH)) => Ok(None),
        result => result.map(Some),
    }
}

fn empty_if_denied<T: Default>(result: io::Result<T>) -> io::Result<T> {
    result.or_else(|error| if is_denied(&error) { Ok(T::default()) } else { Err(error) })
}

fn is_denied(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied
}

pub(super) fn malformed(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("cannot parse {path}"))
}

/// Parses `/proc/ID/stat`. The process name, in parentheses, may hold any bytes. The final newline shows that the read
/// was complete.
fn parse(stat: &[u8]) -> Option<ProcessStatus> {
    let stat = String::from_utf8_lossy(stat);
    let (_, fields) = stat.strip_suffix('\n')?.rsplit_once(')')?;
    let fields: Vec<&str> = fields.split_ascii_whitespace().collect();
    let field = |number: usize| fields.get(number - 3).copied();
    Some(ProcessStatus {
        parent: field(4)?.parse().ok()?,
        // The group is -1 while the process is being reaped.
        group: field(5)?.parse::<i32>().ok()?.max(0).cast_unsigned(),
        started_ticks: field(22)?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_stat_is_parsed_with_any_process_name_but_rejected_when_truncated() {
        for name in [&b"a) b"[..], b"\xd0\xbe\xd0", b"", b") Z 9 9\n"] {
            let stat = [b"42 (", name, b") S 1 40 40 0 -1 4194560 1 0 0 0 0 0 0 0 20 0 1 0 987654 0 0\n"].concat();
            assert_eq!(parse(&stat), Some(ProcessStatus { parent: 1, group: 40, started_ticks: 987_654 }));
            assert!((0..stat.len()).all(|length| parse(&stat[..length]).is_none()));
        }
        let reaped = parse(b"42 (a) X 0 -1 -1 0 -1 4194560 1 0 0 0 0 0 0 0 20 0 0 0 7 0 0\n");
        assert_eq!(reaped, Some(ProcessStatus { parent: 0, group: 0, started_ticks: 7 }));
    }

    #[test]
    fn only_enoent_and_esrch_mean_that_a_process_is_gone() {
        let is_gone = |errno: Errno| none_if_exited::<()>(Err(errno.into())).is_ok();
        assert!([Errno::NOENT, Errno::SRCH].into_iter().all(is_gone));
        assert!(
            ![Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::ACCESS, Errno::PERM, Errno::IO].into_iter().any(is_gone)
        );
    }

    #[test]
    fn an_environment_variable_is_matched_only_by_its_whole_name() {
        let environment = b"ANTFARM_RUNS=1\0ANTFARM_RUN=00ff\0ANTFARM_RUN_2=3\0";
        assert_eq!(variable(environment, MARK_VARIABLE), Some(255));
        assert_eq!(variable(environment, SENTRY_VARIABLE), None);
    }

    #[test]
    fn the_current_process_status_and_the_boot_id_can_be_read_from_proc() {
        let id = std::process::id();
        assert!(processes().is_ok_and(|ids| ids.contains(&id)));
        assert!(status(id).expect("it is readable").is_some_and(|status| status.started_ticks > 0));
        assert!(boot_id().is_ok_and(|id| id.len() == 36));
    }
}
