//! Prepares the cgroup in which a forager was started to hold the groups of attempts.

use std::io;
use std::path::PathBuf;

use antfarm_model::Name;
use rustix::fs::getxattr;

use super::{create, current, read, write};

/// How often processes are moved out of the delegated group. Those that are still in it can fork meanwhile.
const MAX_MOVE_ROUNDS: u32 = 20;

/// The cgroup in which this process was started.
pub(crate) struct Delegation {
    root: PathBuf,
    /// The subgroup for the forager, because a group with controllers for its subgroups can have no processes.
    leaf: PathBuf,
    /// Whether this process moved into `leaf` before a reload.
    has_moved: bool,
}

impl Delegation {
    /// Finds the group, and changes nothing.
    pub(crate) fn own(forager: &Name) -> io::Result<Self> {
        let (mut root, leaf) = (current()?, format!("forager-{forager}"));
        let has_moved = root.ends_with(&leaf) && root.pop();
        Ok(Self { leaf: root.join(leaf), root, has_moved })
    }

    /// Whether systemd has delegated the group, and to this process rather than to one of its ancestors. Write access
    /// does not show that: root has it everywhere, and a user throughout a desktop session.
    pub(crate) fn is_granted(&self) -> bool {
        let is_set = |attribute: &str| {
            let mut value = [0_u8];
            getxattr(&self.root, attribute, &mut value).is_ok() && value == *b"1"
        };
        let own = std::process::id().to_string();
        let is_main = std::env::var("SYSTEMD_EXEC_PID").is_ok_and(|main| main == own);
        (is_set("user.delegate") || is_set("trusted.delegate"))
            && (is_main || self.has_moved || read(&self.root, "cgroup.procs").trim() == own)
    }

    /// Moves the group's processes into the forager's subgroup, and enables the controllers. Returns the group.
    pub(crate) fn enable(self) -> io::Result<PathBuf> {
        let Self { root, leaf, .. } = self;
        // Only the machine's root group lacks this file.
        if !root.join("cgroup.type").exists() {
            return Err(io::Error::other("the forager runs in the machine's root cgroup; start it in one of its own"));
        }
        let available = read(&root, "cgroup.controllers");
        if let Some(name) = ["cpu", "memory"].iter().find(|name| !available.split_whitespace().any(|it| it == **name)) {
            return Err(io::Error::other(format!("{} lacks the {name} controller", root.display())));
        }
        create(&leaf)?;
        for _ in 0..MAX_MOVE_ROUNDS {
            for process in read(&root, "cgroup.procs").lines() {
                // The process may have exited. One that remains makes the write below fail.
                let _ = write(&leaf, "cgroup.procs", process);
            }
        }
        write(&root, "cgroup.subtree_control", "+cpu +memory")?;
        Ok(root)
    }
}
