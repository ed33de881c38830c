//! A queued change to the log, the vote or a metadata value (a fact).

use crate::engine::{Fact, Record};

/// A change that readers can already see, but that is not written yet.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    /// New records. `start` is the log's first index, set only if these records begin a new log.
    Append {
        start: Option<u64>,
        records: Vec<Record>,
    },
    Truncate(Removed),
    /// Moves the start of the log to this index. Earlier records may be removed.
    Purge(u64),
    Vote(Vec<u8>),
    Fact(Fact, Vec<u8>),
}

impl Change {
    /// The approximate memory that the change uses while queued, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        const FIXED: usize = 64;
        FIXED
            + match self {
                Self::Append { records, .. } => records.iter().map(|record| record.payload.len() + FIXED).sum(),
                Self::Truncate(removed) => removed.lengths.len() * size_of::<u32>(),
                Self::Purge(_) => 0,
                Self::Vote(bytes) | Self::Fact(_, bytes) => bytes.len(),
            }
    }
}

/// Consecutive records that are to be removed.
#[derive(Debug, Clone)]
pub(crate) struct Removed {
    pub(crate) first: u64,
    /// The payload sizes of the records, from which the sled writer derives the keys to remove.
    pub(crate) lengths: Vec<u32>,
}

impl Removed {
    /// The index and payload size of each record.
    pub(crate) fn records(&self) -> impl DoubleEndedIterator<Item = (u64, u32)> + ExactSizeIterator {
        self.lengths.iter().enumerate().map(|(offset, length)| (self.first + offset as u64, *length))
    }
}
