//! Tells a persistent worker's own processes from those that an attempt has started.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;
use std::time::Duration;

use crate::process::proc_files::{cpu_ms, has_child_lists, listed_children, status};
use crate::process::tree::{children, descendants, kill_descendants_except};
use crate::process::{Backoff, PinnedProcess, ProcessMark};

/// The maximum number of kill rounds after an attempt, which span about a second.
const MAX_ROUNDS: u32 = 10;

/// Pids do not wrap around within this time, so the last pid shows which processes are new.
const LAST_PID_VALIDITY: Duration = Duration::from_millis(50);

/// With more new pids than this, reading the lists of children is cheaper than inspecting each.
const MAX_NEW_PIDS: u32 = 16;

/// The processes that a worker had when it became ready.
pub(crate) struct WorkerTree {
    /// An unreaped child of this process.
    sentry: u32,
    own: Vec<ProcessMark>,
    /// The last pid and the monotonic time before the latest check that found no other process.
    clean_at: Option<(u32, Duration)>,
}

impl WorkerTree {
    /// A process that this misses is later killed like one of an attempt.
    pub(crate) fn below(sentry: u32) -> Self {
        Self { sentry, own: descendants(sentry).into_keys().filter_map(ProcessMark::of).collect(), clean_at: None }
    }

    /// The CPU time of the worker's processes, and of all that they or the sentry have reaped.
    pub(crate) fn cpu_ms(&self) -> u64 {
        self.living().into_iter().chain([self.sentry]).filter_map(cpu_ms).sum()
    }

    /// The part of [`Self::cpu_ms`] that belongs to the sentry and to all that it has reaped.
    pub(crate) fn sentry_cpu_ms(sentry: u32) -> u64 {
        cpu_ms(sentry).unwrap_or(0)
    }

    /// Kills all other descendants of the sentry. Returns whether they are known to be gone.
    pub(crate) async fn kill_others(&mut self, now: Duration) -> bool {
        let last = last_pid();
        let before = self.clean_at.filter(|(_, at)| now < *at + LAST_PID_VALIDITY).map(|(pid, _)| pid);
        let is_clean =
            before.zip(last).is_some_and(|(before, last)| self.has_no_new(before, last)) || self.kill_in_rounds().await;
        self.clean_at = last.filter(|_| is_clean).zip(Some(now));
        is_clean
    }

    /// Whether the processes after the pid `before` are known to be gone or unrelated. Parents are inspected before
    /// their children, so an orphan is seen with its new parent.
    fn has_no_new(&self, before: u32, last: u32) -> bool {
        let is_ours = |parent| parent == self.sentry || self.own.iter().any(|own| own.id == parent);
        let is_unrelated = |id| {
            matches!(PinnedProcess::open(id), Ok(None))
                || matches!(status(id), Ok(Some(status)) if !is_ours(status.parent))
        };
        match last.checked_sub(before) {
            Some(0) => true,
            Some(1..=MAX_NEW_PIDS) => (before + 1..=last).all(is_unrelated) && last_pid() == Some(last),
            Some(_) | None => false,
        }
    }

    async fn kill_in_rounds(&self) -> bool {
        let mut backoff = Backoff::new();
        for _ in 0..MAX_ROUNDS {
            let own = self.living();
            if self.has_only(&own).unwrap_or(false) {
                return true;
            }
            let _ = kill_descendants_except(self.sentry, &own); // the next round finds what this misses
            tokio::time::sleep(backoff.next()).await;
        }
        false
    }

    fn living(&self) -> Vec<u32> {
        self.own.iter().filter(|own| ProcessMark::of(own.id) == Some(**own)).map(|own| own.id).collect()
    }

    /// Any other running process has a running ancestor, or is one, whose parent is the sentry or in `own`. The lists
    /// are read twice, because a process moves to another one when its parent exits.
    fn has_only(&self, own: &[u32]) -> io::Result<bool> {
        let first = self.other_children(own)?;
        for id in &first {
            if PinnedProcess::open(*id)?.is_some() {
                return Ok(false);
            }
        }
        Ok(self.other_children(own)? == first)
    }

    fn other_children(&self, own: &[u32]) -> io::Result<BTreeSet<u32>> {
        let list = if has_child_lists()? { listed_children } else { children };
        let mut others = BTreeSet::new();
        for parent in own.iter().chain([&self.sentry]) {
            others.extend(list(*parent)?.into_iter().filter(|id| !own.contains(id)));
        }
        Ok(others)
    }
}

/// The last pid that was allocated in this namespace. `None` on a kernel without `CONFIG_CHECKPOINT_RESTORE`.
fn last_pid() -> Option<u32> {
    static FILE: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/sys/kernel/ns_last_pid").ok());
    let mut text = [0; 16];
    let length = FILE.as_ref()?.read_at(&mut text, 0).ok()?;
    String::from_utf8_lossy(&text[..length]).trim_end().parse().ok()
}
