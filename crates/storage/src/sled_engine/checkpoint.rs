//! Syncs sled's file, and records the segment up to which it is durable. Recovery starts from that segment.
//!
//! sled's own record of this, in its segment headers, counts data that was written but not synced. Syncing every batch
//! would not correct it, because reads also write: they split and merge pages.
//!
//! The checkpoint is the name of an empty file. The name starts like that of a sled snapshot, so a release that does
//! not maintain the checkpoint deletes it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};

use crate::disk::{Disk, SystemDisk};
use crate::error::StorageError;
use crate::sled_engine::data_file::segment_start;

/// sled ignores snapshot files whose names end in `.in___motion`.
const SUFFIX: &str = ".synced.in___motion";

/// A function that syncs sled's data file.
pub(crate) type SyncFile = Box<dyn FnMut() -> io::Result<()> + Send>;

pub(super) struct Checkpoint {
    folder: PathBuf,
    /// `None` after a failure, because a second sync can succeed although data was lost.
    sync: Mutex<Option<SyncFile>>,
    /// Changes only while `sync` is locked. Readers check it without waiting for the disk.
    segment_lsn: AtomicI64,
}

impl Checkpoint {
    /// Creates the checkpoint of a log that is durable up to `position`.
    pub(super) fn create(folder: &Path, position: i64, sync: SyncFile) -> Result<Self, StorageError> {
        let segment_lsn = segment_start(position);
        SystemDisk.create(&path(folder, segment_lsn))?;
        SystemDisk.sync_folder(folder)?;
        Ok(Self { folder: folder.to_owned(), sync: Mutex::new(Some(sync)), segment_lsn: segment_lsn.into() })
    }

    /// The segment position in a checkpoint's file name. `None` for other names.
    pub(super) fn parse(name: &str) -> Option<i64> {
        i64::from_str_radix(name.strip_prefix("snap.")?.strip_suffix(SUFFIX)?, 16).ok()
    }

    /// Whether `position` is in a later segment.
    pub(super) fn is_behind(&self, position: i64) -> bool {
        self.segment_lsn.load(Ordering::Acquire) < segment_start(position)
    }

    /// Syncs the file, which sled has written up to `position`, and durably moves the checkpoint there.
    pub(super) fn sync(&self, position: i64) -> Result<(), StorageError> {
        let failed = |error| StorageError::io(&self.folder.join("db"), "syncing", error);
        let mut locked = self.sync.lock().unwrap_or_else(PoisonError::into_inner);
        let mut sync = locked.take().ok_or_else(|| failed(io::Error::other("an earlier sync failed")))?;
        sync().map_err(failed)?;
        let moved = if self.is_behind(position) { self.move_to(segment_start(position)) } else { Ok(()) };
        // Deleted files must look the same to every later call, because a write then stalls instead of failing.
        if moved.as_ref().err().is_none_or(StorageError::is_not_found) {
            *locked = Some(sync);
        }
        moved
    }

    fn move_to(&self, segment_lsn: i64) -> Result<(), StorageError> {
        let old = self.segment_lsn.load(Ordering::Acquire);
        SystemDisk.rename(&path(&self.folder, old), &path(&self.folder, segment_lsn))?;
        SystemDisk.sync_folder(&self.folder)?;
        self.segment_lsn.store(segment_lsn, Ordering::Release);
        Ok(())
    }
}

fn path(folder: &Path, segment_lsn: i64) -> PathBuf {
    folder.join(format!("snap.{segment_lsn:016X}{SUFFIX}"))
}
