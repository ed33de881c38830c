//! L4: when all graphs have ended there is one leader, all queens are equal, all foragers ready, and no attempt is open.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The time limit for settling, from the end of the last graph. It allows for a cancelled attempt to close (a lease of
/// 3 s plus the drift allowance), a lost forager to register again, and a lagging queen to catch up.
const LIMIT_MS: u64 = 15_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::Settled, LIMIT_MS, "L4 a settled cluster after healing")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn a_cluster_that_never_settles_after_its_last_graph_violates_l4() {
        assert_violates(
            "L4",
            &sample_with(|sample| {
                sample.add(
                    "closing",
                    What::Reached { goal: Goal::Settled, after_ms: None, last_look: "one is behind".into() },
                );
            }),
        );
    }
}
