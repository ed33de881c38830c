//! Kills the processes that the keeper inherits when a sentry dies.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

use crate::process::{PinnedProcess, Search, children, kill_descendants, sum_all};

/// The pids of all unreaped sentries. Every other child of the keeper is an orphan.
#[derive(Debug, Clone, Default)]
pub(super) struct Sentries(Arc<Mutex<BTreeSet<u32>>>);

impl Sentries {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<u32>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a sentry. Call this right after the spawn, with no `await` in between: the keeper has one thread, so
    /// no scan can then mistake the sentry for an orphan.
    pub(super) fn add(&self, id: u32) {
        self.lock().insert(id);
    }

    pub(super) fn count(&self) -> u32 {
        u32::try_from(self.lock().len()).unwrap_or(u32::MAX)
    }

    pub(super) fn remove(&self, id: u32) {
        self.lock().remove(&id);
    }

    /// Kills all orphans of this process with their descendants, reaps them, and waits until none is left.
    pub(super) async fn kill_orphans(&self) {
        let mut search = Search::new();
        loop {
            let orphans = children(std::process::id())
                .and_then(|ids| sum_all(ids.into_iter().filter(|id| !self.lock().contains(id)).map(kill_orphan)));
            let Some(pause) = search.record(&orphans) else { return };
            tokio::time::sleep(pause).await;
        }
    }
}

/// Kills an orphan and its descendants. It is an unreaped child, so its pid cannot have been reused.
fn kill_orphan(orphan: u32) -> io::Result<usize> {
    // Any descendant that this call misses becomes an orphan itself, and a later scan finds it.
    let _ = kill_descendants(orphan);
    if let Some(pinned) = PinnedProcess::open(orphan)? {
        pinned.kill();
    }
    if let Some(pid) = i32::try_from(orphan).ok().and_then(Pid::from_raw) {
        // If the orphan has not exited yet, the next scan finds it again.
        let _ = waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOHANG);
    }
    Ok(1)
}
