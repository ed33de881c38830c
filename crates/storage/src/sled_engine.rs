//! The log engine on sled 0.34. It syncs sled's file itself, because sled's flush is not durable.

mod anchor;
mod batches;
mod checkpoint;
mod data_file;
mod records;
mod recovery;
mod scrub;
mod store;
mod value;
mod writer;

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};

use crate::StorageError;
use crate::acknowledged::Acknowledged;
use crate::disk::SystemDisk;
use crate::engine::Record;
use crate::engine_name::EngineName;
use crate::error::{Damage, Item};
use crate::queued_engine::{Opened, Queue, QueuedEngine, Store};
use crate::sled_engine::checkpoint::SyncFile;
use crate::sled_engine::scrub::Scrub;
use crate::sled_engine::store::SledStore;
use crate::sled_engine::writer::Writer;
use crate::sync_times::SyncTimer;

/// The log engine that stores its data in sled.
///
/// Each group commit takes one or more sled batches and one `fdatasync` of sled's file. Entering a new sled segment
/// also syncs the file and its directory.
#[derive(Debug, Clone, Copy)]
pub struct SledEngine;

struct Shared {
    /// Write-locked while stored records are removed or replaced, and read-locked while they are read.
    removal: RwLock<()>,
    scrub: Scrub,
    store: SledStore,
}

impl SledEngine {
    /// Opens or creates the log in `folder`, and reads and verifies all of it.
    ///
    /// Fails with [`StorageError::Locked`] if it is in use, [`StorageError::OtherEngine`] if another engine wrote it,
    /// and [`StorageError::Damaged`] if it is corrupt.
    pub fn open(folder: &Path) -> Result<QueuedEngine, StorageError> {
        Self::open_with(folder, |sync| sync)
    }

    /// Like [`SledEngine::open`], but lets a test wrap or replace the function that syncs sled's file.
    pub(crate) fn open_with(
        folder: &Path,
        replace: impl FnOnce(SyncFile) -> SyncFile,
    ) -> Result<QueuedEngine, StorageError> {
        EngineName::Sled.check(&SystemDisk, folder)?;
        let syncs = Arc::new(SyncTimer::default());
        let store = SledStore::open(folder, Arc::clone(&syncs), replace)?;
        // sled opens some damaged files and panics only when it reads a missing page. Recovery reads every live record,
        // so catch that panic here.
        let recovered = catch_unwind(AssertUnwindSafe(|| recovery::recover(&store)));
        let (view, write_number) = recovered.map_err(|_| StorageError::damaged(folder, Damage::Engine))??;
        let acknowledged = Acknowledged::open(&SystemDisk, folder, write_number)?;
        let shared = Arc::new(Shared { removal: RwLock::new(()), scrub: Scrub::open(&store)?, store });
        let writer = Box::new(Writer::new(Arc::clone(&shared), write_number, view.bounds()));
        QueuedEngine::with_thread(Opened { folder, view, store: shared, writer, acknowledged, syncs })
    }
}

impl Shared {
    fn stored(&self, from: u64, lengths: &[u32]) -> Result<Vec<Record>, StorageError> {
        let to = from + lengths.len() as u64;
        let found = self.store.records(from, to).collect::<Result<Vec<_>, _>>()?;
        for (number, length) in lengths.iter().enumerate() {
            let index = from + number as u64;
            let whole = |record: &Record| record.index == index && record.payload.len() == *length as usize;
            if !found.get(number).is_some_and(whole) {
                let what = Damage::Malformed { item: Item::Record(index) };
                return Err(StorageError::damaged(self.store.folder(), what));
            }
        }
        Ok(found)
    }
}

impl Store for Shared {
    fn read(&self, queue: &Queue, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError> {
        let state = queue.readable()?;
        if from >= state.view.first_cached() {
            // A cached read must not wait for a removal, which waits for the disk.
            return Ok(state.view.cached(from, state.view.extent(from, to, max_bytes).to));
        }
        drop(state);
        let _no_removal = self.removal.read().unwrap_or_else(PoisonError::into_inner);
        let state = queue.readable()?;
        let extent = state.view.extent(from, to, max_bytes);
        let recent = state.view.cached(extent.memory_from, extent.to);
        let lengths: Vec<_> = (extent.from..extent.memory_from).map(|index| state.view.length_of(index)).collect();
        drop(state);
        if lengths.is_empty() {
            return Ok(recent);
        }
        let mut records = self.stored(extent.from, &lengths)?;
        records.extend(recent);
        Ok(records)
    }

    fn check_files(&self) -> Result<(), StorageError> {
        self.scrub.check_files(&self.store)
    }

    fn scrub(&self, cursor: u64) -> Result<Option<u64>, StorageError> {
        self.scrub.step(&self.store, cursor)
    }
}
