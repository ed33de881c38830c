//! A file that sets disk space aside, so that its owner can still start and write after the disk has filled up.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::StorageError;
use crate::disk::{Disk, DiskSpace};

/// The maximum size of the reserve file. On a small disk, the file takes a sixteenth of the disk instead.
const MAX_BYTES: u64 = 16 << 20;

/// A placeholder file named `reserve` in a data directory, which is deleted to free space when the disk fills up.
pub struct Reserve {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// Whether this process has allocated the file. A file left by an earlier process may be incomplete.
    allocated: bool,
}

impl Reserve {
    /// Creates a handle to the reserve file in `folder`, which must exist. Allocates nothing yet.
    pub fn new(disk: Arc<dyn Disk>, folder: &Path) -> Self {
        Self { disk, path: folder.join("reserve"), allocated: false }
    }

    /// Removes the reserve file if the disk's free space is less than half the file's size. Returns whether the file
    /// was removed.
    pub fn release_if_full(&mut self, space: DiskSpace) -> Result<bool, StorageError> {
        if space.free_bytes >= size(space) / 2 || !self.disk.exists(&self.path)? {
            return Ok(false);
        }
        self.allocated = false;
        self.disk.remove(&self.path)?;
        Ok(true)
    }

    /// Allocates the reserve file if the disk's free space is at least twice the reserve's size.
    pub fn allocate_if_room(&mut self, space: DiskSpace) -> Result<(), StorageError> {
        if !self.allocated && space.free_bytes >= 2 * size(space) {
            self.disk.allocate(&self.path, size(space))?;
            self.allocated = true;
        }
        Ok(())
    }
}

fn size(space: DiskSpace) -> u64 {
    MAX_BYTES.min(space.total_bytes / 16)
}

impl std::fmt::Debug for Reserve {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reserve").field("path", &self.path).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;
    use crate::SystemDisk;

    #[test]
    fn the_space_reserve_file_is_allocated_when_there_is_room_and_deleted_when_the_disk_is_full() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let mut reserve = Reserve::new(Arc::new(SystemDisk), folder.path());
        let mut exists_at = |free_kib: u64| {
            let space = DiskSpace { total_bytes: 1 << 20, free_bytes: free_kib << 10 };
            reserve.release_if_full(space).and_then(|_| reserve.allocate_if_room(space)).expect("the disk works");
            std::fs::metadata(&reserve.path).is_ok_and(|file| file.blocks() * 512 >= 64 << 10)
        };
        assert_eq!([0, 127, 128, 32, 31, 95, 128].map(&mut exists_at), [false, false, true, true, false, false, true]);
    }
}
