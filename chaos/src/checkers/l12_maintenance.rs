//! L12: without other faults, a restarted queen comes back, and each step of a membership or settings change completes.

use super::Violation;
use super::l1_leader::reached;
use crate::history::{Evidence, Goal};

/// The time limit for one step, such as a restart on a loaded machine. It is generous because a debug build checks the
/// whole state after each entry that it replays.
const WITHIN_MS: u64 = 60_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    reached(evidence, Goal::Maintenance, WITHIN_MS, "L12 maintenance completes")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{finds, with};
    use crate::history::{Goal, What};

    #[test]
    fn a_maintenance_step_that_never_completes_violates_l12() {
        let missed = What::Reached { goal: Goal::Maintenance, after_ms: None, last_look: "not caught up".into() };
        finds("L12", &with(|sample| sample.add("fault-1", missed)));
    }
}
