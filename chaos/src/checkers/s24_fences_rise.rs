//! S24: each start of an instance has a higher fence than the previous start, unless its attempts may overlap.

use std::collections::BTreeMap;

use super::{Fact, Violation};
use crate::history::{Evidence, What};

const PROPERTY: &str = "S24 fences rise";

/// An equal fence is a second start of one attempt, which S5 reports.
pub(super) fn check(facts: &[Fact]) -> Result<(), Violation> {
    let mut last = BTreeMap::new();
    for fact in facts {
        if let Fact::Started { attempt, may_overlap: false, .. } = fact
            && let Some(former) = last.insert(attempt.instance, attempt.fence)
            && former > attempt.fence
        {
            let what = format!("{attempt} started after fence {former}");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Checks that a rebuilt cluster's epochs and fences start above all earlier ones in the ledger.
pub(super) fn check_restores(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let (What::Restored(restored), Some(at)) = (&record.what, evidence.wall_ms(record.at_us)) else { continue };
        let mut earlier = evidence.ledger.iter().filter(|line| line.at < at);
        if let Some(line) = earlier.find(|line| line.fence.max(line.epoch) >= restored.base) {
            return Err(Violation::new(
                PROPERTY,
                format!("{line:?} precedes a restore that counts from {}", restored.base),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::s05_single_start::tests::{self as s05_tests, started};
    use crate::checkers::sample::{assert_violates, attempt, change, sample_with};
    use crate::checkers::{Fact, check_facts};
    use crate::history::AttemptStep;

    #[test]
    fn the_core_simulators_facts_are_checked_for_s24() {
        let check = |first, second| {
            let ended = Fact::Ended { attempt: s05_tests::attempt(0, first), at: 5 };
            check_facts(&[started(0, first, 0), ended, started(0, second, 6)]).map_err(|it| it.property())
        };
        assert_eq!(check(1, 2), Ok(()));
        assert_eq!(check(2, 1), Err(super::PROPERTY));
    }

    #[test]
    fn a_later_start_with_a_lower_fence_violates_s24() {
        assert_violates(
            "S24",
            &sample_with(|sample| {
                sample.add_event(6, &change("g1", "write", "assigned", Some(6)));
                sample.run_again("write", 6);
            }),
        );
    }

    #[test]
    fn a_stale_start_that_writes_no_ledger_line_violates_s24() {
        assert_violates(
            "S24",
            &sample_with(|sample| sample.add("forager-1", attempt("write", 6, AttemptStep::Starts { epoch: 2 }))),
        );
    }
}
