//! The operating system's file system.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Advice, FallocateFlags, fadvise, fallocate, statvfs};
use rustix::io::{Errno, retry_on_intr};

use crate::StorageError;
use crate::disk::atomic_write::folder_of;
use crate::disk::{Disk, DiskFile, DiskInodes, DiskLock, DiskReader, DiskSpace, DiskWriter};

/// The [`Disk`] of the operating system.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemDisk;

impl Disk for SystemDisk {
    fn read(&self, path: &Path) -> Result<Vec<u8>, StorageError> {
        fs::read(path).map_err(|error| StorageError::io(path, "reading", error))
    }

    fn open(&self, path: &Path) -> Result<Box<dyn DiskReader>, StorageError> {
        let file = File::open(path).map_err(|error| StorageError::io(path, "opening", error))?;
        Ok(Box::new(SystemFile { file, path: path.to_owned() }))
    }

    fn create(&self, path: &Path) -> Result<Box<dyn DiskWriter>, StorageError> {
        let file = File::create(path).map_err(|error| StorageError::io(path, "creating", error))?;
        Ok(Box::new(SystemFile { file, path: path.to_owned() }))
    }

    fn append(&self, path: &Path) -> Result<Box<dyn DiskWriter>, StorageError> {
        let file = OpenOptions::new().append(true).create(true).open(path);
        let file = file.map_err(|error| StorageError::io(path, "opening", error))?;
        Ok(Box::new(SystemFile { file, path: path.to_owned() }))
    }

    fn open_file(&self, path: &Path) -> Result<Box<dyn DiskFile>, StorageError> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path);
        let file = file.map_err(|error| StorageError::io(path, "opening", error))?;
        Ok(Box::new(SystemFile { file, path: path.to_owned() }))
    }

    fn exists(&self, path: &Path) -> Result<bool, StorageError> {
        path.try_exists().map_err(|error| StorageError::io(path, "looking for", error))
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        fs::rename(from, to).map_err(|error| StorageError::io(from, "renaming", error))
    }

    fn remove(&self, path: &Path) -> Result<(), StorageError> {
        fs::remove_file(path).map_err(|error| StorageError::io(path, "removing", error))
    }

    fn list(&self, folder: &Path) -> Result<Vec<String>, StorageError> {
        let failed = |error| StorageError::io(folder, "listing", error);
        let mut names = Vec::new();
        for entry in fs::read_dir(folder).map_err(failed)? {
            names.extend(entry.map_err(failed)?.file_name().into_string().ok());
        }
        names.sort();
        Ok(names)
    }

    fn sync_folder(&self, folder: &Path) -> Result<(), StorageError> {
        let synced = File::open(folder).and_then(|folder| folder.sync_all());
        synced.map_err(|error| StorageError::io(folder, "syncing", error))
    }

    fn create_folders(&self, folder: &Path) -> Result<(), StorageError> {
        if folder.is_dir() {
            return Ok(());
        }
        let parent = folder_of(folder);
        if parent != folder {
            self.create_folders(parent)?;
        }
        match fs::create_dir(folder) {
            Ok(()) => self.sync_folder(parent),
            Err(error) if error.kind() == ErrorKind::AlreadyExists && folder.is_dir() => Ok(()),
            Err(error) => Err(StorageError::io(folder, "creating", error)),
        }
    }

    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, StorageError> {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(path);
        let file = file.map_err(|error| StorageError::io(path, "opening", error))?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(SystemLock { file })),
            Err(TryLockError::WouldBlock) => Err(StorageError::Locked { path: path.to_owned() }),
            Err(TryLockError::Error(error)) => Err(StorageError::io(path, "locking", error)),
        }
    }

    fn space(&self, folder: &Path) -> Option<DiskSpace> {
        let found = statvfs(folder).ok().filter(|found| found.f_blocks > 0)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Some(DiskSpace { total_bytes: bytes(found.f_blocks), free_bytes: bytes(found.f_bavail) })
    }

    fn inodes(&self, folder: &Path) -> Option<DiskInodes> {
        let found = statvfs(folder).ok().filter(|found| found.f_files > 0)?;
        Some(DiskInodes { total: found.f_files, free: found.f_favail })
    }

    fn evict(&self, path: &Path) {
        if let Ok(file) = File::open(path) {
            let _ = fadvise(file, 0, None, Advice::DontNeed); // only advice; the read that follows reports any error
        }
    }

    fn make_private(&self, path: &Path) -> Result<(), StorageError> {
        let mode = fs::metadata(path).map(|found| found.permissions().mode() & 0o700);
        let changed = mode.and_then(|mode| fs::set_permissions(path, fs::Permissions::from_mode(mode)));
        changed.map_err(|error| StorageError::io(path, "restricting the permissions of", error))
    }

    fn allocate(&self, path: &Path, bytes: u64) -> Result<(), StorageError> {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(path);
        let allocated = file.and_then(|mut file| match fallocate(&file, FallocateFlags::empty(), 0, bytes) {
            Err(Errno::OPNOTSUPP) => io::copy(&mut io::repeat(0).take(bytes), &mut file).map(drop),
            other => Ok(other?),
        });
        allocated.map_err(|error| StorageError::io(path, "allocating", error))
    }
}

