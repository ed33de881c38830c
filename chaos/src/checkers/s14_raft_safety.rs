//! S14: Raft's safety properties: one vote per term, matching logs, commits on a quorum, and leader completeness.

mod committed;
mod logs;
mod positions;
mod votes;

use super::Violation;
use crate::history::Evidence;

const PROPERTY: &str = "S14 Raft safety";

/// Checks each Raft property in turn. A check passes if the history lacks the internal records that it needs.
pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    votes::one_in_a_term(evidence)?;
    positions::in_order(evidence)?;
    positions::never_decrease(evidence)?;
    logs::one_entry_at_an_index(evidence)?;
    logs::match_each_other(evidence)?;
    committed::on_a_quorum(evidence)?;
    committed::in_every_leaders_log(evidence)
}

fn violation(what: String) -> Violation {
    Violation::new(PROPERTY, what)
}
