//! Removes the network namespaces that killed tests left behind. A namespace's name contains the pid of the test that
//! owns it.

use std::fs;

use super::namespace::{FOLDER, Namespace};
use crate::is_alive;

const PREFIX: &str = "antfarm-";

/// The name prefix of a network's namespaces: the owner's pid, and the network's number within that process.
pub(super) fn prefix(pid: u32, number: u32) -> String {
    format!("{PREFIX}{pid}-{number}-")
}

/// Removes the networks whose owning test process has exited.
pub(super) fn remove_orphans() {
    let Ok(entries) = fs::read_dir(FOLDER) else { return }; // no namespace was ever created
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    for name in names.filter(|name| owner(name).is_some_and(|pid| !is_alive(pid))) {
        drop(Namespace::adopt(name));
    }
}

/// The pid in a namespace's name. Returns `None` if this crate did not create the namespace.
fn owner(name: &str) -> Option<i32> {
    let (pid, rest) = name.strip_prefix(PREFIX)?.split_once('-')?;
    let (number, _) = rest.split_once('-')?;
    number.parse::<u32>().ok()?;
    pid.parse().ok()
}
