//! The status that a replica reports.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId};

use crate::durations::Timed;
use crate::member::Member;

/// This replica's view of who the leader is. It is only a hint: to obtain an epoch, use
/// [`Replica::confirm_leadership`](crate::Replica::confirm_leadership).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leadership {
    /// This member is the presumed leader.
    Leading {
        /// The term in which this member was elected.
        term: u64,
    },
    /// This member is not the leader.
    Following {
        /// The presumed leader, if known.
        leader: Option<MemberId>,
    },
}

/// The status of a replica at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// This replica's member id.
    pub member: MemberId,
    /// The presumed leader, if known.
    pub leader: Option<MemberId>,
    /// The term of this replica's vote.
    pub term: u64,
    /// Whether the cluster has a configuration yet.
    pub initialised: bool,
    /// The log index of the effective configuration, which may not be committed yet.
    pub configuration_index: LogIndex,
    /// All members of the configuration.
    pub members: BTreeMap<MemberId, MemberStatus>,
    /// The last entry in this replica's log.
    pub last_index: LogIndex,
    /// The last entry that this replica knows to be committed. Its own log may end earlier.
    pub commit_index: LogIndex,
    /// The last entry that this replica has applied.
    pub applied_index: LogIndex,
    /// The last entry in this replica's latest snapshot.
    pub snapshot_index: LogIndex,
    /// The last entry purged from this replica's log.
    pub purged_index: LogIndex,
    /// How long ago a quorum last acknowledged this leader.
    pub quorum_acked: Option<Duration>,
    /// The count and durations of the snapshots written since this replica started.
    pub snapshots: Timed,
    /// The count and durations of the times that the state machine was blocked by applying an entry or by copying the
    /// state for a snapshot.
    pub stalls: Timed,
}

/// A member of the configuration, as this replica sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's addresses.
    pub member: Member,
    /// True for a voter, false for a learner.
    pub voter: bool,
    /// The last entry that the member has acknowledged. Only the leader knows this.
    pub matched_index: Option<LogIndex>,
    /// The time since the member last acknowledged a heartbeat. Only the leader knows this.
    pub heard: Option<Duration>,
}
