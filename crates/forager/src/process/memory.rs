//! Measures the memory of a process tree that the kernel cannot reclaim: anonymous, shared and swapped pages.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::process::proc_files::threads;
use crate::process::tree::descendants;

/// The pause before shares are read again, which is longer than a typical `vfork` or exit.
const CONFIRM_AFTER: Duration = Duration::from_millis(20);

/// The page counters of the descendants of a process. Reading them is cheap and never blocks.
#[derive(Debug, Clone)]
pub(crate) struct TreeMemory(Vec<(u32, Counters)>);

/// Sizes from `/proc/ID/status`, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Counters {
    anonymous: u64,
    shared: u64,
    files: u64,
    address_space: u64,
}

impl TreeMemory {
    /// Omits the processes that cannot be read.
    pub(crate) fn below(root: u32) -> Self {
        let parents = descendants(root);
        // An exited main thread has no counters, but the other threads do.
        let read = |thread| Some((thread, Counters::of(thread)?));
        let read = |id| read(id).or_else(|| threads(id).ok()?.into_iter().find_map(read));
        let all: BTreeMap<_, _> = parents.keys().filter_map(|id| Some((*id, read(*id)?))).collect();
        // Between `vfork` and `exec`, a child shows its parent's address space as its own.
        let root_space = Counters::of(root).map(|counters| counters.address_space);
        let is_own = |id, counters: Counters| match all.get(&parents[id]) {
            Some((_, parent)) => *parent != counters,
            None => Some(counters.address_space) != root_space, // also after a plain `fork` by the sentry
        };
        Self(all.iter().filter(|(id, (_, counters))| is_own(*id, *counters)).map(|(_, process)| *process).collect())
    }

    /// A lower bound in bytes, which holds even if the processes share all their pages.
    pub(crate) fn at_least(&self) -> u64 {
        self.0.iter().map(|(_, counters)| counters.anonymous).max().unwrap_or(0)
    }

    /// An upper bound in bytes, which counts a page once for each mapping.
    pub(crate) fn at_most(&self) -> u64 {
        self.0.iter().map(|(_, counters)| counters.anonymous + counters.shared).sum()
    }

    /// The bytes in use, with each page counted once, if they exceed `known`. This walks page tables and can block.
    pub(crate) fn exactly_if_above(&self, known: u64) -> Option<u64> {
        let shares = || self.0.iter().map(|(id, _)| share(*id));
        let first: Vec<u64> = shares().collect();
        if first.iter().sum::<u64>() <= known {
            return None;
        }
        // A process that exits during a pass leaves its share to those that are read later, and so counts twice.
        std::thread::sleep(CONFIRM_AFTER);
        Some(shares().zip(first).map(|(second, first)| second.min(first)).sum()).filter(|bytes| *bytes > known)
    }
}

impl Counters {
    fn of(id: u32) -> Option<Self> {
        let status = read(id, "status");
        let size = |name| bytes(&status, name);
        Some(Self {
            anonymous: size("RssAnon:")? + size("VmSwap:")?,
            shared: size("RssShmem:")?,
            files: size("RssFile:")?,
            address_space: size("VmSize:")?,
        })
    }
}

/// The proportional set size without files: a page with N mappings counts 1/N. It is 0 if it cannot be read.
fn share(id: u32) -> u64 {
    let totals = read(id, "smaps_rollup");
    ["Pss_Anon:", "Pss_Shmem:", "SwapPss:"].iter().filter_map(|name| bytes(&totals, name)).sum()
}

fn read(id: u32, file: &str) -> String {
    String::from_utf8_lossy(&std::fs::read(format!("/proc/{id}/{file}")).unwrap_or_default()).into_owned()
}

/// The value of a line such as `RssAnon: 116 kB`.
fn bytes(text: &str, name: &str) -> Option<u64> {
    let kib = text.lines().find_map(|line| line.strip_prefix(name))?.strip_suffix("kB")?;
    kib.trim().parse::<u64>().ok()?.checked_mul(1 << 10)
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_child_does_not_count_while_it_is_still_a_copy_of_the_root() {
        let mut command = Command::new("sh");
        let mut root = command
            .args(["-c", "(echo; read -r line); :"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("sh starts");
        root.stdout.take().expect("it is piped").read_exact(&mut [0]).expect("the child writes a line");
        let seen = (descendants(root.id()).len(), TreeMemory::below(root.id()).at_most());
        root.wait().expect("it exits at the end of its input");
        assert_eq!(seen, (1, 0));
    }
}