struct SystemFile {
    file: File,
    path: PathBuf,
}

impl DiskReader for SystemFile {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize, StorageError> {
        loop {
            match self.file.read(buffer) {
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                result => return result.map_err(|error| StorageError::io(&self.path, "reading", error)),
            }
        }
    }
}

impl DiskWriter for SystemFile {
    fn write(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        self.file.write_all(bytes).map_err(|error| StorageError::io(&self.path, "writing", error))
    }

    fn sync(&mut self) -> Result<(), StorageError> {
        self.file.sync_data().map_err(|error| StorageError::io(&self.path, "syncing", error))
    }
}

impl DiskFile for SystemFile {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, StorageError> {
        loop {
            match self.file.read_at(buffer, offset) {
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                result => return result.map_err(|error| StorageError::io(&self.path, "reading", error)),
            }
        }
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StorageError> {
        self.file.write_all_at(bytes, offset).map_err(|error| StorageError::io(&self.path, "writing", error))
    }

    fn sync(&self) -> Result<(), StorageError> {
        self.file.sync_data().map_err(|error| StorageError::io(&self.path, "syncing", error))
    }

    fn preallocate(&self, offset: u64, bytes: u64) -> Result<(), StorageError> {
        match retry_on_intr(|| fallocate(&self.file, FallocateFlags::KEEP_SIZE, offset, bytes)) {
            // The last two come from system call filters.
            Ok(()) | Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS | Errno::PERM) => Ok(()),
            Err(error) => Err(StorageError::io(&self.path, "allocating", error.into())),
        }
    }

    fn check_linked(&self) -> Result<(), StorageError> {
        let identity = |metadata: io::Result<fs::Metadata>| {
            metadata.map(|it| (it.dev(), it.ino())).map_err(|error| StorageError::io(&self.path, "looking for", error))
        };
        let is_same = identity(fs::metadata(&self.path))? == identity(self.file.metadata())?;
        if is_same { Ok(()) } else { Err(StorageError::replaced(&self.path)) }
    }
}

struct SystemLock {
    file: File,
}

impl DiskLock for SystemLock {}

impl Drop for SystemLock {
    /// Unlocks explicitly. Closing the file is not enough: a child that another thread has forked shares the descriptor
    /// until it calls `exec`.
    fn drop(&mut self) {
        let _ = self.file.unlock(); // on failure, the last close releases the lock
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_a_lock_releases_it_even_if_a_copy_of_its_descriptor_is_still_open() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let path = folder.path().join("lock");
        let file = File::create(&path).expect("a new file");
        file.try_lock().expect("a free lock");
        let _inherited = file.try_clone().expect("a second descriptor");
        let lock = SystemLock { file };
        assert!(matches!(SystemDisk.lock(&path), Err(StorageError::Locked { .. })));
        drop(lock);
        assert!(SystemDisk.lock(&path).is_ok());
    }
}
