//! The file system interface that logs, snapshots and foragers use, and that tests can replace.

mod atomic_write;
mod folder_lock;
#[cfg(test)]
mod hooked;
mod memory;
mod reserve;
mod system;

use std::path::Path;

use crate::StorageError;

pub use atomic_write::write_atomically;
pub(crate) use atomic_write::{folder_of, temporary_path};
pub use folder_lock::DataFolderLock;
#[cfg(test)]
pub(crate) use hooked::HookedDisk;
pub use memory::MemoryDisk;
pub use reserve::Reserve;
pub use system::SystemDisk;

/// A file system. All calls block, so asynchronous callers must run them on a blocking thread.
///
/// Nothing is durable until it is synced. File contents need [`DiskWriter::sync`] or [`DiskFile::sync`]. Creating,
/// removing or renaming an entry needs [`Disk::sync_folder`] on its parent directory.
pub trait Disk: Send + Sync + 'static {
    /// Reads a whole file.
    fn read(&self, path: &Path) -> Result<Vec<u8>, StorageError>;

    /// Opens a file for sequential reading.
    fn open(&self, path: &Path) -> Result<Box<dyn DiskReader>, StorageError>;

    /// Creates or truncates a file, and opens it for writing.
    fn create(&self, path: &Path) -> Result<Box<dyn DiskWriter>, StorageError>;

    /// Opens a file for appending, creating it if necessary.
    fn append(&self, path: &Path) -> Result<Box<dyn DiskWriter>, StorageError>;

    /// Opens a file for random-access reads and writes, creating it if necessary.
    fn open_file(&self, path: &Path) -> Result<Box<dyn DiskFile>, StorageError>;

    /// Whether there is a file or folder at `path`.
    fn exists(&self, path: &Path) -> Result<bool, StorageError>;

    /// Renames a file, replacing any file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError>;

    /// Removes a file.
    fn remove(&self, path: &Path) -> Result<(), StorageError>;

    /// Lists the entry names of a directory, sorted. Skips names that are not UTF-8, which Antfarm never creates.
    fn list(&self, folder: &Path) -> Result<Vec<String>, StorageError>;

    /// Makes the entries of a directory durable.
    fn sync_folder(&self, folder: &Path) -> Result<(), StorageError>;

    /// Durably creates a directory and any missing parents.
    fn create_folders(&self, folder: &Path) -> Result<(), StorageError>;

    /// Locks a file exclusively, creating it if necessary. The lock lasts until it is dropped or the process exits.
    ///
    /// Fails with [`StorageError::Locked`] if any process holds the lock, including this one.
    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, StorageError>;

    /// The total and free space of the file system that holds a folder. `None` if the file system reports no limit.
    fn space(&self, _folder: &Path) -> Option<DiskSpace> {
        None
    }

    /// The total and free inodes of the file system that holds a folder. `None` if the file system reports no limit.
    #[doc(hidden)]
    fn inodes(&self, _folder: &Path) -> Option<DiskInodes> {
        None
    }

    /// Asks the system to drop its cached copy of a file, so that the next read comes from the device.
    #[doc(hidden)]
    fn evict(&self, _path: &Path) {}

    /// Removes all permissions of group and others from a file or folder. Does nothing on a disk without permissions.
    fn make_private(&self, _path: &Path) -> Result<(), StorageError> {
        Ok(())
    }

    /// Allocates `bytes` of disk space for a file with unspecified content. Does nothing on a disk without a size
    /// limit.
    fn allocate(&self, _path: &Path, _bytes: u64) -> Result<(), StorageError> {
        Ok(())
    }
}

/// The size of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    /// Used and free space together.
    pub total_bytes: u64,
    /// The space available to an unprivileged process.
    pub free_bytes: u64,
}

/// The number of files and folders that a file system can hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub struct DiskInodes {
    /// Used and free inodes together.
    pub total: u64,
    /// The inodes available to an unprivileged process.
    pub free: u64,
}

/// A file that is open for sequential reading.
pub trait DiskReader: Send {
    /// Reads up to `buffer.len()` bytes and returns the count. Zero means the end of the file.
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize, StorageError>;
}

/// A file that is open for sequential writing.
pub trait DiskWriter: Send {
    /// Appends all of `bytes`.
    fn write(&mut self, bytes: &[u8]) -> Result<(), StorageError>;

    /// Makes the content durable.
    fn sync(&mut self) -> Result<(), StorageError>;
}

/// A file that is open for random-access reads and writes, which several threads may make concurrently.
pub trait DiskFile: Send + Sync {
    /// Reads up to `buffer.len()` bytes at `offset` and returns the count. Zero means at or past the end of the file.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, StorageError>;

    /// Writes all of `bytes` at `offset`. Any gap after the previous end of the file is filled with zeros.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StorageError>;

    /// Makes the content and the file length durable.
    fn sync(&self) -> Result<(), StorageError>;

    /// Allocates disk space for later writes to a range, without changing the file's length or content. Does nothing
    /// on a disk that cannot do so.
    #[doc(hidden)]
    fn preallocate(&self, _offset: u64, _bytes: u64) -> Result<(), StorageError> {
        Ok(())
    }

    /// Fails with "not found" unless the path that was opened still leads to this file.
    #[doc(hidden)]
    fn check_linked(&self) -> Result<(), StorageError> {
        Ok(())
    }
}

/// An exclusive lock, held until it is dropped.
pub trait DiskLock: Send + Sync {}

/// Reads until `buffer` is full or the file ends, and returns the number of bytes read.
pub(crate) fn read_full(file: &mut dyn DiskReader, buffer: &mut [u8]) -> Result<usize, StorageError> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read(&mut buffer[filled..])? {
            0 => break,
            more => filled += more,
        }
    }
    Ok(filled)
}

/// Reads `length` bytes at `offset`, or fewer if the file ends first.
pub(crate) fn read_range(file: &dyn DiskFile, offset: u64, length: usize) -> Result<Vec<u8>, StorageError> {
    let (mut bytes, mut filled) = (vec![0; length], 0);
    while filled < length {
        match file.read_at(offset + filled as u64, &mut bytes[filled..])? {
            0 => break,
            more => filled += more,
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}
