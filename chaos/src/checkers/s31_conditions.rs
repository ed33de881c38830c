//! S31: a conditional node starts after all its ancestors have ended, and runs if and only if its condition holds.
//! Any other node starts only once everything that guards it holds, at any distance.

use anyhow::ensure;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Evidence, InstanceEnd, Line, LineKind, Step, Tool, When, is_within};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_each(evidence, "S31 conditions", |run| {
        run.spec.steps.iter().try_for_each(|step| match step.when {
            When::Success => check_guards(run, step, step),
            When::Failure | When::Always | When::NoneFailed | When::AnySucceeded => {
                check_order(evidence, run, step).and_then(|()| check_trigger(run, step))
            }
        })
    })
}

/// Checks that whatever guards `guarded` held when `step`, which is that node or follows it, started. No node overtakes
/// an earlier one, so a kept result passes on only what its own guards allow.
fn check_guards(run: &Run<'_>, step: &Step, guarded: &Step) -> anyhow::Result<()> {
    let continues = run.spec.on_deadline == antfarm_model::OnDeadline::Continue;
    let Some(Line { node, fence, .. }) = run.starts(&step.id).min_by_key(|start| start.fence) else { return Ok(()) };
    for before in run.dependencies(guarded) {
        let (id, instances) = (&before.id, || run.end.instances_of(&before.id));
        let has_expired = |one: &InstanceEnd| one.state == "expired";
        let settled = instances()
            .all(|one| run.releases(before, one) || (continues && !before.is_approval() && has_expired(one)));
        let in_time = run.result_fences(id).all(|other| other < *fence);
        ensure!(settled && in_time, "{node} (fence {fence}) started before {id} had succeeded");
        let is_needless = before.when == When::Failure && run.follows_failure(before) == Some(false);
        ensure!(!is_needless, "{node} started, but nothing before {id} has failed");
        // A node expires without waiting for its guards, and one with `when` is never kept after something that reruns.
        if run.history.obeys_guards && before.when == When::Success && !instances().any(has_expired) {
            ensure!(run.verdict(before, None) != Some(false), "{node} started, but the condition of {id} is false");
            check_guards(run, step, before)?;
        }
    }
    Ok(())
}

fn check_order(evidence: &Evidence, run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, ancestors) = (&step.id, run.spec.ancestors(step));
    let is_before = |line: &&&Line| ancestors.iter().any(|before| is_within(&line.node, before));
    let mut since_start = run
        .lines
        .iter()
        .skip_while(|line| !(is_within(&line.node, id) && line.event == LineKind::Start && run.has(line.fence)));
    if let Some(start) = since_start.next() {
        for line in since_start.filter(is_before) {
            ensure!(
                is_abandoned(evidence, run, line, start),
                "{id} started while {} (fence {}) ran",
                line.node,
                line.fence
            );
        }
    }
    // Include the fences of results, to catch a result of an earlier run that should have been discarded.
    let first = run.starts(id).map(|start| start.fence).chain(run.result_fences(id)).min().unwrap_or(u64::MAX);
    for Line { node, fence, .. } in run.lines.iter().filter(is_before) {
        ensure!(*fence < first, "{id} (fence {first}) was assigned before {node} (fence {fence})");
    }
    Ok(())
}

/// Whether a node could end before `start` without the program that wrote `line`. That program's result then counts for
/// nothing, and either its tool's attempts may overlap, or an operator had given the outcome in its place.
fn is_abandoned(evidence: &Evidence, run: &Run<'_>, line: &Line, start: &Line) -> bool {
    let is_in_time = |position: usize| {
        evidence.wall_ms(evidence.records[position].at_us).is_none_or(|at| at <= start.at + evidence.clock_error_ms())
    };
    let mut decisions = evidence.decisions().filter(|one| !one.is_refused && is_in_time(one.invoked));
    let is_own = |one: &&InstanceEnd| (&one.node, one.index.unwrap_or(0)) == (&line.node, line.index);
    let result = run.end.instances.iter().find(is_own).and_then(|one| run.end.results.get(&one.id));
    result.is_none_or(|result| result["fence"] != line.fence)
        && (evidence.tool(&line.graph, &line.node).is_some_and(Tool::may_overlap)
            || decisions.any(|one| (one.graph, one.node, one.fence) == (&line.graph, &line.node, line.fence)))
}

/// Checks that a conditional node runs if and only if its condition holds. A workflow has only one `when: failure`
/// node, so any ancestor without a result has failed, expired, been stopped or been skipped by an `if`.
fn check_trigger(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, end) = (&step.id, run.end);
    if step.when == When::Failure && run.outlives_failure(step) {
        return Ok(()); // a removal is no reason to discard a result, and `check_guards` checks the successors
    }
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
