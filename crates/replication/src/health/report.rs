//! What a member sends to its peers about its health. The format belongs to protocol version 4.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_model::MemberId;
use serde::{Deserialize, Serialize};

use super::{Acceptance, Flaw};

/// Something that a member keeps trying.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Check {
    /// An exchange of reports at a peer's Raft address.
    Raft(MemberId),
    /// A large message to a peer's Raft address.
    LargeMessage(MemberId),
    /// A large request and response at a peer's HTTP address.
    Api(MemberId),
    /// On the leader: progress in sending the entries that are not committed.
    Commit,
    /// Applying the next committed entry.
    Apply,
    /// Completing the next write to the log.
    Disk,
    /// Finishing an iteration of the leader task, which also runs on followers.
    LeaderTask,
    /// Finding the cluster's marker in the object store.
    Store,
}

/// A queen's foragers and load.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// The foragers whose heartbeats arrive without the help of another queen.
    pub foragers: u32,
    /// The foragers whose heartbeats another queen relays.
    pub relayed_foragers: u32,
    /// Whether the queen moves so much data that queues on its link can explain a delay.
    pub is_busy: bool,
    /// Whether a drill's fault is active.
    pub has_drill_fault: bool,
}

/// A leadership that ended because of a flaw.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// The term that ended.
    pub term: u64,
    /// Its leader.
    pub former: MemberId,
    /// The worst flaw that a successor did not have.
    pub flaw: Flaw,
    /// Whether a drill caused the flaw.
    pub by_drill: bool,
    /// The time since then.
    pub age: Duration,
}

/// One member's observations. It stays well below the size of a packet, so that it arrives despite a wrong MTU.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// How long each check has been running without success, counting only the time in which the process ran.
    pub(super) failing: BTreeMap<Check, Duration>,
    /// The time in which a quorum responds to a small message.
    pub(super) round_trip: Duration,
    /// For each peer, how many of its latest responses took much longer than the fastest of them.
    pub(super) late: BTreeMap<MemberId, usize>,
    pub(super) activity: Activity,
    pub(super) data_flaws: BTreeSet<Flaw>,
    pub(super) allows_repairs: bool,
    /// The member's release. Only the digests of equal releases are comparable.
    pub(super) version: String,
    /// The first bytes of the recent state digests, by log index.
    pub(super) digests: BTreeMap<u64, [u8; 8]>,
    /// If the member leads: the term, and the cause of its election.
    pub(super) leads: Option<(u64, String)>,
    pub(super) replacement: Option<Replacement>,
    pub(super) acceptance: Acceptance,
}

impl Report {
    /// Whether the member's delays may come from work that any successor would take over.
    pub(super) fn is_busy_leader(&self) -> bool {
        self.activity.is_busy && self.leads.is_some()
    }

    pub(super) fn failing_for(&self, check: Check) -> Duration {
        self.failing.get(&check).copied().unwrap_or_default()
    }

    /// A report in which no part is empty.
    #[cfg(test)]
    pub(crate) fn sample() -> Box<Self> {
        let age = Duration::from_millis(1_500);
        Box::new(Self {
            failing: [(Check::Api(MemberId(2)), age), (Check::Store, age)].into(),
            late: [(MemberId(3), 2)].into(),
            data_flaws: [Flaw::DamagedFiles].into(),
            version: "0.3.0".to_owned(),
            digests: [(300, [7; 8])].into(),
            leads: Some((7, "a transfer".to_owned())),
            replacement: Some(Replacement { term: 6, former: MemberId(1), flaw: Flaw::Api, by_drill: false, age }),
            ..Self::default()
        })
    }
}

impl Check {
    pub(super) fn peer(self) -> Option<MemberId> {
        match self {
            Self::Raft(peer) | Self::LargeMessage(peer) | Self::Api(peer) => Some(peer),
            Self::Commit | Self::Apply | Self::Disk | Self::LeaderTask | Self::Store => None,
        }
    }
}
