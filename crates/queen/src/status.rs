//! Status checks on the leader and the local replica that need no network request.

use std::time::Duration;

use antfarm_api::views::{Checkpoint, MemberRedundancy, Redundancy};
use antfarm_model::MemberId;
use antfarm_replication::{Leadership, ReplicaStatus};
use antfarm_scheduler::{Rule, State};

use crate::convert::hex;
use crate::shared::Shared;

/// After this long without contact, a queen assumes that it is missing commits. This exceeds a normal election's
/// duration.
const MAX_SILENCE: Duration = Duration::from_secs(2);

impl Shared {
    /// Whether the replica takes itself for the leader. No quorum need have confirmed that.
    pub(crate) fn is_presumed_leader(&self) -> bool {
        matches!(*self.replica.leadership().borrow(), Leadership::Leading { .. })
    }

    /// The leader's id, if this queen has had recent contact with the leader or is itself a leader with a quorum.
    pub(crate) fn confirmed_leader(&self, status: &ReplicaStatus) -> Option<MemberId> {
        status.leader.filter(|leader| {
            if *leader == status.member { self.is_confirmed_leader() } else { self.is_receiving_commits() }
        })
    }

    /// Whether this queen leads and has not lost its quorum.
    pub(crate) fn may_commit(&self) -> bool {
        let replica = &self.replica;
        let leads = self.is_presumed_leader();
        leads && !replica.has_lost_quorum()
    }

    /// Whether commits reach this queen: it leads a quorum, or had recent contact with a leader. Never if its data is
    /// wrong or gone.
    pub(crate) fn is_receiving_commits(&self) -> bool {
        let replica = &self.replica;
        let is_recent = |ago| ago < MAX_SILENCE + replica.latency().failover();
        let leadership = *replica.leadership().borrow();
        match leadership {
            _ if replica.health().is_barred() => false,
            Leadership::Leading { .. } => replica.quorum_acked().is_none_or(is_recent) || !replica.has_lost_quorum(),
            Leadership::Following { .. } => replica.leader_heard().is_some_and(is_recent),
        }
    }

    /// Whether this queen leads, and a quorum has recently acknowledged its leadership.
    pub(crate) fn is_confirmed_leader(&self) -> bool {
        self.may_commit() && self.replica.quorum_acked().is_some()
    }

    pub(crate) fn redundancy(&self) -> Redundancy {
        let found = self.replica.redundancy();
        let spares = found.members.values().filter(|role| role.is_spare && role.is_alive && role.replaces.is_none());
        let members = found.members.iter().map(|(id, role)| MemberRedundancy {
            id: id.0,
            generation: role.generation,
            connected: role.is_alive,
            spare: role.is_spare,
            replaces: role.replaces.map(|id| id.0),
        });
        Redundancy {
            failure_tolerance: found.failure_tolerance.map(|voters| voters as u64),
            spares: spares.count() as u64,
            spare_after_ms: self.options.repair().spare_after.as_millis().try_into().unwrap_or(u64::MAX),
            self_repair: self.options.repair_enabled
                && Rule::Repairs.applies_at(self.replica.read(State::feature_level)),
            members: members.collect(),
        }
    }

    pub(crate) fn checkpoints(&self) -> Vec<Checkpoint> {
        let digests = self.replica.checkpoints().digests().into_iter();
        digests.map(|(index, digest)| Checkpoint { index: index.0, digest: hex(&digest) }).collect()
    }
}
