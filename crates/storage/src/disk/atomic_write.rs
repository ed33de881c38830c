//! Replaces a whole file atomically: a crash leaves the old content or the new, never a mixture.

use std::path::{Path, PathBuf};

use crate::StorageError;
use crate::disk::Disk;

/// Durably replaces the content of `path`: writes and syncs a temporary file, renames it, and syncs the directory.
pub fn write_atomically(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
    let temporary_path = temporary_path(path);
    let mut file = disk.create(&temporary_path)?;
    file.write(bytes)?;
    file.sync()?;
    disk.rename(&temporary_path, path)?;
    disk.sync_folder(folder_of(path))
}

/// The parent directory of `path`, or `.` for a bare file name.
pub(crate) fn folder_of(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        Some(_) | None => Path::new("."),
    }
}

pub(crate) fn temporary_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".part");
    PathBuf::from(name)
}
