//! S16: no vote and no entry is acknowledged before it is durable.

use super::Violation;
use super::disks::{self, Disk, Disks};
use crate::history::{Claim, Evidence};

/// Checks that every vote and entry that a queen acknowledges was durable on its disk at some point. An entry need not
/// still be there, because a leader may report an acknowledgement after the entry was truncated.
pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut disks = Disks::new();
    for record in &evidence.records {
        disks::replay(&mut disks, &record.what);
        let Some((queen, claim, disk)) = disks::claim(&disks, &record.what) else { continue };
        if !is_covered(claim, disk) {
            let what = format!(
                "queen-{queen} claimed {claim:?}, but its disk has {:?} and {:?}",
                disk.ballot,
                disk.log.last_key_value()
            );
            return Err(Violation::new("S16 durable before reply", what));
        }
    }
    Ok(())
}

fn is_covered(claim: &Claim, disk: &Disk) -> bool {
    match claim {
        Claim::Voted(ballot) => disk.ballots.contains(ballot),
        Claim::Matched { term, upto } => {
            let at = |term| crate::history::EntryId { index: *upto, term };
            *upto <= disk.compacted() || disk.entries.range(at(0)..=at(*term)).next().is_some()
        }
        Claim::Committed { .. } | Claim::Dispatched { .. } => true,
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, claim, sample_with};
    use crate::history::{Ballot, Claim};

    #[test]
    fn granting_a_vote_before_it_is_durable_violates_s16() {
        assert_violates(
            "S16",
            &sample_with(|sample| sample.add("queen-2", claim(2, Claim::Voted(Ballot { term: 7, candidate: 2 })))),
        );
    }

    #[test]
    fn acknowledging_an_entry_before_it_is_durable_violates_s16() {
        assert_violates(
            "S16",
            &sample_with(|sample| sample.add("queen-2", claim(2, Claim::Matched { term: 2, upto: 31 }))),
        );
    }
}
