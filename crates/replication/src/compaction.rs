//! Tracks the latest snapshot, and writes one early on request, to free disk space or to replace a damaged one.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::LogIndex;
use antfarm_storage::{SnapshotFile, SnapshotFiles, StorageError};
use openraft::Raft;
use tokio::sync::Notify;

use crate::metrics::Metrics;
use crate::state_machine::StateMachine;
use crate::types::{SnapshotMeta, Types};

/// The minimum pause before a requested snapshot, as a multiple of the previous snapshot's duration.
const PAUSE_FACTOR: u32 = 2;

/// The additional pause after a snapshot that did not fit on the disk.
const NO_ROOM_PAUSE: Duration = Duration::from_secs(2);

/// How often a request for a snapshot is repeated. openraft ignores it during another snapshot, and a pause may be due.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// How many times as long the log may grow between snapshots while a follower catches up from one.
const CATCH_UP_FACTOR: u64 = 4;

/// Tracks a replica's disk usage and accepts requests to compact its log. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Compaction(Arc<Inner>);

/// The sizes from which a queen estimates how much disk space it needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StorageUsage {
    /// The total size of the entries that this process has applied.
    pub applied_bytes: u64,
    /// The size of the latest complete snapshot.
    pub snapshot_bytes: u64,
    /// The bytes written so far for the snapshot in progress.
    pub partial_bytes: u64,
}

#[derive(Debug)]
struct Inner {
    env: Env,
    files: SnapshotFiles,
    requests: Notify,
    progress: Mutex<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    usage: StorageUsage,
    snapshot_requested: bool,
    /// No snapshot is requested before this monotonic time.
    not_before: Duration,
    no_room: bool,
    /// The latest snapshot. It is not read from the disk again, where it may be damaged or gone.
    snapshot: Option<(SnapshotMeta, SnapshotFile)>,
    /// Whether a transfer could not read the snapshot.
    is_suspect: bool,
    /// How many snapshots were written or skipped.
    ended: u64,
    /// How many snapshots are being sent.
    sending: u32,
    /// Until this monotonic time, a follower may still fetch the entries that followed its snapshot.
    catching_up_until: Duration,
}

/// Counts a snapshot as being sent.
pub(crate) struct Sending<'a> {
    compaction: &'a Compaction,
    began: Duration,
}

impl Sending<'_> {
    /// Gives the follower as long again for the entries after the snapshot.
    pub(crate) fn installed(self) {
        let (now, mut progress) = (self.compaction.0.env.monotonic(), self.compaction.progress());
        progress.catching_up_until = progress.catching_up_until.max(now + now.saturating_sub(self.began));
    }
}

impl Drop for Sending<'_> {
    fn drop(&mut self) {
        self.compaction.progress().sending -= 1;
    }
}

impl Compaction {
    pub(crate) fn new(env: Env, files: SnapshotFiles) -> Self {
        Self(Arc::new(Inner { env, files, requests: Notify::new(), progress: Mutex::default() }))
    }

    /// The current sizes of the applied entries and the snapshots.
    pub fn usage(&self) -> StorageUsage {
        self.progress().usage
    }

    /// Requests one compaction step: a snapshot or a log purge. Call it repeatedly until enough space is free.
    ///
    /// The purge ignores `entries_kept`, so a lagging follower then needs a snapshot.
    pub fn request(&self) {
        self.0.requests.notify_one();
    }

    /// Removes all snapshots but the latest. Blocks on disk I/O.
    pub fn remove_older_snapshots(&self) -> Result<(), StorageError> {
        self.0.files.remove_older()
    }

    /// Handles compaction requests until Raft stops.
    pub(crate) async fn run(self, raft: Raft<Types, StateMachine>, metrics: Metrics) {
        let mut purge_requested = LogIndex(0);
        loop {
            self.0.requests.notified().await;
            let status = metrics.status();
            let step = if status.snapshot_index > status.purged_index.max(purge_requested) {
                purge_requested = status.snapshot_index;
                raft.trigger().purge_log(purge_requested.0).await
            } else if status.applied_index > status.snapshot_index && self.try_request_snapshot() {
                raft.trigger().snapshot().await
            } else {
                Ok(())
            };
            if step.is_err() {
                return;
            }
        }
    }

