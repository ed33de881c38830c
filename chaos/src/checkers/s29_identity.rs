//! S29: the cluster refuses or repairs old data copies, foreign clusters, wrong clocks and late resubmissions. It
//! reports a log as regressed only if that log was rolled back.

use std::collections::BTreeSet;

use super::Violation;
use crate::history::{DiskStep, Evidence, Goal, What};

const PROPERTY: &str = "S29 identity and time";

const GOALS: [Goal; 4] = [Goal::LogRepaired, Goal::ForeignRefused, Goal::ClusterTime, Goal::Resubmission];

/// The time limit for each of `GOALS`. It allows for an election and a snapshot transfer on slow links.
const LIMIT_MS: u64 = 15_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut rolled_back = BTreeSet::new();
    for record in &evidence.records {
        if let What::Disk { queen, step: DiskStep::RolledBack, .. } = &record.what {
            rolled_back.insert(queen);
        } else if let What::Regressed { queen } = &record.what
            && !rolled_back.contains(queen)
        {
            return Err(Violation::new(
                PROPERTY,
                format!("queen-{queen} is reported as regressed but was not rolled back"),
            ));
        } else if let What::Reached { goal, after_ms, last_look } = &record.what
            && GOALS.contains(goal)
            && after_ms.is_none_or(|after_ms| after_ms > LIMIT_MS)
        {
            return Err(Violation::new(PROPERTY, format!("{goal:?} was not reached in {LIMIT_MS} ms: {last_look}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::sample::{assert_violates, sample_with};

    #[test]
    fn falsely_reporting_that_a_queen_lost_entries_violates_s29() {
        assert_violates("S29", &sample_with(|sample| sample.add("logs", What::Regressed { queen: 2 })));
    }

    #[test]
    fn failing_to_handle_old_data_a_foreign_cluster_a_wrong_clock_or_a_resubmission_violates_s29() {
        for goal in GOALS {
            assert_violates(
                "S29",
                &sample_with(|sample| {
                    sample.add("nemesis", What::Reached { goal, after_ms: None, last_look: String::new() });
                }),
            );
        }
    }
}
