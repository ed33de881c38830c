//! A lock file that restricts a data directory to one process.

use std::path::Path;

use crate::StorageError;
use crate::disk::{Disk, DiskLock};

/// An exclusive lock on a data directory, held until it is dropped.
pub struct DataFolderLock {
    _lock: Box<dyn DiskLock>,
}

impl DataFolderLock {
    /// Locks `folder`, creating it if necessary.
    ///
    /// Fails with [`StorageError::Locked`] if any process holds the lock, including this one.
    pub fn acquire(disk: &dyn Disk, folder: &Path) -> Result<Self, StorageError> {
        disk.create_folders(folder)?;
        Ok(Self { _lock: disk.lock(&folder.join("lock"))? })
    }
}

impl std::fmt::Debug for DataFolderLock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DataFolderLock")
    }
}
