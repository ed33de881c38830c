//! L12: without other faults, a restarted queen comes back, and each step of a membership or settings change completes.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The time limit for one step, such as a restart on a loaded machine. It is generous because a debug build checks the
/// whole state after each entry that it replays.
const LIMIT_MS: u64 = 60_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::Maintenance, LIMIT_MS, "L12 maintenance completes")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn a_maintenance_step_that_never_completes_violates_l12() {
        let missed = What::Reached { goal: Goal::Maintenance, after_ms: None, last_look: "not caught up".into() };
        assert_violates("L12", &sample_with(|sample| sample.add("fault-1", missed)));
    }
}
