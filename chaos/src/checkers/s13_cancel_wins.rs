//! S13: once a cancellation is acknowledged, nothing more of that graph is assigned, unless a retry starts another run.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, LineKind, SCHEDULED_CLEANUP};

const PROPERTY: &str = "S13 cancel wins";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_assignments(evidence, false).map_err(|what| Violation::new(PROPERTY, what))
}

/// Checks the cancellations with `cleanup`, which spare only the clean-up nodes, or those without.
///
/// Compares each assignment's log index (its fence) with the index in the response to the cancellation. The response's
/// index is never below that of the cancellation's own log entry.
pub(super) fn check_assignments(evidence: &Evidence, cleanup: bool) -> Result<(), String> {
    let mut cancelled: BTreeMap<(&str, usize), u64> = BTreeMap::new();
    for success in evidence.succeeded() {
        if let Some((graph, _)) = evidence.cancellation(&success.op.call).filter(|(_, with)| *with == cleanup) {
            let index = cancelled.entry((graph, evidence.run_at(graph, success.index))).or_insert(success.index);
            *index = success.index.min(*index);
        }
    }
    let started = evidence.ledger.iter().filter(|line| line.event == LineKind::Start);
    let started = started.map(|line| (line.graph.as_str(), line.node.as_str(), line.fence));
    let assigned = evidence.log.changes().filter(|change| change.state == "assigned");
    let assigned = assigned.map(|change| (change.graph, change.node, change.index));
    for (graph, node, index) in started.chain(assigned) {
        if let Some(cancelled) =
            cancelled.get(&(graph, evidence.run_at(graph, index))).filter(|cancelled| **cancelled < index)
            && !(cleanup && evidence.workflows.get(graph).map_or(node == SCHEDULED_CLEANUP, |it| it.is_cleanup(node)))
        {
            let what = format!(
                "{graph}/{node} was assigned at index {index}; its cancellation was acknowledged at {cancelled}"
            );
            return Err(what);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, change, sample_with};

    #[test]
    fn an_assignment_after_an_acknowledged_cancellation_violates_s13() {
        assert_violates(
            "S13",
            &sample_with(|sample| {
                sample.add_event(40, &change("g2", "write", "assigned", Some(40)));
            }),
        );
    }
}
