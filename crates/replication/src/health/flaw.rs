//! The ways in which a running member can be unfit to lead.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What a member cannot do. The worst flaw comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Flaw {
    /// A majority agrees on another digest of the state.
    Diverged,
    /// The log's files were deleted or replaced.
    LostFiles,
    /// A write to the log does not complete.
    Disk,
    /// Its entries, or other large messages, do not reach a quorum.
    Replication,
    /// Committed entries are not applied.
    Apply,
    /// The leader task does not finish its iteration.
    LeaderTask,
    /// No quorum reaches its HTTP address.
    Api,
    /// Its round trips to a quorum are very long, or often much longer than usual.
    SlowLink,
    /// No quorum reaches its Raft address.
    RaftPort,
    /// More than twice as many foragers reach other members.
    Foragers,
    /// The scrub found damage that the member cannot remove.
    DamagedFiles,
    /// It does not see the cluster's object store.
    Store,
}

impl Flaw {
    /// All flaws, the worst first.
    pub const ALL: [Self; 12] = [
        Self::Diverged,
        Self::LostFiles,
        Self::Disk,
        Self::Replication,
        Self::Apply,
        Self::LeaderTask,
        Self::Api,
        Self::SlowLink,
        Self::RaftPort,
        Self::Foragers,
        Self::DamagedFiles,
        Self::Store,
    ];

    /// The name in the API and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Diverged => "diverged",
            Self::LostFiles => "lost_files",
            Self::Disk => "disk",
            Self::Replication => "replication",
            Self::Apply => "apply",
            Self::LeaderTask => "leader_task",
            Self::Api => "api",
            Self::SlowLink => "slow_link",
            Self::RaftPort => "raft_port",
            Self::Foragers => "foragers",
            Self::DamagedFiles => "damaged_files",
            Self::Store => "store",
        }
    }

    /// Ranks a member by its worst flaw. A fitter member has a higher number.
    pub(crate) fn fitness(worst: Option<Self>) -> usize {
        worst.map_or(Self::ALL.len(), |flaw| flaw as usize)
    }

    /// Whether the member's copy of the data cannot be relied on.
    pub fn is_bad_data(self) -> bool {
        self.bars_leading() || self == Self::DamagedFiles
    }

    /// Whether the member must not lead even if no other can.
    pub fn bars_leading(self) -> bool {
        matches!(self, Self::Diverged | Self::LostFiles)
    }

    /// Whether a transfer to the member would fail, or would leave the cluster unable to commit.
    pub(super) fn prevents_takeover(self) -> bool {
        self.bars_leading() || matches!(self, Self::Disk | Self::Replication | Self::RaftPort)
    }

    /// For how many time units a leader must have the flaw while a successor does not. That exceeds the time by which
    /// two members can differ in noticing the start of a fault that they share.
    pub(super) fn confirmation_units(self) -> u32 {
        match self {
            Self::Diverged | Self::LostFiles => 0,
            Self::Replication | Self::Api | Self::SlowLink | Self::DamagedFiles => 3,
            Self::Apply | Self::LeaderTask | Self::Foragers => 4,
            Self::Disk | Self::RaftPort => 6,
            Self::Store => 30,
        }
    }
}

/// Continues a sentence whose subject is the queen.
impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Diverged => "has a state that differs from the majority's",
            Self::LostFiles => "has lost its files",
            Self::Disk => "cannot complete a write to its disk",
            Self::Replication => "cannot send entries to a majority",
            Self::Apply => "does not apply committed entries",
            Self::LeaderTask => "has a stuck leader task",
            Self::Api => "is not reached at its HTTP address",
            Self::SlowLink => "is slow to exchange messages with the other queens",
            Self::RaftPort => "is not reached at its Raft address",
            Self::Foragers => "is not reached by most foragers",
            Self::DamagedFiles => "has damaged files",
            Self::Store => "cannot use the object store",
        })
    }
}
