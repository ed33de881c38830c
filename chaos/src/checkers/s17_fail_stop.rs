//! S17: after a failed write, a queen acknowledges, dispatches and stores nothing more, and exits.

use std::collections::BTreeSet;

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{DiskStep, Evidence, Goal, What};

const PROPERTY: &str = "S17 fail-stop";

/// The time limit from a failed write to the exit of a real process, on a loaded machine.
const EXIT_LIMIT_MS: u64 = 10_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut failed = BTreeSet::new();
    for record in &evidence.records {
        if let What::Disk { queen, life, step: DiskStep::Failed { .. } } = &record.what {
            failed.insert((*queen, *life));
        }
        let (queen, life, action) = if let What::Claim { queen, life, claim } = &record.what {
            (*queen, *life, format!("said {claim:?}"))
        } else if let What::Disk { queen, life, step } = &record.what
            && matches!(step, DiskStep::Voted(_) | DiskStep::Kept { .. } | DiskStep::Snapshot { .. })
        {
            (*queen, *life, format!("kept {step:?}"))
        } else {
            continue;
        };
        if failed.contains(&(queen, life)) {
            let what = format!("queen-{queen} {action} in life {life}, after a write to its disk had failed");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    check_goal(evidence, Goal::FailStop, EXIT_LIMIT_MS, PROPERTY)
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, claim, disk, sample_with};
    use crate::history::{Claim, DiskStep, Goal, What};

    #[test]
    fn not_exiting_after_a_failed_write_violates_s17() {
        let missed = What::Reached { goal: Goal::FailStop, after_ms: None, last_look: String::new() };
        assert_violates("S17", &sample_with(|sample| sample.add("fault-1", missed)));
    }

    #[test]
    fn acknowledging_entries_after_a_failed_write_violates_s17() {
        assert_violates(
            "S17",
            &sample_with(|sample| {
                sample.add("queen-2", disk(2, DiskStep::Failed { what: "sync of the log".into() }));
                sample.add("queen-2", claim(2, Claim::Matched { term: 2, upto: 30 }));
            }),
        );
    }
}
