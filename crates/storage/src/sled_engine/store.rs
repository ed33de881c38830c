//! Wraps the sled database with the extra syncs and cleanup that make it durable.

use std::fs::{File, TryLockError};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use sled::Batch;

use crate::disk::{Disk, DiskLock, SystemDisk, folder_of};
use crate::error::{Damage, StorageError};
use crate::sled_engine::anchor;
use crate::sled_engine::records::Records;
use crate::sled_engine::value::{LOG_PREFIX, piece_key};

/// sled's cache capacity. sled is known to use several times as much memory.
const CACHE_BYTES: u64 = 8 << 20;

/// A function that syncs sled's data file.
pub(crate) type SyncFile = Box<dyn FnMut() -> io::Result<()> + Send>;

/// An open database, locked to this process.
pub(super) struct SledStore {
    db: sled::Db,
    folder: PathBuf,
    // Drop order matters: the database closes first, this guard waits until sled releases its file, and then the lock
    // is released.
    _close_guard: CloseGuard,
    _lock: Box<dyn DiskLock>,
}

/// A guard whose drop waits until sled has released its file. sled's background threads can outlive the database
/// briefly, and until they finish the directory cannot be opened again.
pub(super) struct CloseGuard {
    file: File,
}

impl CloseGuard {
    const ATTEMPTS: u32 = 1000;
    const PAUSE: Duration = Duration::from_millis(5);

    pub(super) fn of(folder: &Path) -> Result<Self, StorageError> {
        let path = folder.join("db");
        let file = File::open(&path).map_err(|error| StorageError::io(&path, "opening", error))?;
        Ok(Self { file })
    }
}

impl Drop for CloseGuard {
    fn drop(&mut self) {
        for _ in 0..Self::ATTEMPTS {
            // sled holds a lock on its data file until it has finished with the file.
            match self.file.try_lock() {
                Err(TryLockError::WouldBlock) => std::thread::sleep(Self::PAUSE),
                Ok(()) | Err(TryLockError::Error(_)) => break,
            }
        }
        let _ = self.file.unlock(); // a forked child may share the descriptor, so closing it is not enough
    }
}

impl SledStore {
    /// Opens or creates the database in `folder`, and syncs its files and directory.
    ///
    /// sled never syncs its directory. A killed process may also have left unsynced writes that are still readable;
    /// they must be made durable before they are used.
    pub(super) fn open(folder: &Path) -> Result<Self, StorageError> {
        SystemDisk.create_folders(folder)?;
        let lock = SystemDisk.lock(&folder.join("lock"))?;
        anchor::advance(folder)?;
        remove_stale_files(folder)?;
        let config = sled::Config::new().path(folder).cache_capacity(CACHE_BYTES).flush_every_ms(None);
        // sled panics on some damaged files. With `panic = "abort"`, the process exits here, before any data is used.
        let db = catch_unwind(AssertUnwindSafe(move || config.open()))
            .map_err(|_| StorageError::damaged(folder, Damage::Engine))?;
        let db = db.map_err(|error| engine_error(folder, error))?;
        for name in ["db", "conf"] {
            let path = folder.join(name);
            let synced = File::open(&path).and_then(|file| file.sync_all());
            synced.map_err(|error| StorageError::io(&path, "syncing", error))?;
        }
        SystemDisk.sync_folder(folder)?;
        anchor::advance(folder)?; // needed after a rollback: Antfarm 0.1.0 deletes sled's snapshots without this step
        SystemDisk.sync_folder(folder_of(folder))?;
        Ok(Self { db, folder: folder.to_owned(), _close_guard: CloseGuard::of(folder)?, _lock: lock })
    }

    /// Returns a function that syncs sled's data file through a separate handle. sled's `flush` only writes back dirty
    /// pages: it flushes neither the file size nor the device's cache.
    pub(super) fn sync_file(&self) -> Result<SyncFile, StorageError> {
        let path = self.folder.join("db");
        let file = File::options().write(true).open(&path);
        let file = file.map_err(|error| StorageError::io(&path, "opening", error))?;
        Ok(Box::new(move || file.sync_data()))
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn apply(&self, batch: Batch) -> Result<(), StorageError> {
        self.db.apply_batch(batch).map_err(|error| engine_error(&self.folder, error))
    }

    /// Passes all applied batches to the operating system, without making them durable.
    pub(super) fn flush(&self) -> Result<(), StorageError> {
        self.db.flush().map(|_| ()).map_err(|error| engine_error(&self.folder, error))
    }

    pub(super) fn value(&self, key: &[u8]) -> Result<Option<sled::IVec>, StorageError> {
        self.db.get(key).map_err(|error| engine_error(&self.folder, error))
    }

    pub(super) fn values(&self, prefix: &[u8]) -> impl Iterator<Item = Result<(sled::IVec, sled::IVec), StorageError>> {
        self.db.scan_prefix(prefix).map(|entry| entry.map_err(|error| engine_error(&self.folder, error)))
    }

    /// All stored records from `start` on.
    pub(super) fn records_from(&self, start: u64) -> Records {
        let after: &[u8] = &[LOG_PREFIX[0] + 1];
        Records::new(self.db.range(&piece_key(start, 0)[..]..after), self.folder.clone())
    }

    /// Deletes up to `keys` keys of the records before index `start`, and returns how many keys it deleted.
    pub(super) fn sweep(&self, start: u64, keys: usize) -> Result<usize, StorageError> {
        let before = self.db.range(LOG_PREFIX..&piece_key(start, 0)[..]).keys().take(keys);
        let mut batch = Batch::default();
        let mut count = 0;
        for key in before {
            batch.remove(key.map_err(|error| engine_error(&self.folder, error))?);
            count += 1;
        }
        self.apply(batch)?;
        Ok(count)
    }

    /// The stored records with indices in `from..to`.
    pub(super) fn records(&self, from: u64, to: u64) -> Records {
        Records::new(self.db.range(piece_key(from, 0)..piece_key(to, 0)), self.folder.clone())
    }
}

/// Removes files that could keep sled from opening the database.
///
/// - Its snapshots, which [`anchor`] makes unnecessary. If a process dies during its first batch, sled finds the end of
///   its log before the snapshot's position, reports corruption, and never opens again.
/// - Its settings, while the data file is empty. They are written in two parts and not synced, so a power loss during
///   the first start can leave half of them, which sled refuses. No data was written then; if some was, the
///   `acknowledged` file detects the loss.
fn remove_stale_files(folder: &Path) -> Result<(), StorageError> {
    let path = folder.join("db");
    let bytes = match std::fs::metadata(&path) {
        Ok(metadata) => metadata.len(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
        Err(error) => return Err(StorageError::io(&path, "looking for", error)),
    };
    for name in SystemDisk.list(folder)? {
        if name.starts_with("snap.") || (bytes == 0 && name == "conf") {
            SystemDisk.remove(&folder.join(name))?;
        }
    }
    Ok(())
}

/// Converts a sled error to a `StorageError`.
pub(super) fn engine_error(folder: &Path, error: sled::Error) -> StorageError {
    match error {
        sled::Error::Io(error) => StorageError::io(folder, "using sled in", error),
        // sled reports damaged settings as `Unsupported`.
        sled::Error::Corruption { .. } | sled::Error::Unsupported(_) => StorageError::damaged(folder, Damage::Engine),
        error @ (sled::Error::CollectionNotFound(_) | sled::Error::ReportableBug(_)) => {
            StorageError::io(folder, "using sled in", io::Error::other(error))
        }
    }
}
