//! The payload of a Raft log entry: commands, with the epoch and time at which the leader decided them.

use antfarm_model::{Elapsed, Epoch, WallTime};
use serde::{Deserialize, Serialize};

use super::Command;

/// The payload of a Raft entry. An entry without commands only advances the clocks.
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
