//! Records for the Raft safety checks: a queen's durable state, the votes and acknowledgements that it sends, and its
//! progress.

use std::collections::BTreeSet;

use antfarm_replication::split_raft_id;
use serde::{Deserialize, Serialize};

/// Disks, claims, ballots and voters name a Raft identity: the member id plus this number for each generation.
const PER_GENERATION: u16 = 100;

/// The generation in the records of an empty disk that has replaced a lost one, until it is given a Raft identity.
pub(crate) const NOT_ADMITTED: u16 = 600;

pub(crate) fn identity(member: u16, generation: u16) -> u16 {
    member + generation * PER_GENERATION
}

/// The history's number for an id in a vote or a configuration.
pub(crate) fn identity_of(raft_id: u64) -> u16 {
    let (member, generation) = split_raft_id(raft_id);
    u16::try_from(member.0).map_or(u16::MAX, |member| identity(member, generation))
}

/// The member id and the generation of a Raft identity.
pub(crate) fn split_identity(identity: u16) -> (u16, u16) {
    (identity % PER_GENERATION, identity / PER_GENERATION)
}

/// Identifies a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct EntryId {
    pub(crate) index: u64,
    pub(crate) term: u64,
}

/// Entries of one term with consecutive indexes, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Span {
    pub(crate) term: u64,
    pub(crate) first: u64,
    pub(crate) last: u64,
}

/// A queen's vote in a term, possibly for itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) term: u64,
    pub(crate) candidate: u16,
}

/// An event on a queen's disk. A change is recorded only once it is durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DiskStep {
    /// The vote, log and snapshot that a starting process read from its disk. The log starts after the index `purged`.
    Found {
        ballot: Option<Ballot>,
        log: Vec<Span>,
        purged: u64,
        /// The last index in the snapshot, 0 without one.
        snapshot: u64,
    },
    /// The process refused to start because it found its data damaged.
    Refused { why: String },
    /// This vote became durable.
    Voted(Ballot),
    /// These log entries became durable.
    Kept { entries: Vec<Span> },
    /// All entries after this index were removed.
    Truncated { after: u64 },
    /// All entries up to and including this index were removed.
    Purged { upto: u64 },
    /// A snapshot is durable, whether built locally or received from a leader.
    Snapshot { last: EntryId },
    /// A write or a sync failed. No later write becomes durable.
    Failed { what: String },
    /// The disk stopped responding.
    Stalled,
    /// The disk responds again.
    Resumed,
    /// The harness damaged a file while the queen was stopped.
    Damaged { file: String, how: String },
    /// An old copy of the queen's data, with the same vote, replaced its log and snapshots.
    RolledBack,
}

/// A message that a queen sends and its recipient relies on, such as a vote or an acknowledgement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Claim {
    /// The queen granted this vote to a candidate.
    Voted(Ballot),
    /// The queen acknowledged to the leader of `term` that their logs match up to `upto`. The harness observes this in
    /// the message, or later in the leader's replication status.
    Matched { term: u64, upto: u64 },
    /// The queen, as leader, reported all entries up to `upto` as committed.
    Committed { upto: EntryId },
    /// The queen, as leader, sent an assignment to a forager. The low bits of the fence are the assignment's log index.
    Dispatched { epoch: u64, fence: u64 },
}

/// A queen's term and log indexes, all from one sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) queen: u16,
    pub(crate) life: u32,
    pub(crate) term: u64,
    /// The last purged index; `None` if the harness cannot observe it.
    pub(crate) purged: Option<u64>,
    /// The last index in the snapshot; `None` if the harness cannot observe it.
    pub(crate) snapshot: Option<u64>,
    pub(crate) applied: u64,
    pub(crate) committed: u64,
    /// The last log index; `None` if the harness cannot observe it.
    pub(crate) last: Option<u64>,
}

/// The voters: one set, or two during a membership change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Membership {
    /// The index of the membership entry or, if observed from outside, the index at which it was observed.
    pub(crate) index: u64,
    pub(crate) voters: Vec<BTreeSet<u16>>,
}
