//! S3: a leader dispatches only committed assignments.

use std::collections::BTreeSet;

use super::disks::{self, Disks};
use super::{Fact, Violation};
use crate::history::{Claim, EntryId, Evidence};

/// The number of low bits of a fence that hold the assignment's log index. The higher bits hold the cluster's
/// generation, which a restore raises.
const INDEX_BITS: u32 = 48;

/// Checks that each dispatched assignment's entry is on a quorum of disks. Needs the simulator's disk records.
pub(super) fn check_claims(evidence: &Evidence) -> Result<(), Violation> {
    let (mut disks, voters) = (Disks::new(), disks::all_configurations(evidence));
    for record in &evidence.records {
        disks::replay(&mut disks, &record.what);
        let Some((queen, Claim::Dispatched { epoch, fence }, _)) = disks::claim(&disks, &record.what) else { continue };
        let index = fence & ((1 << INDEX_BITS) - 1);
        // A fence has no term, so try each term stored at its index. Term 0 covers an entry that is only in snapshots.
        let terms: BTreeSet<u64> = disks.values().filter_map(|disk| disk.log.get(&index).copied()).chain([0]).collect();
        if !terms.into_iter().any(|term| disks::is_on_a_quorum(&disks, &voters, EntryId { index, term })) {
            let what =
                format!("queen-{queen} sent the attempt of fence {fence} in epoch {epoch}, which is not committed");
            return Err(Violation::new("S3 commit before dispatch", what));
        }
    }
    Ok(())
}

pub(super) fn check(facts: &[Fact]) -> Result<(), Violation> {
    for fact in facts {
        if let Fact::Dispatched { attempt, committed: false, .. } = fact {
            return Err(Violation::new(
                "S3 commit before dispatch",
                format!("{attempt} was sent before it was committed"),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::s05_single_start::tests::attempt;
    use crate::checkers::sample::{assert_violates, claim, sample_with};

    #[test]
    fn dispatching_an_uncommitted_assignment_violates_s3() {
        let sent = |committed| Fact::Dispatched { epoch: antfarm_model::Epoch(1), attempt: attempt(0, 1), committed };
        assert!(check(&[sent(true)]).is_ok());
        assert!(check(&[sent(true), sent(false)]).is_err());
    }

    #[test]
    fn dispatch_before_a_quorum_has_synced_violates_s3() {
        let dispatched = crate::history::Claim::Dispatched { epoch: 2, fence: 31 };
        assert_violates("S3", &sample_with(|sample| sample.add("queen-1", claim(1, dispatched))));
    }

    #[test]
    fn starting_a_program_without_an_assignment_violates_s3() {
        assert_violates("S3", &sample_with(|sample| sample.run_again("write", 22)));
    }
}