    /// Writes a snapshot even if no entry was applied since the last. Returns when it was written or skipped.
    pub(crate) async fn write_snapshot(&self, raft: &Raft<Types, StateMachine>) {
        let before = self.progress().ended;
        while self.progress().ended == before {
            if self.try_request_snapshot() && raft.trigger().snapshot().await.is_err() {
                return;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    pub(crate) fn snapshot(&self) -> Option<(SnapshotMeta, SnapshotFile)> {
        self.progress().snapshot.clone()
    }

    /// Ignores a snapshot that an installed one has overtaken.
    pub(crate) fn set_snapshot(&self, meta: &SnapshotMeta, file: &SnapshotFile) {
        let mut progress = self.progress();
        if progress.snapshot.as_ref().is_none_or(|(_, known)| known.index <= file.index) {
            progress.snapshot = Some((meta.clone(), file.clone()));
        }
    }

    pub(crate) fn sending(&self) -> Sending<'_> {
        self.progress().sending += 1;
        Sending { compaction: self, began: self.0.env.monotonic() }
    }

    /// The size of the log at which the next snapshot is due. That snapshot would purge the entries that a follower
    /// needs after it has installed the last one, so that a slow follower would need one snapshot after another.
    pub(crate) fn due_bytes(&self, floor_bytes: u64) -> u64 {
        let progress = self.progress();
        let is_needed = progress.sending > 0 || self.0.env.monotonic() < progress.catching_up_until;
        floor_bytes.max(progress.usage.snapshot_bytes).saturating_mul(if is_needed { CATCH_UP_FACTOR } else { 1 })
    }

    pub(crate) fn suspect_snapshot(&self) {
        self.progress().is_suspect = true;
    }

    pub(crate) fn take_suspicion(&self) -> bool {
        std::mem::take(&mut self.progress().is_suspect)
    }

    fn try_request_snapshot(&self) -> bool {
        let mut progress = self.progress();
        progress.snapshot_requested = self.0.env.monotonic() >= progress.not_before;
        progress.snapshot_requested
    }

    pub(crate) fn is_snapshot_requested(&self) -> bool {
        self.progress().snapshot_requested
    }

    pub(crate) fn record(&self, change: impl FnOnce(&mut StorageUsage)) {
        change(&mut self.progress().usage);
    }

    pub(crate) fn on_snapshot_started(&self) {
        let mut progress = self.progress();
        (progress.snapshot_requested, progress.not_before) = (false, Duration::MAX);
    }

    /// Records the end of a snapshot. `written` is its size, or `None` if it was skipped.
    pub(crate) fn on_snapshot_ended(&self, written: Option<u64>, took: Duration) {
        let mut progress = self.progress();
        progress.not_before = self.0.env.monotonic() + took * PAUSE_FACTOR;
        progress.usage.partial_bytes = 0;
        progress.ended += 1;
        match written {
            Some(bytes) => progress.usage.snapshot_bytes = bytes,
            None => progress.not_before += NO_ROOM_PAUSE,
        }
    }

    /// Records whether the disk has room for a snapshot, and warns when it no longer has.
    pub(crate) fn record_room(&self, has_room: bool) {
        let had_room = !std::mem::replace(&mut self.progress().no_room, !has_room);
        if had_room && !has_room {
            tracing::warn!("no disk space for a snapshot; keeping the log until graphs are deleted or space is freed");
        }
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.0.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::SystemEnvironment;
    use antfarm_storage::MemoryDisk;

    use super::*;

    #[tokio::test]
    async fn a_failed_transfer_keeps_no_longer_log() {
        let files = SnapshotFiles::open(Arc::new(MemoryDisk::new()), "/snapshots".as_ref()).expect("it is in memory");
        let compaction = Compaction::new(Env::new(SystemEnvironment::current()), files);
        let sending = compaction.sending();
        assert_eq!(compaction.due_bytes(100), 400);
        drop(sending);
        assert_eq!(compaction.due_bytes(100), 100);
        assert_eq!(compaction.progress().catching_up_until, Duration::ZERO);
    }
}
