//! Wraps the sled database with the extra syncs and cleanup that make it durable.

use std::fs::{File, TryLockError};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use sled::Batch;

use crate::disk::{Disk, DiskLock, SystemDisk, folder_of};
use crate::engine::Record;
use crate::error::{Damage, StorageError};
use crate::sled_engine::anchor;
use crate::sled_engine::checkpoint::{Checkpoint, SyncFile};
use crate::sled_engine::records::Records;
use crate::sled_engine::value::{LOG_PREFIX, piece_key};
use crate::sync_times::SyncTimer;

/// sled's cache capacity. sled is known to use several times as much memory.
const CACHE_BYTES: u64 = 8 << 20;

/// An open database, locked to this process.
pub(super) struct SledStore {
    db: sled::Db,
    folder: PathBuf,
    checkpoint: Checkpoint,
    syncs: Arc<SyncTimer>,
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
    pub(super) fn open(
        folder: &Path,
        syncs: Arc<SyncTimer>,
        replace: impl FnOnce(SyncFile) -> SyncFile,
    ) -> Result<Self, StorageError> {
        SystemDisk.create_folders(folder)?;
        let lock = SystemDisk.lock(&folder.join("lock"))?;
        anchor::advance(folder)?;
        remove_stale_files(folder)?;
        let config = sled::Config::new().path(folder).cache_capacity(CACHE_BYTES).flush_every_ms(None);
        // sled panics on some damaged files. With `panic = "abort"`, the process exits here, before any data is used.
        let db = catch_unwind(AssertUnwindSafe(move || config.open()))
            .map_err(|_| StorageError::damaged(folder, Damage::Engine))?;
        let db = db.map_err(|error| engine_error(folder, error))?;
        let synced = |name: &str| {
            let path = folder.join(name);
            let file = File::open(&path).and_then(|file| file.sync_all().map(|()| file));
            file.map_err(|error| StorageError::io(&path, "syncing", error))
        };
        synced("conf")?;
        SystemDisk.sync_folder(folder)?;
        let position = flush(&db, folder)?; // a new database has its first segment only in memory
        let file = synced("db")?;
        let checkpoint = Checkpoint::create(folder, position, replace(Box::new(move || file.sync_data())))?;
        SystemDisk.sync_folder(folder_of(folder))?;
        Ok(Self {
            db,
            folder: folder.to_owned(),
            checkpoint,
            syncs,
            _close_guard: CloseGuard::of(folder)?,
            _lock: lock,
        })
    }

    /// Runs `access` and then updates the checkpoint. Every read and write of the database must go through here.
    ///
    /// After writing a segment header, sled may reuse the segments before that header's stable position. It defers this
    /// while a thread is pinned, so the pin keeps them until the checkpoint has passed them. A pin also keeps sled from
    /// freeing memory, so an access must be short.
    pub(super) fn guarded<T>(&self, access: impl FnOnce() -> Result<T, StorageError>) -> Result<T, StorageError> {
        let _pinned = sled::pin();
        let result = access();
        // A group commit's bytes are counted once, by its last sync.
        let updated = self.syncs.time_if_synced(0, || {
            let position = flush(&self.db, &self.folder)?;
            if self.checkpoint.is_behind(position) { self.checkpoint.sync(position).map(|()| true) } else { Ok(false) }
        });
        // A log whose files were deleted stays readable. The next commit's sync reports the loss.
        let updated = updated.or_else(|error| if error.is_not_found() { Ok(()) } else { Err(error) });
        result.and_then(|value| updated.map(|()| value))
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// The log position up to which sled has written its file, exclusive.
    pub(super) fn written_to(&self) -> i64 {
        self.db.context.pagecache.log.stable_offset() + 1
    }

    /// Applies a batch. Call it inside [`SledStore::guarded`].
    pub(super) fn apply(&self, batch: Batch) -> Result<(), StorageError> {
        self.db.apply_batch(batch).map_err(|error| engine_error(&self.folder, error))
    }

    /// Makes all applied batches durable. `bytes` is their size, for the statistics.
    pub(super) fn sync(&self, bytes: u64) -> Result<(), StorageError> {
        self.syncs.time(bytes, || self.checkpoint.sync(flush(&self.db, &self.folder)?))
    }

    pub(super) fn value(&self, key: &[u8]) -> Result<Option<sled::IVec>, StorageError> {
        self.guarded(|| self.db.get(key).map_err(|error| engine_error(&self.folder, error)))
    }

    pub(super) fn values(&self, prefix: &[u8]) -> Result<Vec<(sled::IVec, sled::IVec)>, StorageError> {
        self.guarded(|| {
            self.db.scan_prefix(prefix).collect::<Result<_, _>>().map_err(|error| engine_error(&self.folder, error))
        })
    }

    /// All stored records from `start` on.
    pub(super) fn records_from(&self, start: u64) -> impl Iterator<Item = Result<Record, StorageError>> {
        let after: &[u8] = &[LOG_PREFIX[0] + 1];
        self.records_of(self.db.range(&piece_key(start, 0)[..]..after))
    }

    /// Deletes up to `keys` keys of the records before index `start`, and returns how many keys it deleted.
    pub(super) fn sweep(&self, start: u64, keys: usize) -> Result<usize, StorageError> {
        self.guarded(|| {
            let before = self.db.range(LOG_PREFIX..&piece_key(start, 0)[..]).keys().take(keys);
            let mut batch = Batch::default();
            let mut count = 0;
            for key in before {
                batch.remove(key.map_err(|error| engine_error(&self.folder, error))?);
                count += 1;
            }
            if count > 0 {
                self.apply(batch)?;
            }
            Ok(count)
        })
    }

    /// The stored records with indices in `from..to`.
    pub(super) fn records(&self, from: u64, to: u64) -> impl Iterator<Item = Result<Record, StorageError>> {
        self.records_of(self.db.range(piece_key(from, 0)..piece_key(to, 0)))
    }

    fn records_of(&self, pieces: sled::Iter) -> impl Iterator<Item = Result<Record, StorageError>> {
        let mut records = Records::new(&self.db, pieces, self.folder.clone());
        std::iter::from_fn(move || {
            let record = self.guarded(|| records.next().transpose());
            // Otherwise evicted pages are freed only every 128 records, however large those are.
            sled::pin().flush();
            record.transpose()
        })
    }
}

/// Writes sled's buffers to its file, and returns the log position of their last byte. They are not yet durable: sled
/// writes back dirty pages, but flushes neither the file size nor the device's cache.
fn flush(db: &sled::Db, folder: &Path) -> Result<i64, StorageError> {
    db.flush().map_err(|error| engine_error(folder, error))?;
    Ok(db.context.pagecache.log.stable_offset())
}

/// Durably removes files that could keep sled from opening the database.
///
/// - Its snapshots, which [`anchor`] makes unnecessary. If a process dies during its first batch, sled finds the end of
///   its log before the snapshot's position, reports corruption, and never opens again.
/// - The checkpoint, whose segment sled may erase on opening.
/// - Its settings, while the data file is empty. They are written in two parts and not synced, so a power loss during
///   the first start can leave half of them, which sled refuses. No data was written then; if some was, the
///   `acknowledged` file detects the loss.
pub(super) fn remove_stale_files(folder: &Path) -> Result<(), StorageError> {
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
    SystemDisk.sync_folder(folder)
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
