//! L17: a forager on a copy of the store is not used, and a store that lacks committed outputs raises an alarm.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The marker is renewed every 30 s, and missing outputs are looked for again after the same time.
const LIMIT_MS: u64 = 45_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::CopyNoticed, LIMIT_MS, "L17 a copy of the store is noticed")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn a_copy_that_passes_for_the_store_violates_l17() {
        let missed = || What::Reached { goal: Goal::CopyNoticed, after_ms: None, last_look: "same".into() };
        assert_violates("L17", &sample_with(|sample| sample.add("closing", missed())));
    }
}
