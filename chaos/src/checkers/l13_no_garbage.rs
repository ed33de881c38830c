//! L13: once the cluster has settled, the objects and working directories that it does not need are deleted.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The limit from the last late write. Nothing announces such a write, and an idle leader sweeps once a minute.
const LIMIT_MS: u64 = 70_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::NoGarbage, LIMIT_MS, "L13 garbage is deleted")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn garbage_that_is_never_deleted_violates_l13() {
        let missed = || What::Reached { goal: Goal::NoGarbage, after_ms: None, last_look: "one object".into() };
        assert_violates("L13", &sample_with(|sample| sample.add("closing", missed())));
    }
}
