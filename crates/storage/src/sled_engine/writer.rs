//! Writes group commits to sled, and deletes purged records in between.

use std::sync::{Arc, PoisonError, RwLockWriteGuard};

use crate::StorageError;
use crate::change::Change;
use crate::engine::Bounds;
use crate::queued_engine::GroupWriter;
use crate::sled_engine::Shared;
use crate::sled_engine::batches::{BATCH_KEYS, Batches};

/// How many purged keys may be deleted between two group commits. After a large commit, the limit rises to twice the
/// number of keys that the commit inserted.
///
/// The next commit waits for the deletions, about ten microseconds each, and for their flush.
const SWEEP_KEYS: usize = 128;

pub(super) struct Writer {
    shared: Arc<Shared>,
    write_number: u64,
    /// The index after the last record.
    next: u64,
    /// The log's start index.
    start: u64,
    /// Whether purged records before `start` may still be stored.
    unswept: bool,
    /// How many purged keys the next `remove_purged` call may delete.
    sweep_keys: usize,
}

impl Writer {
    pub(super) fn new(shared: Arc<Shared>, write_number: u64, bounds: Bounds) -> Self {
        // An earlier process may have exited before it deleted all purged records.
        let (next, start) = (bounds.next(), bounds.first);
        Self { shared, write_number, next, start, unswept: true, sweep_keys: SWEEP_KEYS }
    }

    fn removal(&self) -> RwLockWriteGuard<'_, ()> {
        self.shared.removal.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl GroupWriter for Writer {
    fn write(&mut self, changes: &[Change]) -> Result<u64, StorageError> {
        let number = self.write_number + 1;
        let batches = Batches::of(changes, number, self.next);
        let Batches { puts, next, bytes, removes, .. } = batches;
        let (store, mut batches) = (&self.shared.store, batches.into_batches().into_iter().peekable());
        while let Some(batch) = batches.next() {
            store.guarded(|| {
                let removal = removes.then(|| self.removal());
                store.apply(batch)?;
                drop(removal);
                if batches.peek().is_none() { store.sync(bytes) } else { Ok(()) }
            })?;
        }
        (self.write_number, self.next) = (number, next);
        for change in changes {
            if let Change::Purge(start) = change {
                self.start = *start;
                self.unswept = true;
            }
        }
        self.sweep_keys = SWEEP_KEYS.max(2 * puts);
        Ok(number)
    }

    /// Deletes some purged records and flushes. It syncs only if the checkpoint must move: records that reappear after
    /// a crash are deleted again.
    fn remove_purged(&mut self) -> Result<bool, StorageError> {
        let mut keys = std::mem::replace(&mut self.sweep_keys, SWEEP_KEYS);
        while self.unswept && keys > 0 {
            let now = keys.min(BATCH_KEYS);
            let removal = self.removal();
            let found = self.shared.store.sweep(self.start, now)?;
            drop(removal);
            self.unswept = found == now;
            keys -= now;
        }
        Ok(self.unswept)
    }
}
