//! S47: an approval ends by one answer from an entitled token, after its dependencies. An early answer is kept, and a
//! retry asks again after a rejection or if it repeats what was approved. No changed work runs under an earlier answer.

use std::collections::BTreeMap;

use anyhow::ensure;
use serde_json::Value;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Call, Evidence, InstanceEnd, Line, Outcome, Step, is_within, name_in};

const PROPERTY: &str = "S47 approvals";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_responses(evidence).map_err(|error| Violation::new(PROPERTY, error.to_string()))?;
    check_each(evidence, PROPERTY, |run| {
        run.spec.steps.iter().try_for_each(|step| check_work(evidence, run, step))?;
        let mut approvals = run.instances().filter(|(step, _)| step.is_approval());
        approvals
            .try_for_each(|(step, one)| run.check_not_dropped(step).and_then(|()| check_end(evidence, run, step, one)))
    })
}

fn check_responses(evidence: &Evidence) -> anyhow::Result<()> {
    let mut accepted = BTreeMap::new();
    for success in evidence.succeeded() {
        let Call::Answer { graph, node, run, value, is_entitled } = &success.op.call else { continue };
        ensure!(is_entitled, "{graph}/{node} accepted an answer from a token that it does not name");
        let first = *accepted.entry((graph, node, run)).or_insert(value);
        ensure!(first == value, "{graph}/{node} accepted both {first:?} and {value:?} in run {run}");
    }
    Ok(())
}

/// Checks that each program of a node or its children that started in this run is the work that the answers before the
/// node were given for, unless a revision since then has bypassed approvals.
fn check_work(evidence: &Evidence, run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let ancestors = run.spec.ancestors(step);
    for op in evidence.ops.iter().filter(|_| run.number > 1) {
        let Call::Answer { graph, node: approval, run: answered, value: Some(value), .. } = &op.call else { continue };
        let is_in_force = *graph == run.spec.id
            && *answered < run.number
            && run.end.results.get(approval).is_some_and(|result| result == value)
            && ancestors.iter().any(|before| is_within(&name_in(approval, ""), before));
        let since = || run.history.runs.iter().take(run.number as usize).skip(*answered as usize);
        if !is_in_force || since().any(|it| it.bypasses_approvals) {
            continue;
        }
        for Line { node, .. } in run.starts(&step.id) {
            let then = run.history.document(*answered);
            let is_same = then.work(node) == run.document().work(node) && then.spec.bundle == run.spec.bundle;
            ensure!(is_same, "{node} has changed, and ran under the answer that {approval} got in run {answered}");
        }
    }
    Ok(())
}

fn check_end(evidence: &Evidence, run: &Run<'_>, step: &Step, one: &InstanceEnd) -> anyhow::Result<()> {
    let (id, state) = (&one.id, one.state.as_str());
    let is_whole_list = step.for_each.is_some() && one.index.is_none(); // S30 checks that it succeeds only if empty
    if is_whole_list || !matches!(state, "succeeded" | "failed") || run.verdict(step, one.index).is_none() {
        return Ok(());
    }
    let was = |state| {
        run.previous.is_some_and(|it| it.instances.iter().any(|before| before.id == *id && before.state == state))
    };
    let follows_rerun = run.spec.ancestors(step).iter().any(|before| run.starts(before).next().is_some());
    let is_outdated = run.history.obeys_guards && was("succeeded") && follows_rerun;
    let earliest =
        if run.is_requested(step) || is_outdated || (was("failed") && !step.flow.optional) { run.number } else { 1 };
    let (result, mut has_cause) = (run.end.results.get(id), false);
    for op in &evidence.ops {
        let Call::Answer { graph, node, run: number, value, is_entitled: true } = &op.call else { continue };
        if (graph, node) != (&run.spec.id, id) || matches!(op.returned, Some((_, Outcome::Fail { .. }))) {
            continue;
        }
        let fits = value.map(Value::from).as_ref() == result && value.is_some() == (state == "succeeded");
        let is_accepted = *number == run.number && matches!(op.returned, Some((_, Outcome::Ok { .. })));
        ensure!(fits || !is_accepted, "{id} accepted {value:?}, but is {state} with {result:?}");
        has_cause |= fits && (earliest..=run.number).contains(number);
    }
    ensure!(has_cause, "{id} is {state} with {result:?}, which nobody answered since run {earliest}");
    // Under `on_deadline: continue`, a dependency with a deadline need not succeed.
    for before in run.dependencies(step).filter(|before| run.history.deadlines(&before.id).next().is_none()) {
        ensure!(run.end.has_succeeded(&before.id), "{id} is {state}, but {} has not succeeded", before.id);
    }
    Ok(())
}
