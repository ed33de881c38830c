//! Derives the events of a repair from two successive configurations, so that a failover neither loses nor repeats one.

use antfarm_model::Name;
use antfarm_scheduler::{AccessEvent, Event};

use crate::membership::is_voter;
use crate::raft_id::RaftId;
use crate::types::Membership;

pub(crate) fn events(before: &Membership, after: &Membership) -> Vec<Event> {
    let is_gone = |id: &RaftId| before.get_node(&id.0).is_some() && after.get_node(&id.0).is_none();
    let actions = after.nodes().filter_map(|(id, member)| {
        let id = RaftId(*id);
        let Some(known) = before.get_node(&id.0) else {
            return (id.generation() > 0).then_some(("repair_started", id));
        };
        if is_voter(before, id) {
            None
        } else if is_voter(after, id) {
            member.replaces.map(|_| ("repair_finished", id))
        } else if known.replaces != member.replaces {
            Some((if member.replaces.is_some() { "spare_chosen" } else { "spare_released" }, id))
        } else {
            member.replaces.filter(is_gone).map(|dead| ("member_retired", dead))
        }
    });
    let event = |(action, id): (&str, RaftId)| {
        let action = Name::new(action).expect("actions are names");
        Event::Access(AccessEvent::Announced { action, member: Some(id.member()) })
    };
    actions.map(event).collect()
}
