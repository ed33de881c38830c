//! S8: a node is assigned and starts only after each of its dependencies has succeeded, or has expired in a graph with
//! `on_deadline: continue`.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::OnDeadline;

use super::Violation;
use crate::history::{Evidence, GraphSpec, LineKind, NodeSpec, When};

const PROPERTY: &str = "S8 dependency order";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_ledger_order(evidence)?;
    check_log_order(evidence)?;
    check_ancestor_order(evidence)
}

/// Checks that, within a run, no ancestor of a node is assigned or succeeds after that node was assigned. Checking
/// direct dependencies is not enough: after a restore, an intermediate node can end without an attempt.
fn check_ancestor_order(evidence: &Evidence) -> Result<(), Violation> {
    let starts = evidence.ledger.iter().filter(|line| line.event == LineKind::Start);
    let starts = starts.map(|line| (line.fence, true, line.instance()));
    let changes = evidence.log.changes().filter(|change| matches!(change.state, "assigned" | "succeeded"));
    let changes = changes.map(|it| (it.index, it.state == "assigned", (it.graph, it.node, it.instance)));
    // Sort in log order. Within an entry, a success precedes an assignment.
    let steps: BTreeSet<_> = starts.chain(changes).collect();
    let (mut first_assigned, mut last_active, mut succeeded) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
    for (index, is_assignment, (graph, node, instance)) in steps {
        let key = (graph, evidence.run_at(graph, index), node);
        if succeeded.contains(&(key, instance)) {
            continue; // S7 checks that nothing follows a success
        }
        last_active.insert(key, (index, is_assignment));
        if is_assignment {
            first_assigned.entry(key).or_insert((index, is_assignment));
        } else {
            succeeded.insert((key, instance));
        }
    }
    for ((graph, run, node), first) in first_assigned {
        let mut ancestors = prerequisites(evidence, graph, node);
        while let Some(before) = ancestors.pop() {
            if let Some((last, _)) = last_active.get(&(graph, run, before)).filter(|last| **last >= first) {
                let what = format!("{graph}/{node} was assigned at index {}, but {before} ran until {last}", first.0);
                return Err(Violation::new(PROPERTY, what));
            }
            ancestors.extend(prerequisites(evidence, graph, before));
        }
    }
    Ok(())
}

/// The direct dependencies that must succeed before a node of a graph or a workflow can start. In a child,
/// they include those of the nodes around it.
fn prerequisites<'a>(evidence: &'a Evidence, graph: &str, node: &str) -> Vec<&'a str> {
    let Some(workflow) = evidence.workflows.get(graph) else {
        let needed = dependencies(evidence, graph, node).into_iter().filter(|it| !may_expire(evidence, graph, it));
        return needed.map(|before| before.id.as_str()).collect();
    };
    let after = workflow.around(node).filter(|step| step.when == When::Success).flat_map(|step| &step.after);
    let continues =
        |node| workflow.graphs().any(|it| it.on_deadline == OnDeadline::Continue && it.step(node).is_some());
    after
        .map(String::as_str)
        .filter(|before| !continues(before) || workflow.deadlines(before).next().is_none())
        .collect()
}

/// A node's direct dependencies. Empty if the graph is a workflow or is unknown; S11 reports unknown graphs.
fn dependencies<'a>(evidence: &'a Evidence, graph: &str, node: &str) -> Vec<&'a NodeSpec> {
    let Some(graph) = evidence.graphs.get(graph) else { return Vec::new() };
    let after = graph.node(node).map_or(&[][..], |node| &node.after);
    after.iter().filter_map(|before| graph.node(before)).collect()
}

/// Whether a node can expire without blocking its successors.
fn may_expire(evidence: &Evidence, graph: &str, node: &NodeSpec) -> bool {
    let continues = |graph: &GraphSpec| graph.on_deadline == OnDeadline::Continue;
    node.deadline_ms.is_some() && evidence.graphs.get(graph).is_some_and(continues)
}

