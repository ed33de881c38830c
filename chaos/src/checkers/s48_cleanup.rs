//! S48: after a cancel with clean-up, every `when: always` node of the graph and its started children runs, and no
//! other node is assigned. S31 checks that the clean-up waits for the cancelled programs.

use super::Violation;
use super::runs::{Cancel, check_each};
use super::s13_cancel_wins::check_assignments;
use crate::history::Evidence;

const PROPERTY: &str = "S48 clean-up";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_assignments(evidence, true).map_err(|what| Violation::new(PROPERTY, what))?;
    check_each(evidence, PROPERTY, |run| {
        let mut steps = run.spec.steps.iter().filter(|_| run.cancel == Some(Cancel::WithCleanup));
        steps.try_for_each(|step| run.check_not_dropped(step))
    })
}
