//! L10: on slow links and disks within the supported limits, the leader stays, requests succeed, and failover works.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The time limit for all steps of `sim/slow.rs` together.
const STEPS_LIMIT_MS: u64 = 180_000;

/// The time limit from the leader's failure to an acknowledged write. It allows for two split votes.
const FAILOVER_LIMIT_MS: u64 = 15_000;

/// The time limit for a returning queen to catch up. It allows for a restart and two snapshots of about 1.3 MB.
const CATCH_UP_LIMIT_MS: u64 = 30_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::SlowFailover, FAILOVER_LIMIT_MS, "L10 failover on slow links and disks")?;
    check_goal(evidence, Goal::SlowCatchUp, CATCH_UP_LIMIT_MS, "L10 catch-up on slow links and disks")?;
    check_goal(evidence, Goal::SlowStable, STEPS_LIMIT_MS, "L10 stability on slow links and disks")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn an_unstable_leader_a_late_failover_or_no_catch_up_on_slow_links_violates_l10() {
        for (goal, after_ms) in
            [(Goal::SlowStable, None), (Goal::SlowFailover, Some(15_001)), (Goal::SlowCatchUp, None)]
        {
            assert_violates(
                "L10",
                &sample_with(|sample| {
                    sample.add("nemesis", What::Reached { goal, after_ms, last_look: String::new() });
                }),
            );
        }
    }
}