/// Checks that a node's `Start` line follows the `End` lines of its dependencies. This needs no clock.
fn check_ledger_order(evidence: &Evidence) -> Result<(), Violation> {
    let mut ended = BTreeSet::new();
    for line in &evidence.ledger {
        if line.event == LineKind::End {
            ended.insert(line.instance());
        }
        if line.event != LineKind::Start {
            continue;
        }
        let (graph, node, _) = line.instance();
        let must_end = |before: &&NodeSpec| before.tool.writes_ledger() && !may_expire(evidence, graph, before);
        for before in dependencies(evidence, graph, node).into_iter().filter(must_end) {
            if let Some(index) = (0..before.instances()).find(|index| !ended.contains(&(graph, &before.id, *index))) {
                let what =
                    format!("{graph}/{node} (fence {}) started before {}", line.fence, before.instance_name(index));
                return Err(Violation::new(PROPERTY, format!("{what} had ended, according to the ledger")));
            }
        }
    }
    Ok(())
}

/// Checks that each assignment event follows the end of the node's dependencies. Skips a graph with gaps in its events.
fn check_log_order(evidence: &Evidence) -> Result<(), Violation> {
    // After a gap, the first `running` event can be that of a retry, which keeps results that no reader has seen.
    let mut begun = evidence.log.beginnings();
    begun.retain(|graph, first| evidence.run_at(graph, *first) == 0);
    let mut settled = BTreeSet::new();
    for change in evidence.log.changes() {
        if change.state == "succeeded" || change.state == "expired" {
            settled.insert((change.graph, change.node, change.instance, change.state));
        }
        let Some(first) = begun.get(change.graph).filter(|_| change.state == "assigned") else { continue };
        if !evidence.log.coverage.has_all(*first, change.index) {
            continue;
        }
        for before in dependencies(evidence, change.graph, change.node) {
            let is_settled = |index, state| settled.contains(&(change.graph, before.id.as_str(), index, state));
            let may_expire = may_expire(evidence, change.graph, before);
            let missing = (0..before.instances())
                .find(|index| !(is_settled(*index, "succeeded") || may_expire && is_settled(*index, "expired")));
            if let Some(index) = missing {
                let what = format!(
                    "{}/{} was assigned at index {} before {} had succeeded, according to the events",
                    change.graph,
                    change.node,
                    change.index,
                    before.instance_name(index)
                );
                return Err(Violation::new(PROPERTY, what));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, change, sample_with, watched};
    use crate::history::{Call, Event, GraphSpec, NodeSpec, Tool, What};

    #[test]
    fn a_retry_after_a_gap_in_the_events_may_use_a_result_from_the_gap() {
        let nodes = vec![NodeSpec::new("a", Tool::Work, &[]), NodeSpec::new("b", Tool::Work, &["a"])];
        let running = Event { r#type: "graph".into(), node: None, ..change("g", "", "running", None) };
        let history = [
            What::Invoke { op: 1, queen: 1, call: Call::Submit { graph: GraphSpec::new("g".into(), nodes) } },
            What::Stream { queen: 1, after: 9 },
            What::Entry { index: 10, events: vec![running] },
            What::Entry { index: 11, events: vec![change("g", "b", "assigned", Some(11))] },
            What::Invoke {
                op: 2,
                queen: 1,
                call: Call::Retry { graph: "g".into(), run: 1, from: None, confirmed: false, revision: None },
            },
        ];
        assert!(super::check(&watched(history.clone())).is_ok());
        assert!(super::check(&watched(history.into_iter().take(4))).is_err());
    }

    #[test]
    fn starting_before_a_dependency_has_ended_violates_s8() {
        assert_violates(
            "S8",
            &sample_with(|sample| {
                let end = sample.line("write", crate::history::LineKind::End);
                let line = sample.ledger.remove(end);
                let start = sample.line("after", crate::history::LineKind::Start);
                sample.ledger.insert(start + 1, line);
            }),
        );
    }

    #[test]
    fn assigning_before_a_dependency_has_succeeded_violates_s8() {
        assert_violates(
            "S8",
            &sample_with(|sample| {
                for reader in &mut sample.readers {
                    let late = reader.remove(&13).unwrap_or_default();
                    reader.entry(15).or_default().extend(late);
                }
            }),
        );
    }
}
