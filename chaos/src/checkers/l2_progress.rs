//! L2: soon after there is a leader, a new submission is acknowledged and every acknowledged graph finishes.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The limit from finding a leader to an acknowledged submission: a few round trips and syncs of a busy disk.
const SUBMIT_LIMIT_MS: u64 = 2_000;

/// The limit from finding a leader to the end of the last graph. A silent forager is lost after a lease (3 s), and its
/// work restarts and runs for several seconds. This can happen repeatedly, and all waiting work shares a few slots.
const FINISH_LIMIT_MS: u64 = 45_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::FreshSubmission, SUBMIT_LIMIT_MS, "L2 a fresh submission after healing")?;
    check_goal(evidence, Goal::AllFinal, FINISH_LIMIT_MS, "L2 the end of every graph after healing")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    fn late(goal: Goal, after_ms: u64) -> crate::history::Evidence {
        sample_with(|sample| {
            sample.add("closing", What::Reached { goal, after_ms: Some(after_ms), last_look: String::new() });
        })
    }

    #[test]
    fn a_submission_acknowledged_too_late_violates_l2() {
        assert_violates("L2 a fresh submission", &late(Goal::FreshSubmission, super::SUBMIT_LIMIT_MS + 1));
    }

    #[test]
    fn a_graph_that_finishes_late_violates_l2() {
        assert_violates("L2 the end", &late(Goal::AllFinal, super::FINISH_LIMIT_MS + 1));
    }
}
