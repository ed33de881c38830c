//! Storage errors, with messages that name the remedy for the operator.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::io::Errno;

use crate::engine_name::EngineName;

/// Why a storage operation failed. Cheap to clone, because one failure is returned to many callers.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StorageError {
    /// The operating system returned an error.
    #[error("{operation} {} failed: {source}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The failed operation, such as `reading`.
        operation: &'static str,
        /// The operating system's error.
        source: Arc<io::Error>,
    },

    /// Stored data is corrupt or missing. Damaged data is never used and never skipped.
    #[error(
        "{} is damaged: {what}; it will not be used. If it belongs to a queen, wipe its data directory; without \
         `repair.enabled`, also remove that queen from the cluster and join again under a new member id. If it belongs \
         to a forager, wipe its data directory once the cluster has closed its attempts",
        path.display()
    )]
    Damaged {
        /// The file or folder.
        path: PathBuf,
        /// The kind of damage.
        what: Damage,
    },

    /// The log was written by a different engine than the configured one.
    #[error(
        "{} was written by the log engine \"{found}\", and \"{asked}\" cannot read it; nothing was changed. Set \
         engine = \"{found}\" under [storage]; or, to change the engine, wipe the data directory; without \
         `repair.enabled`, also remove this queen from the cluster and join again under a new member id",
        path.display()
    )]
    OtherEngine {
        /// The folder of the log.
        path: PathBuf,
        /// The engine that wrote the log.
        found: EngineName,
        /// The engine that tried to open the log.
        asked: EngineName,
    },

    /// The lock file is already locked.
    #[error(
        "{} is locked: another process is using this data directory; stop it, or choose another directory",
        path.display()
    )]
    Locked {
        /// The lock file.
        path: PathBuf,
    },

    /// An earlier failure stopped this engine or journal. Nothing is retried.
    #[error("storage has stopped after an earlier failure ({cause}); fix the cause and restart the process")]
    Failed {
        /// The original failure.
        cause: Arc<StorageError>,
    },

    /// The appended records do not continue from the log's last index. Nothing was changed.
    #[error(
        "record {found} was appended, but {expected} was expected; nothing was written. This is a bug in the caller"
    )]
    OutOfOrder {
        /// The expected index.
        expected: u64,
        /// The index that was given.
        found: u64,
    },

    /// A value exceeds the size limit of its format. Nothing was changed.
    #[error("{bytes} bytes exceed the limit of {limit} for one {item}; nothing was written")]
    TooLarge {
        /// The kind of value, such as `log record`.
        item: &'static str,
        /// The value's size in bytes.
        bytes: u64,
        /// The limit in bytes.
        limit: u64,
    },
}

/// What is wrong with a damaged file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The content does not match its checksum.
    #[error("the checksum of {item} is wrong")]
    Checksum {
        /// The corrupt item.
        item: Item,
    },
    /// An item is missing, incomplete or invalid.
    #[error("{item} is incomplete or malformed")]
    Malformed {
        /// The malformed item.
        item: Item,
    },
    /// An item has a format version that this build does not support.
    #[error("{item} has format version {found}, but this build reads up to version {known}")]
    Version {
        /// The affected item.
        item: Item,
        /// The version that was read.
        found: u16,
        /// The newest supported version.
        known: u16,
    },
    /// A record is missing between two others, or before the first.
    #[error("record {expected} is missing, the next one is {found}")]
    Hole {
        /// The index of the missing record.
        expected: u64,
        /// The next index that was found instead.
        found: u64,
    },
    /// An acknowledged write is missing from the log.
    #[error("write {acknowledged} was acknowledged, but the latest one on disk is {found}")]
    Lost {
        /// Number of the last write that was acknowledged.
        acknowledged: u64,
        /// Number of the last write that was found on disk.
        found: u64,
    },
    /// The database engine reports that its own file is corrupt.
    #[error("the database engine cannot read its own file")]
    Engine,
}

/// The stored item that an error refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Item {
    /// A log record.
    #[error("record {0}")]
    Record(u64),
    /// The vote.
    #[error("the vote")]
    Vote,
    /// A small metadata value (a `Fact`).
    #[error("a metadata entry")]
    Fact,
    /// Log metadata, such as the purge index or the number of the last write.
    #[error("the log's metadata")]
    Bookkeeping,
    /// The header of a log segment.
    #[error("the segment header")]
    SegmentHead,
    /// The group of log records at this byte position, counted over all segments.
    #[error("the group of records at position {0}")]
    Group(u64),
    /// The header of a snapshot file.
    #[error("the snapshot header")]
    SnapshotHead,
    /// A chunk of a snapshot file, counted from 0.
    #[error("chunk {0} of the snapshot")]
    SnapshotChunk(u64),
    /// The trailer of a snapshot file.
    #[error("the end of the snapshot")]
    SnapshotEnd,
    /// The journal header, which records how far the journal is synced.
    #[error("the journal header")]
    JournalMark,
    /// The journal record that starts at this byte.
    #[error("the journal record at byte {0}")]
    JournalRecord(u64),
}

impl StorageError {
    /// Wraps an I/O error with its path and operation.
    pub(crate) fn io(path: &Path, operation: &'static str, source: io::Error) -> Self {
        Self::Io { path: path.to_owned(), operation, source: Arc::new(source) }
    }

    /// Builds a `Damaged` error for `path`.
    pub(crate) fn damaged(path: &Path, what: Damage) -> Self {
        Self::Damaged { path: path.to_owned(), what }
    }

    /// Wraps `self` in `Failed`, which all later operations return once this error has stopped an engine or journal.
    pub(crate) fn into_failed(self) -> Self {
        if matches!(self, Self::Failed { .. }) { self } else { Self::Failed { cause: Arc::new(self) } }
    }

    /// The error for an open file that is no longer the one at its path.
    pub(crate) fn replaced(path: &Path) -> Self {
        Self::io(path, "looking for", io::Error::new(io::ErrorKind::NotFound, "it was deleted or replaced"))
    }

    /// Describes data that is corrupt, unreadable or gone, without a remedy. `None` for an error that says nothing about
    /// the data, such as a lack of file descriptors.
    #[doc(hidden)]
    pub fn data_loss(&self) -> Option<String> {
        match self {
            Self::Damaged { path, what } => Some(format!("{} is damaged: {what}", path.display())),
            Self::Io { path, .. } if self.is_not_found() => Some(format!("{} was deleted or replaced", path.display())),
            Self::Io { source, .. } => (Errno::from_io_error(source) == Some(Errno::IO)).then(|| self.to_string()),
            Self::OtherEngine { .. }
            | Self::Locked { .. }
            | Self::Failed { .. }
            | Self::OutOfOrder { .. }
            | Self::TooLarge { .. } => None,
        }
    }

    /// Whether the file or directory does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }

    /// Whether the disk or the user's quota has no space or no inode left.
    pub(crate) fn is_full(&self) -> bool {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        matches!(self, Self::Io { source, .. } if matches!(source.kind(), StorageFull | QuotaExceeded))
    }
}
