//! Decides when the file of the journal or of the history is compacted.

use std::path::Path;

use antfarm_storage::Disk;

/// On a small disk, a file is compacted once it takes one part in this many.
const DISK_PARTS: u64 = 32;

/// How much a file grows before a compaction that found no room is tried again.
const RETRY_BYTES: u64 = 256 << 10;

pub(crate) struct Compaction {
    min_bytes: u64,
    due_bytes: u64,
}

impl Compaction {
    /// The file at `path` is not compacted below `min_bytes`, unless its disk is small.
    pub(crate) fn new(disk: &dyn Disk, path: &Path, min_bytes: u64) -> Self {
        let space = path.parent().and_then(|dir| disk.space(dir));
        Self { min_bytes: space.map_or(min_bytes, |it| min_bytes.min(it.total_bytes / DISK_PARTS)), due_bytes: 0 }
    }

    pub(crate) fn is_due(&self, length: u64) -> bool {
        length > self.min_bytes.max(self.due_bytes)
    }

    /// Records the file's length after a compaction, or after one that found no room.
    pub(crate) fn record(&mut self, length: u64, is_done: bool) {
        self.due_bytes = if is_done { 2 * length } else { length + RETRY_BYTES };
    }
}
