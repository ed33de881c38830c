//! The errors of each replica operation.

use antfarm_model::{MemberId, Name};
use antfarm_storage::StorageError;

use crate::config::InvalidConfig;
use crate::member::Member;

/// Why a replica did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration is invalid.
    #[error("invalid replica configuration: {0}")]
    Config(#[from] InvalidConfig),
    /// openraft rejected its configuration.
    #[error("invalid replica configuration: {0}")]
    RaftConfig(#[from] openraft::ConfigError),
    /// The data directory belongs to another cluster.
    #[error(
        "the data directory belongs to cluster {found}, not to {expected}: correct the directory or the cluster id"
    )]
    OtherCluster {
        /// The cluster in the configuration.
        expected: Name,
        /// The cluster recorded in the data directory.
        found: Name,
    },
    /// The data directory belongs to another member.
    #[error("the data directory belongs to member {found}, not to {expected}: correct the directory or the member id")]
    OtherMember {
        /// The member in the configuration.
        expected: MemberId,
        /// The member recorded in the data directory.
        found: MemberId,
    },
    /// The data directory has a log or a vote but no identity, or its identity cannot be decoded.
    #[error(
        "the data directory has lost its identity and will not be used. Wipe it; without `repair.enabled`, also remove \
         this member from the cluster and join again under a new member id"
    )]
    IdentityLost,
    /// The Raft address cannot be bound.
    #[error("cannot listen for peers at {address}: {source}")]
    Listen {
        /// The configured listen address.
        address: String,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// The storage failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The stored identity, log or snapshot cannot be loaded.
    #[error("the stored log or snapshot cannot be used: {0}")]
    Stored(String),
}

/// Why a replica cannot act as the leader now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotLeading {
    /// Another member is the leader, or no leader is known.
    #[error("this member is not the leader{}", leader_hint(.leader.as_ref()))]
    NotLeader {
        /// The presumed leader, if known.
        leader: Option<MemberId>,
    },
    /// No quorum responded in time.
    #[error("no quorum responded in time: check that a majority is running and reachable")]
    NoQuorum,
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

/// Why a proposal returned no outcome.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Nothing was appended: this member is not the leader in the entry's epoch.
    #[error("this member is not the leader in that epoch{}; nothing was appended", leader_hint(.leader.as_ref()))]
    NotLeading {
        /// The presumed leader, if known.
        leader: Option<MemberId>,
    },
    /// Nothing was appended: the entry is too large.
    #[error("an entry of {bytes} bytes is larger than entry_bytes ({limit}); nothing was appended")]
    TooLarge {
        /// The size of the encoded entry.
        bytes: u64,
        /// The `entry_bytes` limit.
        limit: u32,
    },
    /// Nothing was appended: the replica has stopped.
    #[error("the replica has stopped; nothing was appended")]
    Stopped,
    /// Leadership was lost while the entry was in flight: it may be committed now, later or never.
    #[error("leadership was lost while the entry was in flight: it may or may not take effect")]
    OutcomeUnknown,
}

/// Why a leadership transfer failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// This member is not the leader.
    #[error("this member is not the leader{}", leader_hint(.leader.as_ref()))]
    NotLeader {
        /// The presumed leader, if known.
        leader: Option<MemberId>,
    },
    /// There is no other voter, or the requested member is not a voter.
    #[error("there is no such voter to transfer leadership to")]
    NoSuchVoter,
    /// The target voter did not become leader in time; this member may become leader again.
    #[error("member {0} did not take over in time")]
    NotTaken(MemberId),
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

