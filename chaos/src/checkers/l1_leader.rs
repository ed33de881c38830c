//! L1: soon after all faults have ended, a quorum acknowledges a leader.

use super::Violation;
use crate::history::{Evidence, Goal, What};

/// The limit from the end of all faults to a linearizable read: five times the runs' longest election timeout (300 ms),
/// doubled for processes that are still starting on a machine with two cores.
pub(super) const LIMIT_MS: u64 = 3_000;

pub(crate) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::Leader, LIMIT_MS, "L1 a leader after healing")
}

/// Checks that the run reached the goal `wanted` within `limit_ms` each time that it waited for that goal.
pub(super) fn check_goal(
    evidence: &Evidence,
    wanted: Goal,
    limit_ms: u64,
    property: &'static str,
) -> Result<(), Violation> {
    for record in &evidence.records {
        let What::Reached { goal, after_ms, last_look } = &record.what else { continue };
        if *goal == wanted && after_ms.is_none_or(|after| after > limit_ms) {
            let took = after_ms.map_or_else(|| "was not reached".to_owned(), |after| format!("took {after} ms"));
            return Err(Violation::new(property, format!("it {took}, but the limit is {limit_ms} ms; {last_look}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn no_leader_after_healing_violates_l1() {
        assert_violates(
            "L1",
            &sample_with(|sample| {
                sample.add("closing", What::Reached { goal: Goal::Leader, after_ms: None, last_look: "none".into() });
            }),
        );
    }
}
