//! Durable storage: log engines, snapshot files and journals. It handles bytes, order and fsync, not Raft.
//!
//! # Durability points
//!
//! | Data | Durable when | Mechanism |
//! | --- | --- | --- |
//! | Records, truncations, purges, the vote, facts | Their [`OnDurable`] is called with `Ok` | See below |
//! | A snapshot | [`SnapshotWriter::finish`] returns | Temporary file, sync, rename, directory sync |
//! | A journal record | A later [`JournalFile::sync`] returns | Write, `fdatasync`, then record the synced offset |
//! | A rewritten journal, [`write_atomically`] | The call returns | Temporary file, sync, rename, directory sync |
//! | An earlier process's unsynced writes | The file is opened | Synced before any of it is returned |
//!
//! [`SegmentEngine`] appends to the last segment, calls `fdatasync`, and syncs the directory if the segment is new.
//! [`SledEngine`] applies batches, flushes, and calls `fdatasync` on sled's file. Both then run the callbacks in order.
//!
//! # Corruption checks
//!
//! Every record, vote, fact, chunk and journal record has a format version and a CRC-32C that covers its position.
//! Reading also detects a hole in the log, a truncated snapshot and the loss of acknowledged writes. All of these are
//! [`StorageError::Damaged`], which names the file and the remedy; damaged data is never used or skipped.
//! Only torn tails are tolerated. A journal is truncated at the first invalid record after its synced offset, and an
//! incomplete last write to a segment is ignored unless something shows that it was once durable.
//!
//! # Failures
//!
//! The first failed write or sync stops an engine or a journal. Nothing is retried, and all later operations return
//! [`StorageError::Failed`]. The process should exit with the first error.
//!
//! # Threads and dependencies
//!
//! There is no asynchronous code: a [`QueuedEngine`] has a writer thread, and every [`Disk`] call blocks. The crate has
//! no clock of its own and does no logging. Only [`SledEngine`] uses sled.

mod acknowledged;
mod change;
mod disk;
mod engine;
mod engine_name;
#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod engine_tests;
mod error;
mod journal_file;
mod memory_engine;
mod queue_length;
mod queued_engine;
mod segment_engine;
mod sled_engine;
mod snapshot_files;
mod sync_times;
mod view;

pub use disk::{
    DataFolderLock, Disk, DiskFile, DiskInodes, DiskLock, DiskReader, DiskSpace, DiskWriter, MemoryDisk, Reserve,
    SystemDisk, write_atomically,
};
pub use engine::{Bounds, Fact, LogEngine, MAX_FACT_BYTES, MAX_RECORD_BYTES, OnDurable, Record};
pub use engine_name::EngineName;
pub use error::{Damage, Item, StorageError};
pub use journal_file::JournalFile;
pub use memory_engine::MemoryEngine;
pub use queue_length::QueueLength;
pub use queued_engine::QueuedEngine;
pub use segment_engine::SegmentEngine;
pub use sled_engine::SledEngine;
pub use snapshot_files::{SnapshotFile, SnapshotFiles, SnapshotReader, SnapshotWriter};
pub use sync_times::{Clock, SyncTimes};
