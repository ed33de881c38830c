//! The segment log engine, with segments so small that the workloads create, fill and remove many of them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_storage::{Disk, QueuedEngine, SegmentEngine, StorageError};

use crate::crash_states::contents::{self, Contents};
use crate::crash_states::damage::DamageClass;
use crate::crash_states::subject::{FOLDER, Refusal, Subject, WorkloadDisk};
use crate::crash_states::subjects::log;

/// The segment engine under the workload that uses every engine operation.
pub(crate) const SEGMENTS: Subject =
    Subject { name: "segments", work: work_varied, open, must_detect: &DamageClass::ALL };

/// The segment engine under the workload that appends and purges large records.
pub(crate) const LONG_SEGMENTS: Subject = Subject { name: "segments, long", work: work_long, ..SEGMENTS };

/// The engine starts a new segment once the current one reaches this size.
const SEGMENT_BYTES: u64 = 12 << 10;

fn folder() -> PathBuf {
    Path::new(FOLDER).join("log")
}

fn engine(disk: &Arc<dyn Disk>) -> Result<QueuedEngine, StorageError> {
    SegmentEngine::open_by_hand(Arc::clone(disk), &folder(), SEGMENT_BYTES)
}

fn work_varied(workload: &WorkloadDisk<'_>) -> Result<Vec<Contents>, StorageError> {
    log::work(workload.recorder, log::varied(), &|| engine(&workload.disk))
}

fn work_long(workload: &WorkloadDisk<'_>) -> Result<Vec<Contents>, StorageError> {
    log::work(workload.recorder, log::long(), &|| engine(&workload.disk))
}

fn open(disk: &Arc<dyn Disk>) -> Result<Contents, Refusal> {
    Ok(contents::of_engine(&engine(disk)?)?)
}
