//! Computes the configuration that results from a change. Pure: no I/O and no clock.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::MemberId;

use crate::error::ChangeError;
use crate::member::{Member, RaftMember};
use crate::membership::Change;
use crate::raft_id::RaftId;
use crate::types::Membership;

/// The maximum number of members. It includes learners, which cost the leader as much as voters.
const MAX_MEMBERS: usize = 16;

/// Returns the next configuration, or `None` if the change is already in effect.
pub(super) fn next(
    current: &Membership,
    removed: &BTreeSet<MemberId>,
    change: &Change,
) -> Result<Option<Membership>, ChangeError> {
    let mut draft = Draft::of(current);
    let Draft { voters, members } = &mut draft;
    match change {
        Change::Add { id, member } => {
            if let Some(known) = members.get(&raft_id(current, *id).0).map(RaftMember::addresses) {
                return if known == *member { Ok(None) } else { Err(ChangeError::IdTaken { id: *id, member: known }) };
            }
            if removed.contains(id) {
                return Err(ChangeError::WasRemoved(*id));
            }
            check_room(members, member)?;
            members.insert(id.0, member.into());
        }
        Change::Promote { id } => {
            if !voters.insert(find(current, removed, *id)?.0.0) {
                return Ok(None);
            }
        }
        Change::Move { id, member } => {
            let (id, known) = find(current, removed, *id)?;
            if known.addresses() == *member {
                return Ok(None);
            }
            members.remove(&id.0);
            check_room(members, member)?;
            members.insert(id.0, known.moved_to(member));
        }
        Change::Remove { id: member, .. } => {
            let (id, _) = match find(current, removed, *member) {
                Err(ChangeError::WasRemoved(_)) => return Ok(None),
                found => found?,
            };
            voters.remove(&id.0);
            members.remove(&id.0);
            if voters.is_empty() {
                return Err(ChangeError::LastVoter(*member));
            }
        }
    }
    Ok(Some(draft.finish()))
}

/// A configuration that is being changed.
pub(crate) struct Draft {
    pub(crate) voters: BTreeSet<u64>,
    pub(crate) members: BTreeMap<u64, RaftMember>,
}

impl Draft {
    pub(crate) fn of(current: &Membership) -> Self {
        let members = current.nodes().map(|(id, member)| (*id, member.clone())).collect();
        Self { voters: current.voter_ids().collect(), members }
    }

    pub(crate) fn finish(self) -> Membership {
        Membership::new(vec![self.voters], self.members).expect("every voter is a member, and one is left")
    }
}

/// `current` with the record of member `id` changed.
pub(crate) fn edited(current: &Membership, id: RaftId, edit: impl FnOnce(&mut RaftMember)) -> Membership {
    let mut draft = Draft::of(current);
    draft.members.entry(id.0).and_modify(edit);
    draft.finish()
}

pub(crate) fn is_voter(current: &Membership, id: RaftId) -> bool {
    current.voter_ids().any(|voter| voter == id.0)
}

/// The Raft id that `member` has in a configuration, or would get if it were added.
pub(crate) fn raft_id(current: &Membership, member: MemberId) -> RaftId {
    current.nodes().map(|(id, _)| RaftId(*id)).find(|id| id.member() == member).unwrap_or(RaftId::first(member))
}

pub(super) fn find<'a>(
    current: &'a Membership,
    removed: &BTreeSet<MemberId>,
    member: MemberId,
) -> Result<(RaftId, &'a RaftMember), ChangeError> {
    let id = raft_id(current, member);
    match current.get_node(&id.0) {
        Some(known) => Ok((id, known)),
        None if removed.contains(&member) => Err(ChangeError::WasRemoved(member)),
        None => Err(ChangeError::Unknown(member)),
    }
}

