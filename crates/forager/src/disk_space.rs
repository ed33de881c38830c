//! Measures the disk of the data directory, and defines when it is full.

use std::path::Path;

use antfarm_storage::Disk;
use antfarm_store::Space;

/// A disk is full with less than this free, or with less than one part in `FLOOR_PARTS` if that is smaller.
const MAX_FLOOR: Space = Space { bytes: 16 << 20, files: 1_024 };
const FLOOR_PARTS: u64 = 64;

/// The same for a disk that is low on space. The cache leaves more than this free, so it alone never causes that.
const MAX_LOW: Space = Space { bytes: 1 << 30, files: 50_000 };
const LOW_PARTS: u64 = 20;

/// The bytes and inodes of a file system. An amount without a limit is `u64::MAX`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Volume {
    pub(crate) total: Space,
    pub(crate) free: Space,
}

impl Volume {
    pub(crate) fn of(disk: &dyn Disk, dir: &Path) -> Self {
        let bytes = disk.space(dir).map_or((u64::MAX, u64::MAX), |it| (it.total_bytes, it.free_bytes));
        let files = disk.inodes(dir).map_or((u64::MAX, u64::MAX), |it| (it.total, it.free));
        Self { total: Space { bytes: bytes.0, files: files.0 }, free: Space { bytes: bytes.1, files: files.1 } }
    }

    pub(crate) fn is_limited(self) -> bool {
        self.total.bytes < u64::MAX
    }

    /// The disk is full if less than this is free.
    pub(crate) fn floor(self) -> Space {
        let Space { bytes, files } = self.total;
        Space { bytes: MAX_FLOOR.bytes.min(bytes / FLOOR_PARTS), files: MAX_FLOOR.files.min(files / FLOOR_PARTS) }
    }

    pub(crate) fn is_full(self) -> bool {
        !self.floor().is_within(self.free)
    }

    /// Whether less than twice the floor is free.
    pub(crate) fn is_nearly_full(self) -> bool {
        !self.floor().is_within(self.free.minus(self.floor()))
    }

    /// Whether it is time to remove what can be fetched or built again.
    pub(crate) fn is_low(self) -> bool {
        let Self { total, free } = self;
        free.bytes < MAX_LOW.bytes.min(total.bytes / LOW_PARTS)
            || free.files < MAX_LOW.files.min(total.files / LOW_PARTS)
    }
}
