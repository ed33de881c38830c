//! How many more failures a cluster can survive, as one replica sees it.

use std::collections::BTreeMap;

use antfarm_model::MemberId;

use crate::membership::is_voter;
use crate::raft_id::RaftId;
use crate::transport::Context;
use crate::types::Membership;

/// A cluster's redundancy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redundancy {
    /// How many of the responding voters may fail at once. `None` if no majority responds.
    pub failure_tolerance: Option<usize>,
    /// This replica's own generation.
    pub generation: u16,
    /// The members of the effective configuration.
    pub members: BTreeMap<MemberId, MemberRole>,
}

/// A member's part in repairs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberRole {
    /// How often the member has replaced its disk.
    pub generation: u16,
    /// Whether the member responds under its Raft id.
    pub is_alive: bool,
    /// Whether the member is a learner that is marked as a spare.
    pub is_spare: bool,
    /// The voter whose place this learner is taking. After a lost disk, that is the member itself.
    pub replaces: Option<MemberId>,
}

impl Redundancy {
    pub(crate) fn of(membership: &Membership, Context { identity, timing, health, .. }: &Context) -> Self {
        let has_data = |id: RaftId| !health.flaws(id.member()).iter().any(|flaw| flaw.bars_leading());
        let alive = membership.voter_ids().map(RaftId).filter(|id| timing.is_alive(*id) && has_data(*id)).count();
        let members = membership.nodes().map(|(id, member)| {
            let id = RaftId(*id);
            let is_learner = !is_voter(membership, id);
            let role = MemberRole {
                generation: id.generation(),
                is_alive: timing.is_alive(id),
                is_spare: member.is_spare && is_learner,
                replaces: member.replaces.filter(|_| is_learner).map(RaftId::member),
            };
            (id.member(), role)
        });
        Self {
            failure_tolerance: alive.checked_sub(membership.voter_ids().count() / 2 + 1),
            generation: identity.id.generation(),
            members: members.collect(),
        }
    }
}
