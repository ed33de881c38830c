//! S45: an instance has one child, which runs by itself, pauses with its graph, and gives the instance its outcome.
//!
//! The other checkers of runs read each child like a graph. S7 and S32 catch a child that starts again.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use serde_json::Value;

use super::Violation;
use super::runs::{Parent, Run, check_each};
use crate::history::{Evidence, InstanceEnd, RESULT_NODE, Step, name_in};

const PROPERTY: &str = "S45 sub-graphs";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_pauses(evidence).map_err(|error| Violation::new(PROPERTY, error.to_string()))?;
    check_each(evidence, PROPERTY, |run| {
        for (step, one) in run.instances().filter(|(step, _)| step.is_sub_graph()) {
            let is_empty = step.for_each.is_some() && one.index.is_none();
            let needs_child = matches!(one.state.as_str(), "succeeded" | "failed")
                && run.verdict(step, one.index).is_some()
                && !is_empty;
            ensure!(!needs_child || run.end.has_child(one), "{} is {} without a child", one.id, one.state);
            run.check_not_dropped(step)?;
        }
        run.parent.map_or_else(|| check_names(run), |parent| check_child(run, parent))
    })
}

/// Checks that each instance is listed once, and that no child is left over from an earlier list.
fn check_names(run: &Run<'_>) -> anyhow::Result<()> {
    let mut ids = BTreeSet::new();
    for one in &run.end.instances {
        ensure!(run.document().step(&one.node).is_some(), "{} is in no submitted graph", one.id);
        ensure!(ids.insert(&one.id), "{} exists twice", one.id);
    }
    for child in run.document().children.iter().filter(|child| ids.contains(&name_in(&child.parent, RESULT_NODE))) {
        ensure!(ids.contains(&child.parent), "{} has a child, but does not exist", child.parent);
    }
    Ok(())
}

fn check_child(run: &Run<'_>, parent: Parent<'_>) -> anyhow::Result<()> {
    let (id, state) = (&parent.instance.id, &parent.instance.state);
    for step in &run.spec.steps {
        ensure!(run.end.instances_of(&step.id).next().is_some(), "the child of {id} lacks {}", step.id);
        run.check_not_dropped(step)?;
    }
    if parent.instance.has_failed() {
        ensure!(run.failures().any(|one| one.state == *state), "{id} is {state}, but no node of its child is");
    } else if state == "succeeded" {
        let unfinished = |(step, one): &(&Step, &InstanceEnd)| {
            run.is_reached(step) && !step.is_done(one) && !run.is_left_out(step, one)
        };
        let open = run.failures().chain(run.instances().filter(unfinished).map(|(_, one)| one)).next();
        ensure!(open.is_none(), "{id} has succeeded despite {open:?}");
        let (own, inner) = (run.end.results.get(id), run.end.results.get(&name_in(id, RESULT_NODE)));
        ensure!(own == inner.or(Some(&Value::Null)), "{id} has the result {own:?}, but its child has {inner:?}");
    }
    Ok(())
}

/// Checks that nothing is assigned in a paused graph, wherever the event log has no gaps.
fn check_pauses(evidence: &Evidence) -> anyhow::Result<()> {
    let mut paused = BTreeMap::new();
    for (&index, event) in evidence.log.entries.iter().flat_map(|(index, all)| all.iter().map(move |it| (index, it))) {
        let (Some(graph), Some(state)) = (&event.graph, &event.state) else { continue };
        if event.r#type == "graph" {
            paused.insert(graph, (state == "paused").then_some(index));
        } else if let (Some(node), Some(&Some(since))) = (&event.node, paused.get(graph)) {
            // When a suspect forager returns, its attempt repeats the event with its earlier fence.
            let is_new = state == "assigned" && event.fence.is_none_or(|fence| fence == index);
            ensure!(
                !is_new || !evidence.log.coverage.has_all(since, index),
                "{graph}/{node} was assigned at index {index}, and its graph was paused since {since}"
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{change, watched};
    use crate::history::{Event, What};

    #[test]
    fn a_paused_graph_may_repeat_an_earlier_assignment_but_gets_no_new_one() {
        let paused = Event { r#type: "graph".into(), node: None, ..change("g", "", "paused", None) };
        let history = |fence| {
            watched([
                What::Entry { index: 10, events: vec![paused.clone()] },
                What::Entry { index: 11, events: vec![change("g", "a", "assigned", Some(fence))] },
            ])
        };
        assert_eq!([9, 11].map(|fence| super::check_pauses(&history(fence)).is_ok()), [true, false]);
    }
}
