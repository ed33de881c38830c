//! Finds and kills the descendants of a process.

use std::collections::BTreeMap;
use std::io;

use crate::process::proc_files::{has_child_lists, listed_children, processes, status};
use crate::process::{PinnedProcess, sum_all};

/// Kills the descendants of `root`, and returns how many were running. If the scan fails, it still kills the
/// descendants that it found.
///
/// Callers repeat this until it returns `Ok(0)`: processes can fork meanwhile, and a process that `hidepid` hides is
/// found only once it is a child of `root`, which a subreaper ensures. `root` must be this process, a child that nobody
/// reaps meanwhile, or a process for which the caller has a [`PinnedProcess`].
pub(crate) fn kill_descendants(root: u32) -> io::Result<usize> {
    kill_descendants_except(root, &[])
}

/// Like [`kill_descendants`], but leaves the `spared` processes running, though not their descendants.
pub(super) fn kill_descendants_except(root: u32, spared: &[u32]) -> io::Result<usize> {
    let (parents, complete) = scan(root);
    let may_descend = |id: &&u32| {
        let ancestors = std::iter::successors(parents.get(id), |id| parents.get(id)).take(parents.len());
        ancestors.into_iter().any(|ancestor| *ancestor == root)
    };
    let running = sum_all(parents.keys().filter(|id| !spared.contains(id)).filter(may_descend).map(|id| {
        let Some(pinned) = PinnedProcess::open(*id)? else { return Ok(0) };
        if descends(&pinned, root)? {
            pinned.kill();
        }
        Ok(1)
    }));
    complete.and(running)
}

/// The direct children of a process, including zombies.
pub(crate) fn children(parent: u32) -> io::Result<Vec<u32>> {
    let (parents, complete) = scan(parent);
    complete.map(|()| parents.into_iter().filter(|(_, of)| *of == parent).map(|(id, _)| id).collect())
}

/// Maps the descendants of `root` to their parents. This can miss some, and so serves only to measure them.
pub(crate) fn descendants(root: u32) -> BTreeMap<u32, u32> {
    let scanned = matches!(has_child_lists(), Ok(false)).then(|| scan(root).0);
    let (mut found, mut pending) = (BTreeMap::new(), vec![root]);
    while let Some(parent) = pending.pop() {
        let children = match &scanned {
            Some(parents) => parents.iter().filter(|(_, of)| **of == parent).map(|(id, _)| *id).collect(),
            None => listed_children(parent).unwrap_or_default(),
        };
        pending.extend(children.into_iter().filter(|child| found.insert(*child, parent).is_none()));
    }
    found
}

/// Maps every visible process and every child of `root` to its parent. With an error, the map is incomplete.
fn scan(root: u32) -> (BTreeMap<u32, u32>, io::Result<()>) {
    let mut parents = BTreeMap::new();
    let visible = processes().and_then(|ids| {
        let read = |id| status(id).map(|status| parents.extend(status.map(|status| (id, status.parent))));
        ids.into_iter().map(read).fold(Ok(()), Result::and)
    });
    let listed = listed_children(root).map(|ids| parents.extend(ids.into_iter().map(|id| (id, root))));
    (parents, visible.and(listed))
}

/// Verifies that a process descends from `root`. A scan cannot prove that, because pids may have been reused since.
///
/// This follows the parent links upward, with a pidfd for each process. A link is proven if the child still names the
/// same parent after the parent's pidfd is opened, and both are still running afterwards. A process stays a descendant
/// of a subreaper until the subreaper exits.
fn descends(pinned: &PinnedProcess, root: u32) -> io::Result<bool> {
    let mut ancestor = None;
    loop {
        let child: &PinnedProcess = ancestor.as_ref().unwrap_or(pinned);
        match status(child.id())? {
            None => return child.has_parent(root),
            Some(status) if status.parent == root => return Ok(!child.has_ended()),
            Some(status) => match PinnedProcess::open(status.parent)? {
                Some(parent) if child.is_child_of(&parent)? => ancestor = Some(parent),
                // The parent has just exited, so the child may have been reparented.
                Some(_) | None => return child.has_parent(root),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;
    use crate::process::is_running;

    /// A shell and its children. Dropping it kills them all.
    struct ProcessTree {
        root: Child,
        below: Vec<u32>,
    }

    impl ProcessTree {
        /// Runs `script`, and waits until the shell has `below` children.
        fn of(script: &str, below: usize) -> Self {
            let mut shell = Command::new("/bin/sh");
            let root = shell.args(["-c", script]).stdin(Stdio::null()).spawn().expect("there is a shell");
            let mut tree = Self { root, below: Vec::new() };
            while tree.below.len() < below {
                tree.below = children(tree.id()).expect("/proc is readable");
            }
            tree
        }

        fn id(&self) -> u32 {
            self.root.id()
        }
    }

    impl Drop for ProcessTree {
        fn drop(&mut self) {
            while kill_descendants(self.id()).is_ok_and(|left| left > 0) {}
            // Fails only if the shell has already exited.
            let _ = self.root.kill().and_then(|()| self.root.wait());
        }
    }

    #[test]
    fn descendants_are_killed_even_after_setsid_and_with_an_empty_environment() {
        // The shell is not a subreaper, so orphaned grandchildren would escape. The test uses only direct children.
        let tree = ProcessTree::of("setsid env -i sleep 600 & sleep 600 & wait", 2);
        while kill_descendants(tree.id()).expect("/proc is readable") > 0 {}
        assert!(tree.below.iter().all(|id| !is_running(*id)), "{:?}", tree.below);
    }

    #[test]
    fn kill_descendants_spares_the_root_and_unrelated_processes() {
        let unrelated = ProcessTree::of("exec sleep 600", 0);
        let tree = ProcessTree::of("sleep 600 & wait; exec sleep 600", 1);
        while kill_descendants(tree.id()).expect("/proc is readable") > 0 {}
        assert!(!is_running(tree.below[0]) && is_running(tree.id()) && is_running(unrelated.id()));
    }
}
