//! The payload of a Raft log entry: commands, with the epoch and time at which the leader decided them.

use antfarm_model::{Elapsed, Epoch, LogIndex, WallTime};
use serde::{Deserialize, Serialize};

use crate::codec::{self, CodecError};
use crate::command::Command;

/// A position in the Raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Position {
    /// The entry's log index.
    pub index: LogIndex,
    /// The entry's term.
    pub term: u64,
}

/// The payload of a Raft entry. One without commands only moves the clocks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// The epoch of the leader that proposed the entry.
    pub epoch: Epoch,
    /// The leader's reading of the cluster's wall clock.
    pub wall: WallTime,
    /// The leader's reading of the cluster's monotonic clock.
    pub elapsed: Elapsed,
    /// The commands, in the order in which they are applied.
    pub commands: Vec<Command>,
}

impl Entry {
    /// Encodes the entry for the log.
    pub fn encode(&self) -> Vec<u8> {
        codec::encode_entry(self)
    }

    /// Reads what [`Entry::encode`] wrote, with each command in its current form.
    #[doc(hidden)]
    pub fn read(bytes: &[u8]) -> Result<Self, CodecError> {
        codec::decode_entry(bytes).map(Self::upgraded)
    }
}
