//! L16: the cluster keeps accepting work while a minority of the queens is half broken.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal};

/// The time within which the product promises that work continues.
const LIMIT_MS: u64 = 5_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::WorkContinues, LIMIT_MS, "L16 a half-broken queen")
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What};

    #[test]
    fn a_submission_that_waits_for_more_than_five_seconds_violates_l16() {
        let late = || What::Reached { goal: Goal::WorkContinues, after_ms: Some(5_001), last_look: String::new() };
        assert_violates("L16", &sample_with(|sample| sample.add("nemesis", late())));
    }
}
