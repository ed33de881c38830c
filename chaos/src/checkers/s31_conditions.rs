//! S31: a conditional node starts after all its ancestors have ended, and runs if and only if its condition holds.

use anyhow::ensure;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Evidence, Line, LineKind, Step, Tool, When};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_each(evidence, "S31 conditions", |run| {
        run.spec.steps.iter().try_for_each(|step| match step.when {
            When::Success => check_dependencies(run, step),
            When::Failure | When::Always => check_order(evidence, run, step).and_then(|()| check_trigger(run, step)),
        })
    })
}

fn check_dependencies(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let continues = run.spec.on_deadline == antfarm_model::OnDeadline::Continue;
    for (Line { node, fence, .. }, before) in
        run.starts(&step.id).flat_map(|start| step.after.iter().map(move |before| (start, before)))
    {
        let is_settled = |state: &str| state == "succeeded" || (continues && state == "expired");
        let settled = run.end.instances_of(before).all(|instance| is_settled(&instance.state));
        let in_time = run.result_fences(before).all(|other| other < *fence);
        ensure!(settled && in_time, "{node} (fence {fence}) started before {before} had succeeded");
    }
    Ok(())
}

fn check_order(evidence: &Evidence, run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, ancestors) = (&step.id, run.spec.ancestors(step));
    let is_before = |line: &&&Line| ancestors.contains(line.node.as_str());
    let since_start =
        run.lines.iter().skip_while(|line| !(line.node == *id && line.event == LineKind::Start && run.has(line.fence)));
    for line in since_start.filter(is_before) {
        // A lost attempt of a pure tool is closed, although it may still run.
        let may_overlap = evidence.tool(&line.graph, &line.node).is_some_and(Tool::may_overlap);
        ensure!(
            may_overlap || is_decided(evidence, line),
            "{id} started while {} (fence {}) ran",
            line.node,
            line.fence
        );
    }
    // Include the fences of results, to catch a result of an earlier run that should have been discarded.
    let first = run.starts(id).map(|start| start.fence).chain(run.result_fences(id)).min().unwrap_or(u64::MAX);
    for Line { node, fence, .. } in run.lines.iter().filter(is_before) {
        ensure!(*fence < first, "{id} (fence {first}) was assigned before {node} (fence {fence})");
    }
    Ok(())
}

/// Whether an operator decided the outcome of this line's attempt. For the scheduler the attempt has then ended, even
/// if its program still runs.
fn is_decided(evidence: &Evidence, line: &Line) -> bool {
    evidence.decisions().any(|one| (one.graph, one.node, one.fence) == (&line.graph, &line.node, line.fence))
}

/// Checks that a conditional node runs if and only if its condition holds. A workflow has only one `when: failure`
/// node, so any ancestor without a result has failed, expired or been stopped.
fn check_trigger(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, end) = (&step.id, run.end);
    let is_due = step.when == When::Always || !run.spec.ancestors(step).into_iter().all(|node| end.has_succeeded(node));
    ensure!(is_due || run.starts(id).next().is_none(), "{id} ran, but nothing before it failed");
    for instance in end.instances_of(id).filter(|_| end.state != "cancelled") {
        let expected: &[&str] = if is_due { &["succeeded", "failed"] } else { &["skipped"] };
        ensure!(expected.contains(&instance.state.as_str()), "{id} is {}, not one of {expected:?}", instance.state);
    }
    for (_, args) in run.arguments(id).filter(|_| step.when == When::Failure) {
        let is_true = |failure: &serde_json::Value| {
            end.instances.iter().any(|instance| failure["node"] == instance.id && failure["state"] == instance.state)
        };
        let failures = args["input"].as_array().filter(|failures| !failures.is_empty());
        ensure!(failures.is_some_and(|failures| failures.iter().all(is_true)), "{id} got the wrong failures: {args}");
    }
    Ok(())
}
