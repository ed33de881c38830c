//! The `LogEngine` trait, which stores the Raft log, the vote and small metadata values (facts).

use bytes::Bytes;

use crate::StorageError;
use crate::queue_length::QueueLength;
use crate::sync_times::{Clock, SyncTimes};

/// One log record: an opaque payload at an index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The record's log index.
    pub index: u64,
    /// The caller's bytes, at most [`MAX_RECORD_BYTES`].
    pub payload: Bytes,
}

/// The maximum payload size of a record.
pub const MAX_RECORD_BYTES: usize = 64 << 20;

/// The maximum size of the vote and of each metadata value (fact).
pub const MAX_FACT_BYTES: usize = 4 << 10;

/// A callback that is called once: with `Ok` when the change and all earlier changes are durable, or with the error
/// that prevented this.
///
/// The callback runs on the engine's writer thread or on the caller's thread. It must be short, must not block, and
/// must not append.
pub type OnDurable = Box<dyn FnOnce(Result<(), StorageError>) + Send + 'static>;

/// The range of readable records in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// The index of the first record that is not purged. For an empty log, the index of the next record to append.
    pub first: u64,
    /// The index of the last record, or `None` if the log is empty.
    pub last: Option<u64>,
}

impl Bounds {
    /// The index of the next record to append.
    pub fn next(&self) -> u64 {
        self.last.map_or(self.first, |last| last + 1)
    }
}

/// The key of a fact: a small metadata value that is stored with the log. Writes of facts are ordered with writes of
/// records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fact {
    /// The last entry known to be committed.
    Committed,
    /// The last purged entry, in the caller's encoding.
    Purged,
    /// The cluster and member that this data directory belongs to.
    Identity,
    /// The disk id that was recorded for the peer with this member id.
    PeerDisk(u64),
}

impl Fact {
    /// Encodes the key as a kind byte and a big-endian number. Existing kind numbers must never change or be reused.
    pub(crate) fn key(self) -> [u8; 9] {
        let (kind, number) = match self {
            Self::Committed => (1, 0),
            Self::Purged => (2, 0),
            Self::Identity => (3, 0),
            Self::PeerDisk(member) => (4, member),
        };
        let mut key = [kind; 9];
        key[1..].copy_from_slice(&u64::to_be_bytes(number));
        key
    }

    /// Decodes a stored key. Returns `None` for an unknown key.
    pub(crate) fn from_key(key: [u8; 9]) -> Option<Self> {
        let [kind, number @ ..] = key;
        match (kind, u64::from_be_bytes(number)) {
            (1, 0) => Some(Self::Committed),
            (2, 0) => Some(Self::Purged),
            (3, 0) => Some(Self::Identity),
            (4, member) => Some(Self::PeerDisk(member)),
            (_, _) => None,
        }
    }
}

/// A durable log with a vote and facts. It guarantees order and durability, and knows nothing about Raft.
///
/// All changes go through one queue in call order, whichever thread makes them. A change is visible to all readers when
/// its call returns, and durable when its [`OnDurable`] is called with `Ok`. Callbacks run in the same order. Several
/// changes can share one sync.
///
/// The first failed write or sync stops the engine: that change and all later ones fail, nothing is retried, and reads
/// fail too. The process should report the error and exit. [`StorageError::OutOfOrder`] and
/// [`StorageError::TooLarge`] only reject one change, immediately, and leave the engine unchanged.
pub trait LogEngine: Send + Sync + 'static {
    /// Appends records with consecutive indices, starting at [`Bounds::next`]. An empty append is a barrier: its
    /// callback runs once all earlier changes are durable.
    ///
    /// May block the calling thread while the write queue is full.
    fn append(&self, records: Vec<Record>, on_durable: OnDurable);

    /// Reads the records with `from <= index < to`, in order, up to about `max_bytes` of payload. Returns at least one
    /// record if the range has any.
    fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Record>, StorageError>;

    /// The range of readable records.
    fn bounds(&self) -> Bounds;

    /// Whether the records from `index` on are known to be in memory, so that reading them does not wait for the disk.
    fn is_cached(&self, _index: u64) -> bool {
        false
    }

    /// Removes the records after `index`, or all of them for `None`. It is not an error if there are none.
    fn truncate_after(&self, index: Option<u64>, on_durable: OnDurable);

    /// Removes the records up to and including `index`, so that the log starts at `index + 1`, even if that is past its
    /// last record. Does nothing if `index` is before the first record.
    fn purge_to(&self, index: u64, on_durable: OnDurable);

    /// Replaces the stored vote.
    fn save_vote(&self, vote: Vec<u8>, on_durable: OnDurable);

    /// The vote that was saved last.
    fn vote(&self) -> Option<Vec<u8>>;

    /// Replaces the metadata value stored under `fact`.
    fn save_fact(&self, fact: Fact, value: Vec<u8>, on_durable: OnDurable);

    /// The metadata value that was last saved under `fact`.
    fn fact(&self, fact: Fact) -> Option<Vec<u8>>;

    /// The total payload size of the readable records.
    fn log_bytes(&self) -> u64;

    /// The total size of the changes that are queued or being written. At the limit, further changes block until there
    /// is room.
    fn queue(&self) -> QueueLength;

    /// Lowers the bounds of the write queue and of the cached records, which include the queued ones, to `bytes`.
    #[doc(hidden)]
    fn limit_memory(&self, _bytes: usize) {}

    /// From now on, a write that finds its files gone stalls instead of failing, and reads keep working. A failure would
    /// stop the process, whose memory may then hold the only copy of the data. [`LogEngine::check_files`] reports it.
    #[doc(hidden)]
    fn stall_on_lost_files(&self) {}

    /// Checks that the log's files were neither deleted nor replaced. It reads little, so it can run every second.
    #[doc(hidden)]
    fn check_files(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// Reads a small part of the log from the disk and verifies it. A pass starts with `cursor` 0, and continues with
    /// the returned cursor until that is `None`. An error does not stop the engine.
    #[doc(hidden)]
    fn scrub(&self, _cursor: u64) -> Result<Option<u64>, StorageError> {
        Ok(None)
    }

    /// Starts timing syncs with the clock. Later calls are ignored, as are all calls on an engine without a disk.
    fn time_syncs(&self, _clock: Clock) {}

    /// A histogram of the sync durations measured since `time_syncs` was called.
    fn sync_times(&self) -> SyncTimes {
        SyncTimes::default()
    }
}
