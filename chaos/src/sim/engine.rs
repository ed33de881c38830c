//! The log engine of a simulated queen. Syncs take time and can stall or fail, and a crash can lose unsynced changes.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use antfarm_storage::{Bounds, Fact, LogEngine, MemoryEngine, OnDurable, QueueLength, Record, StorageError, SyncTimes};

use tokio::time::Instant;

use super::disk::Health;
use super::disk_recorder::DiskRecorder;
use super::process::SimulatedProcess;
use crate::random::Random;

/// A sync takes at least this long.
const SYNC_MS: u64 = 1;

/// The interval between checks of a stalled disk.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The path that appears in errors.
const FILE: &str = "/queen/log";

/// How long a simulated disk takes to sync, and whether it acknowledges writes early.
#[derive(Debug, Clone, Copy)]
pub(super) struct SyncBehavior {
    /// The maximum random delay that is added to a sync, in milliseconds.
    pub(super) slow_ms: u64,
    /// Whether the disk acknowledges writes before they are synced. Used only to test that the checkers catch this.
    pub(super) acks_before_sync: bool,
}

/// The log engine of one queen process. Clones share their state.
#[derive(Clone)]
pub(super) struct SimulatedEngine(Arc<Inner>);

struct Inner {
    engine: MemoryEngine,
    disk_recorder: DiskRecorder,
    health: Health,
    process: SimulatedProcess,
    random: Mutex<Random>,
    sync_behavior: SyncBehavior,
    syncing: AtomicBool,
    syncs: Mutex<SyncTimes>,
    /// What a check of the log's files finds.
    finding: OnceLock<StorageError>,
}

impl SimulatedEngine {
    /// Opens the log for a starting process. `engine` holds the contents that were durable when the previous process
    /// ended.
    pub(super) fn new(
        engine: MemoryEngine,
        disk_recorder: DiskRecorder,
        health: Health,
        process: SimulatedProcess,
        sync_behavior: SyncBehavior,
    ) -> Self {
        disk_recorder.record_found(&engine);
        let random = Mutex::new(Random::new(process.random()));
        let (syncing, syncs) = (AtomicBool::new(false), Mutex::default());
        Self(Arc::new(Inner {
            engine,
            disk_recorder,
            health,
            process,
            random,
            sync_behavior,
            syncing,
            syncs,
            finding: OnceLock::new(),
        }))
    }

    /// The contents after a crash in which the oldest `percent` % of the unsynced changes survive.
    pub(super) fn after_crash(&self, percent: u64) -> MemoryEngine {
        let waiting = self.0.engine.waiting();
        let survive = waiting * usize::try_from(percent.min(100)).unwrap_or(100) / 100;
        self.0.engine.release(survive);
        self.0.engine.restart()
    }

    /// The contents after a crash during a write, and whether a write was in progress. Only the first record of a torn
    /// batch survives. A torn single record is lost, because a partial record is invalid.
    pub(super) fn after_torn_write(&self, percent: u64) -> (MemoryEngine, bool) {
        let waiting = self.0.engine.waiting();
        drop(self.after_crash(percent.min(99)));
        self.0.engine.tear(1);
        (self.0.engine.restart(), waiting > 0)
    }

    /// Makes the checks of this process find the log's files deleted, or else damaged.
    pub(super) fn spoil_files(&self, are_deleted: bool) {
        let (path, source) = (FILE.into(), Arc::new(std::io::ErrorKind::NotFound.into()));
        self.0.finding.get_or_init(|| {
            if are_deleted {
                StorageError::Io { path, operation: "looking for", source }
            } else {
                StorageError::Damaged { path, what: antfarm_storage::Damage::Engine }
            }
        });
    }

    /// The number of changes that are not synced yet.
    pub(super) fn unsynced(&self) -> usize {
        self.0.engine.waiting()
    }

    /// Starts a sync if there are unsynced changes and no sync is running.
    fn start_sync(&self) {
        if self.0.engine.waiting() == 0 || self.0.syncing.swap(true, Ordering::Relaxed) {
            return;
        }
        let engine = self.clone();
        self.0.process.spawn(Box::pin(async move { engine.sync().await }));
    }

