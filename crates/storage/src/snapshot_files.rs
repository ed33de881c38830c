//! Stores snapshots as files in one directory. Each is written atomically and verified when read; old ones are deleted.

mod format;
#[cfg(test)]
mod fuzz;
mod reader;
mod writer;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::StorageError;
use crate::disk::{Disk, DiskSpace};

pub use reader::SnapshotReader;
pub use writer::SnapshotWriter;

/// How many snapshots are kept: the newest, and the previous snapshot for readers that may still use it.
const KEPT_SNAPSHOTS: usize = 2;

/// A handle to a snapshot directory. Cheap to clone.
#[derive(Clone)]
pub struct SnapshotFiles {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
}

/// A finished snapshot file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotFile {
    /// The log index at which the snapshot was taken.
    pub index: u64,
    /// The path of the file.
    pub path: PathBuf,
}

impl SnapshotFiles {
    /// Opens or creates the directory. Deletes the files of interrupted writes, and all but the newest two snapshots.
    pub fn open(disk: Arc<dyn Disk>, folder: &Path) -> Result<Self, StorageError> {
        disk.create_folders(folder)?;
        let files = Self { disk, folder: folder.to_owned() };
        for name in files.disk.list(folder)? {
            if name.strip_prefix("snapshot-").is_some_and(|rest| rest.strip_suffix(".part").is_some()) {
                files.disk.remove(&folder.join(name))?;
            }
        }
        // A killed process may have renamed a snapshot without syncing the directory.
        files.disk.sync_folder(folder)?;
        files.prune()?;
        Ok(files)
    }

    /// Starts writing a snapshot. `meta` is the caller's metadata, at most [`SnapshotWriter::MAX_META_BYTES`]. The
    /// snapshot becomes visible in [`SnapshotWriter::finish`].
    pub fn begin(&self, index: u64, meta: &[u8]) -> Result<SnapshotWriter, StorageError> {
        SnapshotWriter::begin(self.clone(), index, meta)
    }

    /// Durably writes a whole snapshot, then deletes all but the newest two.
    pub fn save(
        &self,
        index: u64,
        meta: &[u8],
        pieces: impl IntoIterator<Item = impl AsRef<[u8]>>,
    ) -> Result<SnapshotFile, StorageError> {
        let mut writer = self.begin(index, meta)?;
        for piece in pieces {
            writer.write(piece.as_ref())?;
        }
        writer.finish()
    }

    /// The snapshot with the highest index, if any. It is verified only when read. A damaged snapshot has no fallback,
    /// because the log entries after an older snapshot may be purged.
    pub fn latest(&self) -> Result<Option<SnapshotFile>, StorageError> {
        Ok(self.all()?.pop())
    }

    /// Opens a snapshot and verifies its header.
    pub fn load(&self, snapshot: &SnapshotFile) -> Result<SnapshotReader, StorageError> {
        SnapshotReader::open(self.disk.as_ref(), snapshot)
    }

    /// Like [`SnapshotFiles::load`], but reads from the device rather than the system's cache.
    #[doc(hidden)]
    pub fn load_uncached(&self, snapshot: &SnapshotFile) -> Result<SnapshotReader, StorageError> {
        self.disk.evict(&snapshot.path);
        self.load(snapshot)
    }

    /// Creates the directory again if it was deleted.
    #[doc(hidden)]
    pub fn create_folder(&self) -> Result<(), StorageError> {
        self.disk.create_folders(&self.folder)
    }

    /// Removes all snapshots but the latest, to free space. A reader that has a removed snapshot open can finish
    /// reading it.
    pub fn remove_older(&self) -> Result<(), StorageError> {
        self.keep_newest(1)
    }

    /// The space on the disk that holds the snapshots, if known.
    pub fn space(&self) -> Option<DiskSpace> {
        self.disk.space(&self.folder)
    }

    /// All snapshots, the oldest first.
    fn all(&self) -> Result<Vec<SnapshotFile>, StorageError> {
        let names = self.disk.list(&self.folder)?;
        let found = names.iter().filter_map(|name| {
            let number = name.strip_prefix("snapshot-")?.strip_suffix(".snap")?;
            Some(SnapshotFile { index: number.parse().ok()?, path: self.folder.join(name) })
        });
        let mut found: Vec<_> = found.collect();
        found.sort_by_key(|snapshot| snapshot.index);
        Ok(found)
    }

    fn path_of(&self, index: u64) -> PathBuf {
        self.folder.join(format!("snapshot-{index:020}.snap"))
    }

    fn prune(&self) -> Result<(), StorageError> {
        self.keep_newest(KEPT_SNAPSHOTS)
    }

    fn keep_newest(&self, number: usize) -> Result<(), StorageError> {
        let all = self.all()?;
        for old in &all[..all.len().saturating_sub(number)] {
            match self.disk.remove(&old.path) {
                // Another writer that finished at the same time may have removed the file already.
                Err(error) if !error.is_not_found() => return Err(error),
                Err(_) | Ok(()) => {}
            }
        }
        Ok(())
    }
}

impl std::fmt::Debug for SnapshotFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotFiles").field("folder", &self.folder).finish_non_exhaustive()
    }
}
