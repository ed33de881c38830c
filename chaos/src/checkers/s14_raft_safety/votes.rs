//! A queen votes at most once per term, and never in a lower term than before, even across restarts.

use std::collections::BTreeMap;

use super::super::Violation;
use super::violation;
use crate::history::{Ballot, Claim, DiskStep, Evidence, What};

pub(super) fn one_in_a_term(evidence: &Evidence) -> Result<(), Violation> {
    let mut cast: BTreeMap<(u16, u64), u16> = BTreeMap::new();
    let mut written: BTreeMap<u16, u64> = BTreeMap::new();
    for record in &evidence.records {
        let Some((queen, ballot, is_on_disk)) = ballot(&record.what) else { continue };
        let former = *cast.entry((queen, ballot.term)).or_insert(ballot.candidate);
        if former != ballot.candidate {
            let what = format!(
                "in term {} queen-{queen} voted for queen-{former} and for queen-{}",
                ballot.term, ballot.candidate
            );
            return Err(violation(what));
        }
        let highest = written.entry(queen).or_default();
        if is_on_disk && ballot.term < *highest {
            let what = format!("queen-{queen} voted in term {} after it had voted in term {highest}", ballot.term);
            return Err(violation(what));
        }
        if is_on_disk {
            *highest = ballot.term;
        }
    }
    Ok(())
}

/// The queen and ballot of a vote record. The flag is true for a vote written to disk, and false for a vote sent to a
/// candidate.
fn ballot(what: &What) -> Option<(u16, Ballot, bool)> {
    if let What::Disk { queen, step: DiskStep::Voted(ballot), .. } = what {
        Some((*queen, *ballot, true))
    } else if let What::Claim { queen, claim: Claim::Voted(ballot), .. } = what {
        Some((*queen, *ballot, false))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, disk, sample_with};
    use crate::history::{Ballot, DiskStep};

    #[test]
    fn two_votes_in_one_term_violate_s14() {
        assert_violates(
            "S14",
            &sample_with(|sample| sample.add("queen-2", disk(2, DiskStep::Voted(Ballot { term: 2, candidate: 2 })))),
        );
    }

    #[test]
    fn voting_in_a_lower_term_than_before_violates_s14() {
        assert_violates(
            "S14",
            &sample_with(|sample| sample.add("queen-2", disk(2, DiskStep::Voted(Ballot { term: 1, candidate: 3 })))),
        );
    }
}