/// Fails if another member has one of the addresses, or the cluster is full.
fn check_room(members: &BTreeMap<u64, RaftMember>, member: &Member) -> Result<(), ChangeError> {
    for (other, known) in members {
        for address in [&member.raft, &member.http] {
            if *address == known.raft || *address == known.http {
                return Err(ChangeError::AddressTaken { address: address.clone(), id: RaftId(*other).member() });
            }
        }
    }
    if members.len() >= MAX_MEMBERS {
        return Err(ChangeError::TooMany(MAX_MEMBERS));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64) -> Member {
        Member { raft: format!("r:{id}"), http: format!("h:{id}") }
    }

    /// A membership with voters 1 to 3 and learner 4.
    fn current() -> Membership {
        let members: BTreeMap<u64, RaftMember> = (1..=4).map(|id| (id, (&member(id)).into())).collect();
        Membership::new(vec![BTreeSet::from([1, 2, 3])], members).expect("it is sound")
    }

    fn add(id: u64, member: Member) -> Change {
        Change::Add { id: MemberId(id), member }
    }

    fn remove(id: u64) -> Change {
        Change::Remove { id: MemberId(id), forced: false }
    }

    /// The ids of the voters and of the learners.
    type Members = (Vec<u64>, Vec<u64>);

    /// The voters and learners after `change`, given that member 9 was removed earlier.
    fn after(change: &Change) -> Result<Option<Members>, ChangeError> {
        let next = next(&current(), &BTreeSet::from([MemberId(9)]), change)?;
        Ok(next.map(|next| (next.voter_ids().collect(), next.non_write_voter_ids().collect())))
    }

    #[test]
    fn each_membership_change_affects_exactly_one_member() {
        assert_eq!(after(&add(5, member(5))), Ok(Some((vec![1, 2, 3], vec![4, 5]))));
        assert_eq!(after(&Change::Promote { id: MemberId(4) }), Ok(Some((vec![1, 2, 3, 4], vec![]))));
        assert_eq!(after(&remove(4)), Ok(Some((vec![1, 2, 3], vec![]))));
        assert_eq!(after(&remove(2)), Ok(Some((vec![1, 3], vec![4]))));
    }

    #[test]
    fn a_membership_change_that_is_already_in_effect_is_a_no_op() {
        for change in [add(4, member(4)), add(1, member(1)), Change::Promote { id: MemberId(1) }, remove(9)] {
            assert_eq!(after(&change), Ok(None), "{change:?}");
        }
    }

    #[test]
    fn adding_a_member_with_a_used_id_or_address_is_refused() {
        assert_eq!(after(&add(9, member(9))), Err(ChangeError::WasRemoved(MemberId(9))));
        let moved = ChangeError::IdTaken { id: MemberId(4), member: member(4) };
        assert_eq!(after(&add(4, member(5))), Err(moved));
        let mut shared = member(5);
        shared.http = "r:2".into();
        let taken = ChangeError::AddressTaken { address: "r:2".into(), id: MemberId(2) };
        assert_eq!(after(&add(5, shared)), Err(taken));
    }

    #[test]
    fn a_member_cannot_move_to_another_members_address() {
        let moved = |id, to| after(&Change::Move { id: MemberId(id), member: member(to) });
        assert_eq!(moved(1, 5), Ok(Some((vec![1, 2, 3], vec![4]))));
        assert_eq!(moved(1, 1), Ok(None));
        assert_eq!(moved(1, 2), Err(ChangeError::AddressTaken { address: "r:2".into(), id: MemberId(2) }));
        assert_eq!(moved(7, 7), Err(ChangeError::Unknown(MemberId(7))));
    }

    #[test]
    fn a_non_member_cannot_be_promoted_or_removed() {
        assert_eq!(after(&remove(7)), Err(ChangeError::Unknown(MemberId(7))));
        assert_eq!(after(&Change::Promote { id: MemberId(7) }), Err(ChangeError::Unknown(MemberId(7))));
        assert_eq!(after(&Change::Promote { id: MemberId(9) }), Err(ChangeError::WasRemoved(MemberId(9))));
    }

    #[test]
    fn the_last_voter_cannot_be_removed() {
        let alone = Membership::new(vec![BTreeSet::from([1])], Draft::of(&current()).members);
        let refused = next(&alone.expect("it is sound"), &BTreeSet::new(), &remove(1));
        assert_eq!(refused, Err(ChangeError::LastVoter(MemberId(1))));
    }
}