    async fn sync(&self) {
        loop {
            let covered = self.0.engine.waiting();
            if covered == 0 {
                break;
            }
            let length = self.length();
            tokio::time::sleep(length).await;
            self.wait_for_the_disk().await;
            if let Err(error) = self.0.health.check(Path::new(FILE), "syncing") {
                self.0.disk_recorder.record_failure(&error);
                self.0.engine.fail(&error);
                break;
            }
            self.count_sync(length);
            self.0.engine.release(covered);
        }
        self.0.syncing.store(false, Ordering::Relaxed);
    }

    fn count_sync(&self, length: Duration) {
        let mut syncs = self.0.syncs.lock().unwrap_or_else(PoisonError::into_inner);
        syncs.counts[SyncTimes::BOUNDS.partition_point(|bound| *bound < length)] += 1;
        syncs.total += length;
    }

    /// Waits while the disk is stalled. If the process was paused meanwhile, records the stall again to restart L6's
    /// time limit, because a paused queen cannot detect a stall.
    async fn wait_for_the_disk(&self) {
        let (mut checked_at, mut stalled) = (None, false);
        while self.0.health.is_stalled() {
            let gap = checked_at.is_none_or(|at: Instant| at.elapsed() > 2 * POLL_INTERVAL);
            if gap {
                self.0.disk_recorder.record_stall();
            }
            (checked_at, stalled) = (Some(Instant::now()), true);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        if stalled {
            self.0.disk_recorder.record_resume();
        }
    }

    /// If `SyncBehavior::acks_before_sync` is set, reports the write as durable at once.
    fn acknowledge_early(&self, on_durable: OnDurable) -> OnDurable {
        if !self.0.sync_behavior.acks_before_sync {
            return on_durable;
        }
        on_durable(Ok(()));
        Box::new(|_| {})
    }

    fn length(&self) -> Duration {
        let more = self.0.random.lock().unwrap_or_else(PoisonError::into_inner).below(self.0.sync_behavior.slow_ms + 1);
        Duration::from_millis(SYNC_MS + more + self.0.health.sync_delay_ms())
    }
}

impl LogEngine for SimulatedEngine {
    fn append(&self, records: Vec<Record>, on_durable: OnDurable) {
        let on_durable = self.acknowledge_early(self.0.disk_recorder.record_append(&records, on_durable));
        self.0.engine.append(records, on_durable);
        self.start_sync();
    }

    fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError> {
        self.0.engine.read(from, to, max_bytes)
    }

    fn bounds(&self) -> Bounds {
        self.0.engine.bounds()
    }

    fn truncate_after(&self, index: Option<u64>, on_durable: OnDurable) {
        let on_durable = self.acknowledge_early(self.0.disk_recorder.record_truncation(index, on_durable));
        self.0.engine.truncate_after(index, on_durable);
        self.start_sync();
    }

    fn purge_to(&self, index: u64, on_durable: OnDurable) {
        let on_durable = self.0.disk_recorder.record_purge(index, on_durable);
        self.0.engine.purge_to(index, on_durable);
        self.start_sync();
    }

    fn save_vote(&self, vote: Vec<u8>, on_durable: OnDurable) {
        let on_durable = self.acknowledge_early(self.0.disk_recorder.record_vote(&vote, on_durable));
        self.0.engine.save_vote(vote, on_durable);
        self.start_sync();
    }

    fn vote(&self) -> Option<Vec<u8>> {
        self.0.engine.vote()
    }

    fn save_fact(&self, fact: Fact, value: Vec<u8>, on_durable: OnDurable) {
        self.0.engine.save_fact(fact, value, on_durable);
        self.start_sync();
    }

    fn fact(&self, fact: Fact) -> Option<Vec<u8>> {
        self.0.engine.fact(fact)
    }

    fn log_bytes(&self) -> u64 {
        self.0.engine.log_bytes()
    }

    fn sync_times(&self) -> SyncTimes {
        *self.0.syncs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn check_files(&self) -> Result<(), StorageError> {
        self.0.finding.get().filter(|finding| finding.is_not_found()).cloned().map_or(Ok(()), Err)
    }

    fn scrub(&self, _cursor: u64) -> Result<Option<u64>, StorageError> {
        self.0.finding.get().cloned().map_or(Ok(None), Err)
    }

    fn queue(&self) -> QueueLength {
        self.0.engine.queue()
    }
}
