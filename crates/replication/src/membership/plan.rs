//! Computes the configuration that results from a change. Pure: no I/O and no clock.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::MemberId;

use crate::error::ChangeError;
use crate::member::Member;
use crate::membership::Change;
use crate::types::Membership;

/// The maximum number of members. It includes learners, which cost the leader as much as voters.
const MAX_MEMBERS: usize = 16;

/// Returns the next configuration, or `None` if the change is already in effect.
pub(super) fn next(
    current: &Membership,
    removed: &BTreeSet<MemberId>,
    change: &Change,
) -> Result<Option<Membership>, ChangeError> {
    let mut voters: BTreeSet<u64> = current.voter_ids().collect();
    let mut members: BTreeMap<u64, Member> = current.nodes().map(|(id, member)| (*id, member.clone())).collect();
    match change {
        Change::Add { id, member } => {
            if !may_be_added(&members, removed, *id, member)? {
                return Ok(None);
            }
            members.insert(id.0, member.clone());
        }
        Change::Promote { id } => {
            check_is_member(&members, removed, *id)?;
            if !voters.insert(id.0) {
                return Ok(None);
            }
        }
        Change::Move { id, member } => {
            check_is_member(&members, removed, *id)?;
            if members.remove(&id.0).as_ref() == Some(member) {
                return Ok(None);
            }
            may_be_added(&members, removed, *id, member)?;
            members.insert(id.0, member.clone());
        }
        Change::Remove { id, .. } => {
            if removed.contains(id) {
                return Ok(None);
            }
            check_is_member(&members, removed, *id)?;
            voters.remove(&id.0);
            members.remove(&id.0);
            if voters.is_empty() {
                return Err(ChangeError::LastVoter(*id));
            }
        }
    }
    Ok(Some(Membership::new(vec![voters], members).expect("every voter is a member, and one is left")))
}

/// Whether the member is new. Returns false if it already exists with these addresses, and fails on a conflict or if
/// the cluster is full.
fn may_be_added(
    members: &BTreeMap<u64, Member>,
    removed: &BTreeSet<MemberId>,
    id: MemberId,
    member: &Member,
) -> Result<bool, ChangeError> {
    if removed.contains(&id) {
        return Err(ChangeError::WasRemoved(id));
    }
    if let Some(known) = members.get(&id.0) {
        let is_same = known == member;
        return if is_same { Ok(false) } else { Err(ChangeError::IdTaken { id, member: known.clone() }) };
    }
    for (other, known) in members {
        for address in [&member.raft, &member.http] {
            if *address == known.raft || *address == known.http {
                return Err(ChangeError::AddressTaken { address: address.clone(), id: MemberId(*other) });
            }
        }
    }
    if members.len() >= MAX_MEMBERS {
        return Err(ChangeError::TooMany(MAX_MEMBERS));
    }
    Ok(true)
}

fn check_is_member(
    members: &BTreeMap<u64, Member>,
    removed: &BTreeSet<MemberId>,
    id: MemberId,
) -> Result<(), ChangeError> {
    if members.contains_key(&id.0) {
        return Ok(());
    }
    Err(if removed.contains(&id) { ChangeError::WasRemoved(id) } else { ChangeError::Unknown(id) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64) -> Member {
        Member { raft: format!("r:{id}"), http: format!("h:{id}") }
    }

    /// A membership with voters 1 to 3 and learner 4.
    fn current() -> Membership {
        let members: BTreeMap<u64, Member> = (1..=4).map(|id| (id, member(id))).collect();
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
        Ok(next.map(|next| (next.voter_ids().collect(), next.learner_ids().collect())))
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
        let alone = Membership::new(vec![BTreeSet::from([1])], BTreeMap::from([(1, member(1)), (2, member(2))]));
        let refused = next(&alone.expect("it is sound"), &BTreeSet::new(), &remove(1));
        assert_eq!(refused, Err(ChangeError::LastVoter(MemberId(1))));
    }
}
