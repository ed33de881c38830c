//! Tests shared by all disk-backed engines: data survives a restart, and acknowledgements wait for the sync.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bytes::Bytes;
use tempfile::TempDir;

use crate::disk::{HookedDisk, MemoryDisk, SystemDisk};
use crate::engine::{OnDurable, Record};
use crate::{Disk, QueuedEngine, SegmentEngine, SledEngine, StorageError};

mod durability;
mod restart;

/// A test timeout, far longer than any disk operation takes.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_mins(1);

/// A test fixture: the place where one kind of engine stores its data.
trait Fixture {
    fn new() -> Self;

    fn open(&self) -> Result<QueuedEngine, StorageError>;

    /// Like [`Fixture::open`], but calls `hook` before each sync of written data.
    fn open_hooked(&self, hook: impl FnMut() -> io::Result<()> + Send + 'static) -> QueuedEngine;
}

struct OnSled(TempDir);

struct OnSegments(TempDir);

struct SegmentsInMemory(MemoryDisk);

impl Fixture for OnSled {
    fn new() -> Self {
        Self(folder())
    }

    fn open(&self) -> Result<QueuedEngine, StorageError> {
        SledEngine::open(self.0.path())
    }

    fn open_hooked(&self, mut hook: impl FnMut() -> io::Result<()> + Send + 'static) -> QueuedEngine {
        SledEngine::open_with(self.0.path(), |mut real| Box::new(move || hook().and_then(|()| real()))).unwrap()
    }
}

impl Fixture for OnSegments {
    fn new() -> Self {
        Self(folder())
    }

    fn open(&self) -> Result<QueuedEngine, StorageError> {
        SegmentEngine::open(Arc::new(SystemDisk), self.0.path())
    }

    fn open_hooked(&self, hook: impl FnMut() -> io::Result<()> + Send + 'static) -> QueuedEngine {
        SegmentEngine::open(hooked(Arc::new(SystemDisk), hook), self.0.path()).unwrap()
    }
}

impl Fixture for SegmentsInMemory {
    fn new() -> Self {
        Self(MemoryDisk::new())
    }

    fn open(&self) -> Result<QueuedEngine, StorageError> {
        SegmentEngine::open(Arc::new(self.0.clone()), "/log".as_ref())
    }

    fn open_hooked(&self, hook: impl FnMut() -> io::Result<()> + Send + 'static) -> QueuedEngine {
        SegmentEngine::open(hooked(Arc::new(self.0.clone()), hook), "/log".as_ref()).unwrap()
    }
}

/// Wraps `disk` so that `hook` is called before each sync of a segment.
fn hooked(disk: Arc<dyn Disk>, mut hook: impl FnMut() -> io::Result<()> + Send + 'static) -> Arc<dyn Disk> {
    Arc::new(HookedDisk::new(disk, move |operation, path| {
        let is_segment = path.extension().is_some_and(|ending| ending == "segment");
        if operation == "syncing" && is_segment { hook() } else { Ok(()) }
    }))
}

/// Generates one test per check and kind of engine.
macro_rules! for_each_fixture {
    ($($check:ident,)+) => {
        for_each_fixture!(@ sled OnSled $($check)+);
        for_each_fixture!(@ segments OnSegments $($check)+);
        for_each_fixture!(@ segments_in_memory SegmentsInMemory $($check)+);
    };
    (@ $module:ident $fixture:ident $($check:ident)+) => {
        mod $module {
            $(
                #[test]
                fn $check() {
                    super::$check(&<super::super::$fixture as super::super::Fixture>::new());
                }
            )+
        }
    };
}

use for_each_fixture;

pub(crate) fn folder() -> TempDir {
    tempfile::tempdir_in(antfarm_testkit::temp_root()).unwrap()
}

pub(crate) fn record(index: u64, payload: &[u8]) -> Record {
    Record { index, payload: Bytes::copy_from_slice(payload) }
}

pub(crate) fn records(indices: std::ops::Range<u64>) -> Vec<Record> {
    indices.map(|index| record(index, format!("record {index}").as_bytes())).collect()
}

pub(crate) fn callback() -> (OnDurable, Receiver<Result<(), StorageError>>) {
    let (sender, receiver) = channel();
    (Box::new(move |answer| drop(sender.send(answer))), receiver)
}

pub(crate) fn wait(change: impl FnOnce(OnDurable)) -> Result<(), StorageError> {
    let (done, durable) = callback();
    change(done);
    durable.recv_timeout(TEST_TIMEOUT).unwrap()
}
