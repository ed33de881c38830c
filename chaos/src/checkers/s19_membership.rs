//! S19: voters change one at a time or through a joint configuration, and an identity that lost its disk never votes again.
//!
//! All queens must see the same configuration at an index, each configuration must have voters, and the quorums of
//! successive configurations must intersect. This does not check that the reachable members still form a quorum after a
//! change; the product checks that when it gets the request.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;
use super::disks::{self, Disks};
use crate::history::{Claim, DiskStep, Evidence, Membership, NOT_ADMITTED, What, split_identity};

const PROPERTY: &str = "S19 membership";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    configurations_follow(evidence)?;
    no_vote_after_losing_a_disk(evidence)
}

fn configurations_follow(evidence: &Evidence) -> Result<(), Violation> {
    let mut seen: BTreeMap<u64, &Membership> = BTreeMap::new();
    for record in &evidence.records {
        let What::Members { queen, membership } = &record.what else { continue };
        let first = *seen.entry(membership.index).or_insert(membership);
        if first.voters != membership.voters {
            let what = format!(
                "at index {} queen-{queen} has the voters {:?}, another {:?}",
                membership.index, membership.voters, first.voters
            );
            return Err(Violation::new(PROPERTY, what));
        }
    }
    let seen: Vec<&Membership> = seen.into_values().collect();
    if let Some(empty) = seen.iter().find(|one| one.voters.iter().any(BTreeSet::is_empty) || one.voters.is_empty()) {
        return Err(Violation::new(PROPERTY, format!("there are no voters at index {}", empty.index)));
    }
    for pair in seen.windows(2) {
        let [one, other] = pair else { continue };
        if !one.voters.iter().any(|left| other.voters.iter().any(|right| left.symmetric_difference(right).count() <= 1))
        {
            let what =
                format!("the voters {:?} follow {:?}: both could decide without each other", other.voters, one.voters);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Checks that a queen that restarts with an empty disk neither votes nor acknowledges entries under its old id.
fn no_vote_after_losing_a_disk(evidence: &Evidence) -> Result<(), Violation> {
    let (mut disks, mut wiped) = (Disks::new(), BTreeSet::new());
    for record in &evidence.records {
        if let What::Disk { queen, step: DiskStep::Found { ballot, log, purged, snapshot }, .. } = &record.what {
            let is_empty = ballot.is_none() && log.is_empty() && purged.max(snapshot) == &0;
            let had = disks.get(queen).is_some_and(|disk| disk.ballot.is_some() || !disk.entries.is_empty());
            if is_empty && had {
                wiped.insert(*queen)
            } else {
                wiped.remove(queen)
            };
        }
        if let What::Disk {
            queen,
            step: step @ (DiskStep::Voted(_) | DiskStep::Kept { .. } | DiskStep::Snapshot { .. }),
            ..
        } = &record.what
            && let (member, NOT_ADMITTED) = split_identity(*queen)
        {
            let what = format!("queen-{member} stored {step:?} on an empty disk, without a new Raft identity");
            return Err(Violation::new(PROPERTY, what));
        }
        disks::replay(&mut disks, &record.what);
        if let Some((queen, claim @ (Claim::Voted(_) | Claim::Matched { .. }), _)) = disks::claim(&disks, &record.what)
            && wiped.contains(&queen)
        {
            let what = format!("queen-{queen} claimed {claim:?} with an empty disk, under an id that had voted before");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{BALLOT, assert_violates, claim, disk, sample_with};
    use crate::history::{Claim, DiskStep, Membership, NOT_ADMITTED, What, identity};

    fn members(index: u64, voters: &[u16]) -> What {
        let voters = vec![voters.iter().copied().collect()];
        What::Members { queen: 2, membership: Membership { index, voters } }
    }

    #[test]
    fn different_voter_sets_at_one_index_violate_s19() {
        assert_violates("S19", &sample_with(|sample| sample.add("queen-2", members(1, &[1, 2]))));
    }

    #[test]
    fn changing_several_voters_in_one_step_violates_s19() {
        assert_violates("S19", &sample_with(|sample| sample.add("queen-2", members(30, &[1, 4]))));
    }

    #[test]
    fn storing_a_vote_before_admission_violates_s19() {
        let vote = disk(identity(3, NOT_ADMITTED), DiskStep::Voted(BALLOT));
        assert_violates("S19", &sample_with(|sample| sample.add("queen-3", vote)));
    }

    #[test]
    fn voting_after_losing_the_disk_violates_s19() {
        assert_violates(
            "S19",
            &sample_with(|sample| {
                let empty = DiskStep::Found { ballot: None, log: vec![], purged: 0, snapshot: 0 };
                sample.add("queen-3", disk(3, empty));
                sample.add("queen-3", claim(3, Claim::Voted(BALLOT)));
            }),
        );
    }
}
