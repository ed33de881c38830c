//! Wraps the log engine so that any failed write stops the replica, and pending writes are tracked for stall detection.
//!
//! openraft stops on a failed append or vote, but no caller waits for metadata writes and purges. Their failure stops
//! the engine too, and a replica that did not notice would neither work nor exit.

use std::sync::Arc;

use antfarm_planted::{Bug, planted};
use antfarm_storage::{Bounds, Clock, Fact, LogEngine, OnDurable, QueueLength, Record, StorageError, SyncTimes};
use tokio::sync::watch;

use crate::blocking::may_block;
use crate::disk_watch::DiskWatch;
use crate::error::Failure;

/// A log engine that publishes its first fatal error and reports each write to the `DiskWatch`.
pub(crate) struct WatchedEngine {
    engine: Arc<dyn LogEngine>,
    failure: watch::Sender<Option<Failure>>,
    disk: DiskWatch,
}

impl WatchedEngine {
    pub(crate) fn new(engine: Arc<dyn LogEngine>, failure: watch::Sender<Option<Failure>>, disk: DiskWatch) -> Self {
        Self { engine, failure, disk }
    }

    /// Queues a change, which blocks while the engine's queue is full.
    fn write(&self, on_durable: OnDurable, change: impl FnOnce(OnDurable)) {
        let (queue, on_durable) = (self.engine.queue(), self.watch(on_durable));
        if queue.length < queue.limit { change(on_durable) } else { may_block(|| change(on_durable)) }
    }

    fn watch(&self, on_durable: OnDurable) -> OnDurable {
        let (failure, disk) = (self.failure.clone(), self.disk.clone());
        disk.queued();
        Box::new(move |result| {
            disk.done();
            if let Some(error) = result.as_ref().err().filter(|error| is_fatal(error)) {
                failure.send_if_modified(|known| {
                    let first = known.is_none();
                    known.get_or_insert_with(|| Failure::Storage(error.to_string()));
                    first
                });
            }
            on_durable(result);
        })
    }
}

/// Whether the error stopped the engine. A rejected write leaves the engine unchanged and usable.
fn is_fatal(error: &StorageError) -> bool {
    match error {
        StorageError::OutOfOrder { .. } | StorageError::TooLarge { .. } => false,
        StorageError::Io { .. } if planted(Bug::FailedSyncIgnored) || planted(Bug::OfficeWithoutDisk) => false,
        StorageError::Io { .. }
        | StorageError::Damaged { .. }
        | StorageError::OtherEngine { .. }
        | StorageError::Locked { .. }
        | StorageError::Failed { .. } => true,
    }
}

impl LogEngine for WatchedEngine {
    fn append(&self, records: Vec<Record>, on_durable: OnDurable) {
        self.write(on_durable, |on_durable| self.engine.append(records, on_durable));
    }

    fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError> {
        let read = || self.engine.read(from, to, max_bytes);
        if self.engine.is_cached(from) { read() } else { may_block(read) }
    }

    fn bounds(&self) -> Bounds {
        self.engine.bounds()
    }

    fn truncate_after(&self, index: Option<u64>, on_durable: OnDurable) {
        self.write(on_durable, |on_durable| self.engine.truncate_after(index, on_durable));
    }

    fn purge_to(&self, index: u64, on_durable: OnDurable) {
        self.write(on_durable, |on_durable| self.engine.purge_to(index, on_durable));
    }

    fn save_vote(&self, vote: Vec<u8>, on_durable: OnDurable) {
        self.write(on_durable, |on_durable| self.engine.save_vote(vote, on_durable));
    }

    fn vote(&self) -> Option<Vec<u8>> {
        self.engine.vote()
    }

    fn save_fact(&self, fact: Fact, value: Vec<u8>, on_durable: OnDurable) {
        self.write(on_durable, |on_durable| self.engine.save_fact(fact, value, on_durable));
    }

    fn fact(&self, fact: Fact) -> Option<Vec<u8>> {
        self.engine.fact(fact)
    }

    fn log_bytes(&self) -> u64 {
        self.engine.log_bytes()
    }

    fn queue(&self) -> QueueLength {
        self.engine.queue()
    }

    fn limit_memory(&self, bytes: usize) {
        self.engine.limit_memory(bytes);
    }

    fn stall_on_lost_files(&self) {
        self.engine.stall_on_lost_files();
    }

    fn check_files(&self) -> Result<(), StorageError> {
        self.engine.check_files()
    }

    fn scrub(&self, cursor: u64) -> Result<Option<u64>, StorageError> {
        self.engine.scrub(cursor)
    }

    fn time_syncs(&self, clock: Clock) {
        self.engine.time_syncs(clock);
    }

    fn sync_times(&self) -> SyncTimes {
        self.engine.sync_times()
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::{Env, SystemEnvironment};
    use antfarm_storage::MemoryEngine;

    use super::*;

    #[tokio::test]
    async fn a_storage_failure_in_a_background_write_is_reported_but_an_out_of_order_append_is_not() {
        let (engine, failure) = (Arc::new(MemoryEngine::held()), watch::Sender::new(None));
        let disk = DiskWatch::new(Env::new(SystemEnvironment::current()));
        let watched = WatchedEngine::new(engine.clone(), failure.clone(), disk);
        watched.append(vec![Record { index: 7, payload: bytes::Bytes::new() }], Box::new(|_| {}));
        watched.append(vec![Record { index: 9, payload: bytes::Bytes::new() }], Box::new(|_| {}));
        assert_eq!(*failure.borrow(), None, "a record out of order changes nothing");
        watched.save_fact(Fact::Committed, vec![1], Box::new(|_| {}));
        engine.fail(&StorageError::Io {
            path: "/log".into(),
            operation: "syncing",
            source: Arc::new(std::io::Error::other("no more disk")),
        });
        let published = failure.borrow().clone();
        assert!(matches!(&published, Some(Failure::Storage(why)) if why.contains("no more disk")), "{published:?}");
    }
}
