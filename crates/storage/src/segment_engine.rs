//! The log engine on segmented append-only files.
//!
//! A write appends one or more groups of records to the last segment, calls `fdatasync` once, and runs the callbacks.
//! Each group is recovered atomically. Written data is never modified: truncations and purges are records, each process
//! starts a new segment, and a segment is deleted once all its records are purged. The first group of a segment repeats
//! the log's bounds, the vote and the facts, so the newest segments form a valid log without the older ones.
//!
//! # Torn writes and damage
//!
//! A write starts only after the previous one is durable, so only the last one can be torn. Recovery ignores unreadable
//! data only at the end of the last segment, and only if neither a later group header nor the `acknowledged` file shows
//! that it was once durable. Anything else is reported as damage.

mod format;
#[cfg(test)]
mod fuzz;
mod group;
mod locations;
mod metadata;
mod operation;
mod recovery;
mod scan;
mod scrub;
mod writer;

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests;

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use crate::StorageError;
use crate::acknowledged::Acknowledged;
use crate::disk::{Disk, DiskLock};
use crate::engine::Record;
use crate::engine_name::EngineName;
use crate::queued_engine::{Opened, Queue, QueuedEngine, Store};
use crate::segment_engine::locations::Locations;
use crate::segment_engine::scrub::Scrub;
use crate::segment_engine::writer::{SEGMENT_BYTES, Writer};
use crate::sync_times::SyncTimer;

const MIN_SEGMENTS_PER_DISK: u64 = 64;

/// The engine on segmented append-only files.
#[derive(Debug, Clone, Copy)]
pub struct SegmentEngine;

impl SegmentEngine {
    /// Opens or creates the log in `folder`, and reads and verifies all of it.
    ///
    /// Fails with [`StorageError::Locked`] if it is in use, [`StorageError::OtherEngine`] if another engine wrote it,
    /// and [`StorageError::Damaged`] if it is corrupt.
    pub fn open(disk: Arc<dyn Disk>, folder: &Path) -> Result<QueuedEngine, StorageError> {
        disk.create_folders(folder)?;
        // A purge frees only whole segments, so a small disk needs small segments.
        let share = disk.space(folder).map_or(u64::MAX, |space| space.total_bytes / MIN_SEGMENTS_PER_DISK);
        Self::open_with(disk, folder, SEGMENT_BYTES.min(share), QueuedEngine::with_thread)
    }

    /// Like [`SegmentEngine::open`], but without a writer thread, for simulations and tests that decide when to write.
    ///
    /// Once a segment has reached `segment_bytes`, the next write starts a new segment.
    pub fn open_by_hand(disk: Arc<dyn Disk>, folder: &Path, segment_bytes: u64) -> Result<QueuedEngine, StorageError> {
        Self::open_with(disk, folder, segment_bytes, |opened| Ok(QueuedEngine::without_thread(opened)))
    }

    fn open_with(
        disk: Arc<dyn Disk>,
        folder: &Path,
        segment_bytes: u64,
        start: impl FnOnce(Opened<'_>) -> Result<QueuedEngine, StorageError>,
    ) -> Result<QueuedEngine, StorageError> {
        disk.create_folders(folder)?;
        let lock = disk.lock(&folder.join("lock"))?;
        EngineName::Segments.check(disk.as_ref(), folder)?;
        let found = recovery::recover(disk.as_ref(), folder)?;
        let acknowledged = Acknowledged::open(disk.as_ref(), folder, found.end)?;
        let (locations, syncs) = (Arc::new(Mutex::new(found.locations)), Arc::new(SyncTimer::default()));
        let scrub = Scrub::new(Arc::clone(&disk), Arc::clone(&locations));
        let writer = Box::new(Writer {
            disk,
            folder: folder.to_owned(),
            segment_bytes,
            locations: Arc::clone(&locations),
            syncs: Arc::clone(&syncs),
            metadata: found.metadata,
            end: found.end,
            chain: found.chain,
            current: None,
        });
        let store = Arc::new(Segments { locations, scrub, _lock: lock });
        start(Opened { folder, view: found.view, store, writer, acknowledged, syncs })
    }
}

/// Reads records from the segments, and holds the directory lock.
struct Segments {
    locations: Arc<Mutex<Locations>>,
    scrub: Scrub,
    _lock: Box<dyn DiskLock>,
}

impl Store for Segments {
    fn read(&self, queue: &Queue, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError> {
        let state = queue.readable()?;
        let extent = state.view.extent(from, to, max_bytes);
        let recent = state.view.cached(extent.memory_from, extent.to);
        // Records that are not cached are read from disk. Their locations stay valid after the lock is released,
        // because written data never changes.
        let locations = self.locations.lock().unwrap_or_else(PoisonError::into_inner);
        let stored: Vec<_> = locations
            .located(extent.from, extent.memory_from)
            .into_iter()
            .map(|located| (state.view.length_of(located.index), located))
            .collect();
        drop(locations);
        drop(state);
        let stored = stored.into_iter().map(|(length, located)| located.read(length));
        stored.chain(recent.into_iter().map(Ok)).collect()
    }

    fn check_files(&self) -> Result<(), StorageError> {
        self.scrub.check_files()
    }

    fn scrub(&self, cursor: u64) -> Result<Option<u64>, StorageError> {
        self.scrub.step(cursor)
    }
}
