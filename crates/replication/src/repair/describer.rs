//! Describes this replica in response to an inquiry.

use std::sync::Arc;

use crate::core::RaftCore;
use crate::identity::is_empty;
use crate::membership::raft_id;
use crate::raft_id::RaftId;
use crate::transport::{Context, DescriptionV3, SenderV3};

pub(crate) struct Describer {
    pub(crate) core: Arc<RaftCore>,
    /// The value of [`RepairConfig::enabled`](super::RepairConfig::enabled).
    pub(crate) is_enabled: bool,
}

impl Describer {
    pub(crate) fn describe(&self, sender: RaftId) -> DescriptionV3 {
        let core = &self.core;
        let Context { identity, lineage, removed, timing, leader_contact, .. } = &*core.context;
        if identity.id.generation() == 0 && is_empty(core.engine.as_ref()) {
            return DescriptionV3::Empty { disk: identity.disk, max_level: core.context.levels.supported.0 };
        }
        let stored = core.metrics.configuration();
        if stored.nodes().next().is_none() {
            return DescriptionV3::Starting;
        }
        // A repaired replica replays the restore too, but does not find its own id in that configuration.
        if lineage.is_restored()
            && lineage.applied_uid().borrow().is_none()
            && stored.get_node(&identity.id.0).is_some()
        {
            return DescriptionV3::Restored;
        }
        let id = raft_id(stored.membership(), sender.member());
        let sender = match stored.get_node(&id.0) {
            None if removed.has_left(id.member()) => SenderV3::Removed,
            None => SenderV3::Unknown,
            Some(_) if timing.is_alive(id) => SenderV3::Alive,
            Some(_) if id.next().is_none() => SenderV3::Exhausted,
            Some(_) => SenderV3::Silent,
        };
        let has_leader = if core.seems_to_lead() {
            timing.has_quorum()
        } else {
            leader_contact.ago().is_some_and(|ago| ago < timing.contact_timeout())
        };
        DescriptionV3::Member { has_leader, allows_repairs: self.is_enabled && core.feed.stores_repairs(), sender }
    }
}
