//! An entry that a leader reports as committed is on a quorum of disks, and in the log of every later leader.

use std::collections::{BTreeMap, BTreeSet};

use super::super::Violation;
use super::super::disks::{self, Disks};
use super::violation;
use crate::history::{Claim, EntryId, Evidence, What, split_identity};

/// The number of low bits of an epoch that hold the Raft term. The higher bits hold the cluster's generation, which a
/// restore raises.
const TERM_BITS: u32 = 48;

pub(super) fn on_a_quorum(evidence: &Evidence) -> Result<(), Violation> {
    let mut disks = Disks::new();
    let voters = disks::all_configurations(evidence);
    for record in &evidence.records {
        disks::replay(&mut disks, &record.what);
        let Some((queen, Claim::Committed { upto }, _)) = disks::claim(&disks, &record.what) else { continue };
        if !disks::is_on_a_quorum(&disks, &voters, *upto) {
            let holds = |voter: &&u16| disks.get(voter).is_some_and(|disk| disk.holds(*upto));
            let on: Vec<&u16> = voters.iter().flatten().filter(holds).collect();
            let what = format!(
                "queen-{queen} reported {upto:?} as committed, but it was only on the disks of {on:?} of {voters:?}"
            );
            return Err(violation(what));
        }
    }
    Ok(())
}

/// Raft's leader completeness: a new leader holds the last entry that was committed in an earlier term.
pub(super) fn in_every_leaders_log(evidence: &Evidence) -> Result<(), Violation> {
    let mut disks = Disks::new();
    let mut committed: BTreeSet<(u64, u64)> = BTreeSet::new(); // (term, index) of each entry
    let mut identities = BTreeMap::new(); // each member's current Raft identity
    for record in &evidence.records {
        if let What::Disk { queen, .. } = &record.what {
            identities.insert(split_identity(*queen).0, *queen);
        }
        disks::replay(&mut disks, &record.what);
        if let Some((_, Claim::Committed { upto }, _)) = disks::claim(&disks, &record.what) {
            committed.insert((upto.term, upto.index));
        }
        let What::Leads { queen, epoch, .. } = &record.what else { continue };
        let term = epoch & ((1 << TERM_BITS) - 1);
        let Some(disk) = identities.get(queen).and_then(|identity| disks.get(identity)) else { continue };
        let last = committed.range(..(term, 0)).next_back().map(|(term, index)| EntryId { index: *index, term: *term });
        if let Some(last) = last.filter(|last| !disk.holds(*last)) {
            let what = format!("queen-{queen} leads in term {term} without {last:?}, which was committed before");
            return Err(violation(what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, claim, disk, sample_with};
    use crate::history::{Claim, DiskStep, EntryId, Span, What};

    #[test]
    fn committing_an_entry_on_only_one_disk_violates_s14() {
        assert_violates(
            "S14",
            &sample_with(|sample| {
                let entries = vec![Span { term: 2, first: 31, last: 31 }];
                sample.add("queen-1", disk(1, DiskStep::Kept { entries }));
                sample.add("queen-1", claim(1, Claim::Committed { upto: EntryId { index: 31, term: 2 } }));
            }),
        );
    }

    #[test]
    fn a_new_leader_that_lacks_a_committed_entry_violates_s14() {
        assert_violates(
            "S14",
            &sample_with(|sample| {
                sample.add("queen-3", disk(3, DiskStep::Truncated { after: 20 }));
                sample.add("queen-3", What::Leads { queen: 3, life: 1, epoch: 3 });
            }),
        );
    }
}
