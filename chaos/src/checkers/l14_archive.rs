//! L14: after its retention, each finished graph is listed in the archive once, with unchanged results and attempts.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The limit from the last fault. It includes the time to read the graphs.
const LIMIT_MS: u64 = 75_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::Archived, LIMIT_MS, "L14 finished graphs are archived")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn a_graph_that_is_missing_from_the_archive_violates_l14() {
        let missed = || What::Reached { goal: Goal::Archived, after_ms: None, last_look: "g@1".into() };
        assert_violates("L14", &sample_with(|sample| sample.add("closing", missed())));
    }
}
