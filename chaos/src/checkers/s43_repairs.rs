//! S43: repairs run one at a time, never bring back a retired Raft identity, and finish after the faults.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal, What, split_identity};

const PROPERTY: &str = "S43 repairs";

/// The time limit for an election, an upgrade and two repairs, one of which may have to begin again.
const LIMIT_MS: u64 = 30_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut configurations: BTreeMap<u64, BTreeSet<u16>> = BTreeMap::new();
    for record in &evidence.records {
        if let What::Members { membership, .. } = &record.what {
            configurations.insert(membership.index, membership.voters.iter().flatten().copied().collect());
        }
    }
    // The initial members that return in a later generation. While such a member is no voter, it is under repair.
    let identities = configurations.values().flatten().map(|voter| split_identity(*voter));
    let initial = 1..=evidence.plan().map_or(0, |plan| plan.queens);
    let repaired: BTreeSet<u16> = identities
        .filter(|(member, generation)| *generation > 0 && initial.contains(member))
        .map(|(id, _)| id)
        .collect();
    let (mut before, mut retired) = (&BTreeSet::new(), BTreeSet::new());
    for (index, voters) in &configurations {
        let members = voters.iter().map(|voter| split_identity(*voter).0).collect();
        let missing: Vec<_> = repaired.difference(&members).collect();
        if missing.len() > 1 {
            return Err(Violation::new(PROPERTY, format!("at index {index}, queens {missing:?} are under repair")));
        }
        if members.len() < voters.len() || !voters.is_disjoint(&retired) {
            return Err(Violation::new(PROPERTY, format!("at index {index}, {voters:?} has a retired identity")));
        }
        retired.extend(before.difference(voters));
        before = voters;
    }
    check_goal(evidence, Goal::Redundant, LIMIT_MS, PROPERTY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::sample::sample_with;
    use crate::history::Membership;

    fn is_sound(configurations: &[&[u16]]) -> bool {
        let evidence = sample_with(|sample| {
            for (index, voters) in (9_000..).zip(configurations) {
                let membership = Membership { index, voters: vec![voters.iter().copied().collect()] };
                sample.add("queen-1", What::Members { queen: 1, membership });
            }
        });
        check(&evidence).is_ok()
    }

    #[test]
    fn overlapping_repairs_and_returning_identities_violate_s43() {
        assert!(is_sound(&[&[1, 2], &[1, 2, 103], &[1, 103], &[1, 102, 103]]));
        assert!(!is_sound(&[&[1, 2], &[1], &[1, 103], &[1, 102, 103]]));
        assert!(!is_sound(&[&[1, 2], &[1, 2, 3]]));
        assert!(!is_sound(&[&[1, 2, 3, 103]]));
    }
}
