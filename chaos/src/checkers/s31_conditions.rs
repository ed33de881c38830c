//! S31: a conditional node starts after all its ancestors have ended, and runs if and only if its condition holds.

use anyhow::ensure;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Evidence, InstanceEnd, Line, LineKind, Step, Tool, When, is_within};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_each(evidence, "S31 conditions", |run| {
        run.spec.steps.iter().try_for_each(|step| match step.when {
            When::Success => check_dependencies(run, step),
            When::Failure | When::Always | When::NoneFailed | When::AnySucceeded => {
                check_order(evidence, run, step).and_then(|()| check_trigger(run, step))
            }
        })
    })
}

fn check_dependencies(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let continues = run.spec.on_deadline == antfarm_model::OnDeadline::Continue;
    for (Line { node, fence, .. }, before) in
        run.starts(&step.id).flat_map(|start| run.dependencies(step).map(move |before| (start, before)))
    {
        let is_settled = |one: &InstanceEnd| {
            run.releases(before, one) || (continues && !before.is_approval() && one.state == "expired")
        };
        let before = &before.id;
        let settled = run.end.instances_of(before).all(is_settled);
        let in_time = run.result_fences(before).all(|other| other < *fence);
        ensure!(settled && in_time, "{node} (fence {fence}) started before {before} had succeeded");
    }
    Ok(())
}

fn check_order(evidence: &Evidence, run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, ancestors) = (&step.id, run.spec.ancestors(step));
    let is_before = |line: &&&Line| ancestors.iter().any(|before| is_within(&line.node, before));
    let since_start = run
        .lines
        .iter()
        .skip_while(|line| !(is_within(&line.node, id) && line.event == LineKind::Start && run.has(line.fence)));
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
/// node, so any ancestor without a result has failed, expired, been stopped or been skipped by an `if`.
fn check_trigger(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, end) = (&step.id, run.end);
    let is_due = match step.when {
        When::Failure => run.follows_failure(step),
        When::AnySucceeded if run.lacks_success(step) => Some(false),
        When::NoneFailed | When::AnySucceeded => run.follows_failure(step).map(|follows| !follows),
        When::Always | When::Success => Some(true),
    };
    ensure!(is_due != Some(false) || run.starts(id).next().is_none(), "{id} ran, but its `when` does not hold");
    for instance in end.instances_of(id).filter(|_| !run.may_be_halted(step)) {
        let expected: &[&str] = match is_due.map(|is_due| is_due && run.verdict(step, None) != Some(false)) {
            Some(true) => &["succeeded", "failed"],
            Some(false) => &["skipped"],
            None => &["succeeded", "failed", "skipped"],
        };
        let state = instance.state.as_str();
        let is_overdue = step.when.is_join() && state == "expired"; // S26 checks that it has a deadline
        ensure!(is_overdue || expected.contains(&state), "{id} is {state}, not one of {expected:?}");
    }
    for (_, args) in run.arguments(step).filter(|_| step.when == When::Failure) {
        let is_true = |failure: &serde_json::Value| {
            end.instances.iter().any(|instance| failure["node"] == instance.id && failure["state"] == instance.state)
        };
        let failures = args["input"].as_array().filter(|failures| !failures.is_empty());
        ensure!(failures.is_some_and(|failures| failures.iter().all(is_true)), "{id} got the wrong failures: {args}");
    }
    Ok(())
}