/// Why the membership was not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// This member is not the leader.
    #[error("this member is not the leader{}", leader_hint(.leader.as_ref()))]
    NotLeader {
        /// The presumed leader, if known.
        leader: Option<MemberId>,
    },
    /// Another membership change is in progress.
    #[error(
        "another membership change is in progress: wait for it to finish, check the cluster status, then try again"
    )]
    UnderWay,
    /// A member with the requested id already exists at different addresses.
    #[error(
        "member {id} already exists, at {} (http) and {} (raft): use those addresses, or another id",
        .member.http,
        .member.raft
    )]
    IdTaken {
        /// The requested id.
        id: MemberId,
        /// The existing member's addresses.
        member: Member,
    },
    /// The requested id belongs to a removed member.
    #[error(
        "member {0} was removed, and its id is never used again: give the queen an empty data directory and a new id"
    )]
    WasRemoved(MemberId),
    /// Another member already uses the requested address.
    #[error("{address} is an address of member {id}: each member needs two distinct addresses of its own")]
    AddressTaken {
        /// The conflicting address.
        address: String,
        /// The member that uses the address.
        id: MemberId,
    },
    /// The cluster already has the maximum number of members.
    #[error("the cluster already has the maximum of {0} members: remove one first")]
    TooMany(usize),
    /// No current or removed member has the requested id.
    #[error("there is no member {0}: `antfarm cluster status` lists the members")]
    Unknown(MemberId),
    /// The learner lacks committed entries.
    #[error(
        "member {id} has yet to catch up: it is {behind} entries behind the commit index and would delay commits as a \
         voter; try again when `antfarm cluster status` shows it has caught up, or check its log if it stays behind"
    )]
    NotCaughtUp {
        /// The learner.
        id: MemberId,
        /// How many entries the learner lacks.
        behind: u64,
    },
    /// The learner does not respond.
    #[error("member {0} does not respond at its raft address: start it, or check the network")]
    NotReachable(MemberId),
    /// No quorum of the resulting voters responds, so the cluster could not commit after the change.
    #[error(
        "no majority of the {voters} voters after this change is reachable (unreachable: {}), so the cluster would be \
         unavailable: bring them back, or add and promote others first",
        list(.silent)
    )]
    NoQuorumLeft {
        /// The number of voters after the change.
        voters: usize,
        /// The voters that do not respond.
        silent: Vec<MemberId>,
    },
    /// The member to remove is the only voter.
    #[error("member {0} is the only voter: add and promote another one first")]
    LastVoter(MemberId),
    /// The member to remove is the leader, and transferring leadership failed.
    #[error("this member is the leader, and member {0} did not take over in time: try again")]
    NotHandedOver(MemberId),
    /// The change timed out, or leadership was lost meanwhile: it may take effect now, later or never.
    #[error("the change was not committed in time: it may or may not take effect; a retry is safe")]
    OutcomeUnknown,
    /// The replica has stopped.
    #[error("the replica has stopped")]
    Stopped,
}

/// Why a replica stopped on its own. The process must report the failure and exit.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// Storage failed, or a stored or replicated value cannot be read.
    #[error("the replica has stopped because its storage failed: {0}")]
    Storage(String),
    /// A task panicked, which is a bug.
    #[error("the replica has stopped because one of its tasks panicked: this is a bug")]
    Panicked,
    /// The cluster refuses this member.
    #[error("member {member} refuses this one: {reason}")]
    Refused {
        /// The member that refused.
        member: MemberId,
        /// The reason for the refusal.
        reason: String,
    },
    /// The cluster that this member tried to join refused the connection.
    #[error("the queen at {address} refuses this one: {reason}")]
    NotTaken {
        /// The `join` address of the queen that refused.
        address: String,
        /// The reason for the refusal.
        reason: String,
    },
    /// This member was removed from the cluster.
    #[error(
        "this queen was removed from the cluster, or a repair has replaced this disk. If `antfarm cluster status` lists \
         its member id, empty the data directory and start it again. Otherwise that id is never used again: leave it \
         stopped, or give it an empty data directory and a new id and add it (`antfarm cluster add`)"
    )]
    Removed,
}

fn list(members: &[MemberId]) -> String {
    let ids: Vec<String> = members.iter().map(ToString::to_string).collect();
    ids.join(", ")
}

fn leader_hint(leader: Option<&MemberId>) -> String {
    leader.map_or_else(String::new, |leader| format!("; the leader may be member {leader}"))
}
