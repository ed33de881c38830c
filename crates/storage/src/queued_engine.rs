//! The parts that the disk-backed engines share: the write queue, the writer thread and the in-memory view.

mod queue;
mod writer;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use crate::StorageError;
use crate::acknowledged::Acknowledged;
use crate::engine::{Bounds, Fact, LogEngine, OnDurable, Record};
use crate::queue_length::QueueLength;
use crate::sync_times::{Clock, SyncTimer, SyncTimes};
use crate::view::View;

pub(crate) use queue::{Queue, queue_length};
pub(crate) use writer::GroupWriter;

use writer::WriteLoop;

/// How many payload bytes of the newest records stay in memory, because replication reads records soon after they are
/// appended.
pub(crate) const RECENT_BYTES: usize = 16 << 20;

/// A [`LogEngine`] with a single writer, returned by [`SledEngine::open`](crate::SledEngine::open) and
/// [`SegmentEngine::open`](crate::SegmentEngine::open).
///
/// It uses group commit: the changes queued during one write form the next group and share one sync, after which their
/// callbacks run in order. Callers block while 64 MiB (less on a small queen) are queued or being written. That also
/// blocks the thread of an asynchronous caller, until the disk makes progress or the engine fails.
///
/// Dropping it writes the queued changes, runs their callbacks and closes the files. An engine without a writer thread
/// writes only in [`QueuedEngine::write_queued`], and loses its queue when dropped, like a killed process.
pub struct QueuedEngine {
    folder: PathBuf,
    queue: Arc<Queue>,
    store: Arc<dyn Store>,
    syncs: Arc<SyncTimer>,
    acknowledged: Acknowledged,
    writer: Writer,
}

enum Writer {
    Thread(Option<JoinHandle<()>>),
    Manual(Mutex<WriteLoop>),
}

/// The parts of an engine after recovery, from which a `QueuedEngine` is built.
pub(crate) struct Opened<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) view: View,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) writer: Box<dyn GroupWriter>,
    pub(crate) acknowledged: Acknowledged,
    pub(crate) syncs: Arc<SyncTimer>,
}

/// Reads records, from disk if they have been evicted from memory.
pub(crate) trait Store: Send + Sync + 'static {
    /// Implements [`LogEngine::read`]. Each store decides how long to lock the in-memory view while it locates stored
    /// records.
    fn read(&self, queue: &Queue, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError>;

    /// Implements [`LogEngine::check_files`].
    fn check_files(&self) -> Result<(), StorageError>;

    /// Implements [`LogEngine::scrub`].
    fn scrub(&self, cursor: u64) -> Result<Option<u64>, StorageError>;
}

impl QueuedEngine {
    /// Creates an engine with its own writer thread.
    pub(crate) fn with_thread(opened: Opened<'_>) -> Result<Self, StorageError> {
        let folder = opened.folder;
        let (mut engine, write_loop) = Self::new(opened);
        let queue = Arc::clone(&engine.queue);
        let thread = std::thread::Builder::new().name("log-writer".to_owned()).spawn(move || write_loop.run(&queue));
        let thread = thread.map_err(|error| StorageError::io(folder, "starting a writer thread for", error))?;
        engine.writer = Writer::Thread(Some(thread));
        Ok(engine)
    }

    /// Creates an engine without a thread, which writes only in [`QueuedEngine::write_queued`].
    pub(crate) fn without_thread(opened: Opened<'_>) -> Self {
        let (mut engine, write_loop) = Self::new(opened);
        engine.writer = Writer::Manual(Mutex::new(write_loop));
        engine
    }

    fn new(opened: Opened<'_>) -> (Self, WriteLoop) {
        let Opened { folder, view, store, writer, acknowledged, syncs } = opened;
        let queue = Arc::new(Queue::new(view));
        let engine = Self {
            folder: folder.to_owned(),
            queue,
            store,
            syncs,
            acknowledged: acknowledged.clone(),
            writer: Writer::Thread(None),
        };
        (engine, WriteLoop { writer, acknowledged })
    }

    /// Writes the queued changes as one group on the calling thread, and runs their callbacks. Does nothing on an
    /// engine that has a writer thread.
    pub fn write_queued(&self) {
        let Writer::Manual(write_loop) = &self.writer else { return };
        let mut write_loop = write_loop.lock().unwrap_or_else(PoisonError::into_inner);
        if self.queue.readable().is_ok() {
            while let ControlFlow::Continue(true) = write_loop.step(&self.queue, true) {}
        }
    }
}

impl LogEngine for QueuedEngine {
    fn append(&self, records: Vec<Record>, on_durable: OnDurable) {
        self.queue.push(on_durable, |view, change| {
            view.check(&records)?;
            Ok(view.append(records, change))
        });
    }

    fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError> {
        self.store.read(&self.queue, from, to, max_bytes)
    }

    fn is_cached(&self, index: u64) -> bool {
        index >= self.queue.state().view.first_cached()
    }

    fn bounds(&self) -> Bounds {
        self.queue.state().view.bounds()
    }

    fn truncate_after(&self, index: Option<u64>, on_durable: OnDurable) {
        self.queue.push(on_durable, |view, _| Ok(view.truncate_after(index)));
    }

    fn purge_to(&self, index: u64, on_durable: OnDurable) {
        self.queue.push(on_durable, |view, _| Ok(view.purge_to(index)));
    }

    fn save_vote(&self, vote: Vec<u8>, on_durable: OnDurable) {
        self.queue.push(on_durable, |view, _| view.save_vote(vote));
    }

    fn vote(&self) -> Option<Vec<u8>> {
        self.queue.state().view.vote()
    }

    fn save_fact(&self, fact: Fact, value: Vec<u8>, on_durable: OnDurable) {
        self.queue.push(on_durable, |view, _| view.save_fact(fact, value));
    }

    fn fact(&self, fact: Fact) -> Option<Vec<u8>> {
        self.queue.state().view.fact(fact)
    }

    fn log_bytes(&self) -> u64 {
        self.queue.state().view.log_bytes()
    }

    fn queue(&self) -> QueueLength {
        let state = self.queue.state();
        QueueLength { limit: state.max_bytes, ..queue_length(state.bytes) }
    }

    fn limit_memory(&self, bytes: usize) {
        let mut state = self.queue.state();
        state.max_bytes = bytes.clamp(1, state.max_bytes);
    }

    fn stall_on_lost_files(&self) {
        self.queue.state().stalls_on_lost_files = true;
    }

    fn check_files(&self) -> Result<(), StorageError> {
        self.queue.state().lost_files.clone().map_or(Ok(()), Err)?;
        self.store.check_files().and_then(|()| self.acknowledged.check_linked())
    }

    fn scrub(&self, cursor: u64) -> Result<Option<u64>, StorageError> {
        self.store.scrub(cursor)
    }

    fn time_syncs(&self, clock: Clock) {
        self.syncs.start(clock);
    }

    fn sync_times(&self) -> SyncTimes {
        self.syncs.times()
    }
}

impl Drop for QueuedEngine {
    fn drop(&mut self) {
        self.queue.close();
        let Writer::Thread(thread) = &mut self.writer else { return };
        // A callback on the writer thread may drop the last handle, and a thread cannot join itself.
        let writer = thread.take().filter(|writer| writer.thread().id() != std::thread::current().id());
        if let Some(Err(panic)) = writer.map(JoinHandle::join)
            && !std::thread::panicking()
        {
            std::panic::resume_unwind(panic);
        }
    }
}

impl std::fmt::Debug for QueuedEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QueuedEngine").field("folder", &self.folder).finish_non_exhaustive()
    }
}
