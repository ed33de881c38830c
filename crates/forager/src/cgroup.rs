//! Control groups (version 2), in which the kernel enforces the requests of attempts.
//!
//! ```text
//!  the delegated group ─┬─ forager-NAME   the forager, keeper and sentries, and programs without a request
//!                       └─ attempt-MARK   one for each program with a request
//! ```

mod attempt_group;
mod delegation;

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

pub(crate) use attempt_group::AttemptGroup;
pub(crate) use delegation::Delegation;

/// Where the hierarchy is mounted.
pub(crate) const MOUNT: &str = "/sys/fs/cgroup";

/// The group of this process.
fn current() -> io::Result<PathBuf> {
    let groups = fs::read_to_string("/proc/self/cgroup")?;
    let group = groups.lines().find_map(|line| line.strip_prefix("0::/")).map(|group| Path::new(MOUNT).join(group));
    let group = group.filter(|group| group.join("cgroup.controllers").exists());
    group.ok_or_else(|| io::Error::other(format!("cgroup v2 is not mounted at {MOUNT}")))
}

/// Moves this process into a group.
pub(crate) fn enter(group: &Path) -> io::Result<()> {
    write(group, "cgroup.procs", "0")
}

fn create(group: &Path) -> io::Result<()> {
    fs::create_dir_all(group).map_err(|error| in_context("create", group, &error))
}

fn write(group: &Path, file: &str, text: &str) -> io::Result<()> {
    let path = group.join(file);
    let written = OpenOptions::new().write(true).open(&path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| in_context("write", &path, &error))
}

/// Reads a file of a group. That of a missing group or controller is empty.
fn read(group: &Path, file: &str) -> String {
    fs::read_to_string(group.join(file)).unwrap_or_default()
}

/// The number in the line `KEY NUMBER` of a file, or 0.
fn counter(group: &Path, file: &str, key: &str) -> u64 {
    read(group, file).lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' ')?.parse().ok()).unwrap_or(0)
}

fn subgroups(group: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(group).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.path())
}

fn in_context(verb: &str, path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot {verb} {}: {error}", path.display()))
}
