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

    /// The bytes of the largest process, including freed pages that the kernel has not reclaimed yet.
    pub(crate) fn largest(&self) -> u64 {
        self.0.iter().map(|(_, counters)| counters.anonymous).max().unwrap_or(0)
    }

    /// An upper bound in bytes, which counts a page once for each mapping.
    pub(crate) fn at_most(&self) -> u64 {
        self.0.iter().map(|(_, counters)| counters.anonymous + counters.shared).sum()
    }

    /// The bytes that each tree uses, with each page counted once and without freed ones, if their sum exceeds `known`.
    /// This walks page tables and can block.
    pub(crate) fn exactly_if_above(trees: &[Self], known: u64) -> Option<Vec<u64>> {
        let mut shares: Vec<Vec<u64>> = trees.iter().map(Self::shares).collect();
        let sum_of = |size: fn(&Vec<u64>) -> u64, shares: &[Vec<u64>]| shares.iter().map(size).sum::<u64>();
        let (all, largest) = (|it: &Vec<u64>| it.iter().sum(), |it: &Vec<u64>| it.iter().copied().max().unwrap_or(0));
        // A process that exits during a pass leaves its share to those that are read later, and so counts twice.
        if sum_of(all, &shares) > known && sum_of(largest, &shares) <= known {
            std::thread::sleep(CONFIRM_AFTER);
            for (first, second) in shares.iter_mut().flatten().zip(trees.iter().flat_map(Self::shares)) {
                *first = second.min(*first);
            }
        }
        (sum_of(all, &shares) > known).then(|| shares.iter().map(all).collect())
    }

    /// The share of each process. Those that may not be inspected could share all their pages with the others, so they
    /// count only if one of them is larger than the rest of the tree.
    fn shares(&self) -> Vec<u64> {
        let read: Vec<_> = self.0.iter().map(|(id, _)| share(&read(*id, "smaps_rollup")).ok_or(*id)).collect();
        let hidden = read.iter().filter_map(|share| Some(Counters::of(share.err()?)?.anonymous)).max().unwrap_or(0);
        let excess = hidden.saturating_sub(read.iter().flatten().sum());
        read.iter().map(|share| share.unwrap_or(0)).chain([excess]).collect()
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

/// The proportional set size without files: a page with N mappings counts 1/N. Pages that were freed with `MADV_FREE`
/// stay resident until the kernel needs them, and do not count.
fn share(totals: &str) -> Option<u64> {
    let size = |name| bytes(totals, name).unwrap_or(0);
    Some(bytes(totals, "Pss_Anon:")?.saturating_sub(size("LazyFree:")) + size("Pss_Shmem:") + size("SwapPss:"))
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
    fn freed_pages_do_not_count() {
        let totals = "Pss_Anon:  300 kB\nPss_File:  70 kB\nPss_Shmem:  4 kB\nLazyFree:  250 kB\nSwapPss:  1 kB\n";
        assert_eq!([share(totals), share("")], [Some(55 << 10), None]);
    }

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
