//! S32: a retry keeps succeeded results and idempotency keys, reruns the rest, and starts at most one run.
//! A revision also reruns what it changes and all that follows, and nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use anyhow::ensure;
use serde_json::Value;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{
    DecidedVerdict, Evidence, Items, Line, RunEnd, Step, What, WorkflowEvent, WorkflowHistory, name_in, path_of,
};

const PROPERTY: &str = "S32 retries";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let whole = check_requests(evidence).and_then(|()| check_keys(evidence)).and_then(|()| check_last_runs(evidence));
    whole.map_err(|error| Violation::new(PROPERTY, error.to_string()))?;
    check_each(evidence, PROPERTY, |run| {
        ensure!(run.end.run == run.number, "the graph is in run {}", run.end.run);
        let Some(previous) = run.previous else { return Ok(()) };
        run.spec.steps.iter().try_for_each(|step| check_step(evidence, run, previous, step))
    })
}

/// Checks that a retry of run `n` leads to run `n + 1`, and that a resent request is not reported as new.
fn check_requests(evidence: &Evidence) -> anyhow::Result<()> {
    let mut acknowledged = BTreeSet::new();
    for record in &evidence.records {
        let What::Workflow { graph, event: WorkflowEvent::Retried { retried, run, new } } = &record.what else {
            continue;
        };
        ensure!(*run == retried + 1, "a retry of run {retried} of {graph} led to run {run}");
        ensure!(acknowledged.insert((graph, retried)) || !new, "a resent retry of run {retried} of {graph} was new");
    }
    Ok(())
}

/// Checks that an idempotency key belongs to one node, and within a run to one instance. If the graph was submitted at
/// feature level 3, a `for_each` item keeps its key across runs. A graph from a lower level may instead tie each key to
/// an instance index, but must then do so in all its runs.
fn check_keys(evidence: &Evidence) -> anyhow::Result<()> {
    let mut owners = BTreeMap::new();
    for (line, key) in keyed(evidence.ledger.iter()) {
        let node = (&line.graph, path_of(&line.node));
        ensure!(*owners.entry(key).or_insert_with(|| node.clone()) == node, "{node:?} shares the key {key}");
    }
    for (id, workflow) in &evidence.workflows {
        let starts = || keyed(evidence.ledger.iter().filter(|line| line.graph == *id));
        for run in 0..workflow.runs.len() {
            let of_run = starts().filter(|(line, _)| workflow.run_at(line.fence) == run);
            one_to_one(of_run.map(|(line, key)| (line.instance(), key)))?;
        }
        let by_index = one_to_one(starts().map(|(line, key)| (line.instance(), key)));
        let is_new = evidence.records.iter().any(
            |record| matches!(&record.what, What::Workflow { graph, event: WorkflowEvent::KeysFollowItems } if graph == id),
        );
        if is_new || by_index.is_err() {
            let items = |line: &Line| {
                workflow.around(&line.node).map(|step| item(workflow, step, line)).collect::<Option<Vec<_>>>()
            };
            one_to_one(starts().filter_map(|(line, key)| Some(((id, path_of(&line.node), items(line)?), key))))?;
        }
    }
    Ok(())
}

fn keyed<'a>(lines: impl Iterator<Item = &'a Line>) -> impl Iterator<Item = (&'a Line, &'a str)> {
    lines.filter_map(|line| Some((line, line.invocation.as_ref()?.idempotency_key.as_str())))
}

/// The `for_each` item of a `Start` line (null for other nodes), and the number of equal items before it in the list.
/// `None` if the operator never read the list. `step` is the line's node, or a node around it.
fn item(workflow: &WorkflowHistory, step: &Step, line: &Line) -> Option<(String, usize)> {
    let items = match &step.for_each {
        None => return Some((Value::Null.to_string(), 0)),
        Some(Items::Literal(items)) => items,
        Some(Items::From(source)) => {
            workflow.ends().nth(workflow.run_at(line.fence))?.results.get(source)?["list"].as_array()?
        }
    };
    let (item, before) = items.get(..=step.index_around(&line.node, line.index)? as usize)?.split_last()?;
    Some((item.to_string(), before.iter().filter(|other| *other == item).count()))
}

fn one_to_one<'a, T: Ord + Clone + Debug>(pairs: impl Iterator<Item = (T, &'a str)>) -> anyhow::Result<()> {
    let (mut keys, mut owners) = (BTreeMap::new(), BTreeMap::new());
    for (work, key) in pairs {
        ensure!(*keys.entry(work.clone()).or_insert(key) == key, "the key of {work:?} changed to {key}");
        let owner = owners.entry(key).or_insert_with(|| work.clone());
        ensure!(*owner == work, "{work:?} shares the key {key} with {owner:?}");
    }
    Ok(())
}

/// Checks that nothing runs after a workflow's last run ends, and that the run's results survive.
fn check_last_runs(evidence: &Evidence) -> anyhow::Result<()> {
    let finals = evidence.finals();
    for (id, workflow) in &evidence.workflows {
        let Some((_, end)) = workflow.runs.last().and_then(|run| run.end.as_ref()) else { continue };
        let late = evidence.ledger.iter().find(|line| line.graph == *id && line.fence > end.index);
        ensure!(late.is_none(), "{id} ran again without a request: {late:?}");
        let results = finals.get(id.as_str()).map(|(_, results)| *results);
        let is_gone = finals.is_empty() || (results.is_none() && workflow.may_be_deleted);
        ensure!(is_gone || results == Some(&end.results), "the results of {id} changed to {results:?}");
    }
    Ok(())
}

fn check_step(evidence: &Evidence, run: &Run<'_>, previous: &RunEnd, step: &Step) -> anyhow::Result<()> {
    for (_, args) in run.arguments(step) {
        let version = args["version"].as_u64().unwrap_or(0);
        ensure!(
            version == u64::from(step.edits.arguments),
            "{} has the arguments of another revision: {args}",
            step.id
        );
    }
    if run.is_requested(step) {
        ensure!(
            run.result_fences(&step.id).all(|fence| run.has(fence)),
            "{} kept a result despite from or a change before it",
            step.id
        );
        return Ok(());
    }
    for before in previous.instances_of(&step.id) {
        let (id, now) = (&before.id, run.end.instances.iter().find(|now| now.id == before.id));
        let contains_from = run.from.iter().any(|from| from.starts_with(&name_in(id, "")));
        if step.is_done(before) && !run.is_reevaluated(step) && !contains_from {
            let kept = now == Some(before) && run.end.results.get(id) == previous.results.get(id);
            let ran = run.has_started(step, before);
            ensure!(kept && !ran, "{id} was done, but ran again or lost its result");
        } else if let Some(now) = now.filter(|now| now.state == "failed" && step.is_program()) {
            // After a restore, an operator can decide that an instance has failed before it has an attempt.
            let is_decided = evidence.decisions().any(|it| {
                (it.graph, it.node, it.verdict) == (&run.spec.id, &step.id, DecidedVerdict::Fail) && run.has(it.fence)
            });
            // A child that starts again counts its attempts from zero.
            let is_new = run.parent.is_some_and(|parent| parent.run.is_reevaluated(parent.step));
            let has_tried = now.attempts > if is_new { 0 } else { before.attempts };
            ensure!(
                has_tried || is_decided || run.verdict(step, now.index).is_none(),
                "{id} failed without a new attempt"
            );
        }
    }
    Ok(())
}
