//! Reserves the disk space for an attempt's records before it gets a slot, and returns work while the disk is full.

use antfarm_storage::StorageError;

use super::Attempts;
use crate::event_loop::cluster::Cluster;

/// The most that an attempt adds to the journal besides its result: its start, its outputs' patterns and a message.
const RECORD_BYTES: u64 = 16 << 10;

/// The reserve for attempts takes at most one part in this many of the disk. Further attempts wait in the queue.
const DISK_PARTS: u64 = 4;

/// Attempts also wait while the unconfirmed reports take more than one part in this many of the free space. The journal
/// grows to twice their size, and a compaction needs room for another copy.
const FREE_PARTS: u64 = 8;

/// The journal is compacted when it exceeds one part in this many of the free space. A full disk may have no room for
/// the new file and its reserve.
const JOURNAL_PARTS: u64 = 4;

impl Attempts {
    /// Whether the forager takes no work for lack of disk space.
    pub(in crate::event_loop) fn is_disk_full(&self) -> bool {
        self.is_disk_full
    }

    /// Returns whether one more attempt may take a slot.
    pub(super) fn reserve_for_next(&mut self) -> Result<bool, StorageError> {
        let volume = self.disk_watch.volume();
        let has_room = !self.is_disk_full && !volume.is_full();
        let can_compact = self.table.ended_bytes() as u64 <= volume.free.bytes / FREE_PARTS;
        Ok(has_room && can_compact && self.table.slots_in_use() < self.most_recordable() && self.renew_reserve()?)
    }

    /// Returns the queued attempts to the leader if the disk is full. The result shows whether it has become full or
    /// has room again.
    pub(in crate::event_loop) fn check_disk(&mut self, cluster: &mut Cluster) -> Result<bool, StorageError> {
        let (volume, was_full) = (self.disk_watch.volume(), self.is_disk_full);
        let lacks_space = if was_full { volume.is_nearly_full() } else { volume.is_full() };
        self.is_disk_full = !self.renew_reserve()? || lacks_space;
        if self.is_disk_full {
            let queued: Vec<_> = self.table.unstarted().map(|(assign, _)| assign.attempt).collect();
            self.return_queued(&queued, cluster)?;
        }
        let max_bytes = if self.is_disk_full { 0 } else { volume.free.bytes / JOURNAL_PARTS };
        self.recorder.free_space(max_bytes, cluster.identity(), &self.table, self.now)?;
        let (free_bytes, free_inodes) = (volume.free.bytes, volume.free.files);
        match (was_full, self.is_disk_full) {
            (false, true) => tracing::warn!(free_bytes, free_inodes, "the disk is full; taking no new work"),
            (true, false) => tracing::info!(free_bytes, free_inodes, "the disk has room again; taking new work"),
            (false, false) | (true, true) => return Ok(false),
        }
        Ok(true)
    }

    /// Reserves space for the attempts that have a slot, and for one more if that is allowed.
    fn renew_reserve(&mut self) -> Result<bool, StorageError> {
        let in_use = self.table.slots_in_use();
        let attempts = in_use + usize::from(in_use < self.most_recordable());
        self.recorder.reserve(attempts, self.attempt_bytes())
    }

    fn most_recordable(&self) -> usize {
        let most = self.disk_watch.volume().total.bytes / DISK_PARTS / self.attempt_bytes();
        usize::try_from(most).unwrap_or(usize::MAX).max(1)
    }

    /// A result is journaled both before and after an upload.
    fn attempt_bytes(&self) -> u64 {
        let copies = if self.files.store().is_some() { 2 } else { 1 };
        RECORD_BYTES + copies * self.runner.context().result_bytes.bytes() as u64
    }
}
