//! S39: an instance succeeds only if the ledger shows a completed attempt, or an operator decided that it succeeded.

use std::collections::BTreeSet;

use anyhow::ensure;
use serde_json::Value;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Call, DecidedVerdict, Evidence, Line, LineKind, Step, Tool};

const PROPERTY: &str = "S39 a success has a cause";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let causes = Causes::of(evidence);
    let plain = check_events(evidence, &causes).and_then(|()| check_final_reads(evidence, &causes));
    plain.map_err(|error| Violation::new(PROPERTY, error.to_string()))?;
    check_each(evidence, PROPERTY, |run| run.spec.steps.iter().try_for_each(|step| check_step(run, step, &causes)))
}

/// An attempt: graph, node, index and fence.
type Attempt<'a> = (&'a str, &'a str, u32, u64);

/// The completed attempts and decisions that can explain a success, including those in a cluster that was destroyed.
struct Causes<'a> {
    completed: BTreeSet<Attempt<'a>>,
    decided: BTreeSet<Attempt<'a>>,
    /// The `for_each` item of each completed attempt, with the attempt's graph, node and index.
    items: Vec<((&'a str, &'a str, u32), &'a Value)>,
}

impl<'a> Causes<'a> {
    fn of(evidence: &'a Evidence) -> Self {
        let attempt = |line: &'a Line| (line.graph.as_str(), line.node.as_str(), line.index, line.fence);
        let lines = || evidence.ledger.iter().chain(&evidence.lost);
        let is_success = |line: &&Line| line.event == LineKind::End && line.exit.is_none_or(|status| status == 0);
        let completed: BTreeSet<_> = lines().filter(is_success).map(attempt).collect();
        let items = lines()
            .filter(|line| completed.contains(&attempt(line)))
            .filter_map(|line| Some((line.instance(), line.invocation.as_ref()?.args.get("item")?)));
        let decided = evidence.decisions().filter(|one| one.verdict == DecidedVerdict::Succeed && !one.is_refused);
        let decided = decided.map(|one| (one.graph, one.node, one.index, one.fence)).collect();
        Self { items: items.collect(), completed, decided }
    }

    /// The fences of an instance's attempts that completed, or that an operator declared succeeded.
    fn fences(&self, graph: &'a str, node: &'a str, index: u32) -> impl Iterator<Item = u64> {
        let range = (graph, node, index, 0)..=(graph, node, index, u64::MAX);
        self.completed.range(range.clone()).chain(self.decided.range(range)).map(|(.., fence)| *fence)
    }
}

/// Checks that each success event has an earlier cause in the same run.
fn check_events<'a>(evidence: &'a Evidence, causes: &Causes<'a>) -> anyhow::Result<()> {
    for change in evidence.log.changes().filter(|change| change.state == "succeeded") {
        let (graph, node, instance, index) = (change.graph, change.node, change.instance, change.index);
        // A `for_each` node with an empty list succeeds without an attempt. `check_step` verifies that the list is
        // empty.
        let may_be_empty = change.fence.is_none() && evidence.step(graph, node).is_some_and(|it| it.for_each.is_some());
        if may_be_empty || !evidence.tool(graph, node).is_some_and(Tool::writes_ledger) {
            continue;
        }
        let run = evidence.run_at(graph, index);
        let is_cause = |fence| {
            fence <= index
                && (evidence.run_at(graph, fence) == run
                    || is_new_placeholder(evidence, (graph, node, instance, fence), run))
        };
        ensure!(
            causes.fences(graph, node, instance).any(is_cause),
            "{graph}/{node}[{instance}] succeeded at index {index} without an effect or a decision"
        );
    }
    Ok(())
}

/// Whether the attempt stands for a lost cluster's work in a child that `run` started. Its fence is older than the run,
/// so the first decision about it must follow the request for the run.
fn is_new_placeholder(evidence: &Evidence, attempt @ (id, node, ..): Attempt<'_>, run: usize) -> bool {
    let first = evidence.decisions().find(|it| (it.graph, it.node, it.index, it.fence) == attempt);
    let retry = evidence
        .ops
        .iter()
        .find(|op| matches!(&op.call, Call::Retry { graph, run: ended, .. } if graph == id && *ended as usize == run));
    node.contains('.')
        && evidence.restores().next().is_some()
        && first.zip(retry).is_some_and(|(first, retry)| first.invoked > retry.invoked)
}

/// Checks that each success in the final reads has a cause. This covers successes whose events no reader received.
fn check_final_reads<'a>(evidence: &'a Evidence, causes: &Causes<'a>) -> anyhow::Result<()> {
    for (id, (shown, results)) in evidence.finals() {
        let nodes = evidence.graphs.get(id).into_iter().flat_map(|graph| &graph.nodes);
        for node in nodes.filter(|node| node.tool.writes_ledger()) {
            for index in 0..node.instances() {
                let name = node.instance_name(index);
                let has_succeeded = shown.state == "succeeded" || results.contains_key(&name);
                let has_cause = causes.fences(id, &node.id, index).next().is_some();
                ensure!(!has_succeeded || has_cause, "{id}/{name} has succeeded without an effect or a decision");
            }
        }
    }
    Ok(())
}

fn check_step<'a>(run: &Run<'a>, step: &'a Step, causes: &Causes<'a>) -> anyhow::Result<()> {
    let (graph, node) = (run.spec.id.as_str(), step.id.as_str());
    if !step.is_program() {
        return Ok(()); // S45 and S47 check the causes of these
    }
    let is_complete = run.end.has_succeeded(node);
    let has_succeeded = |index| {
        is_complete || run.end.instances_of(node).any(|one| one.index == Some(index) && one.state == "succeeded")
    };
    if step.for_each.is_none() && is_complete {
        ensure!(causes.fences(graph, node, 0).next().is_some(), "{node} has succeeded without an effect or a decision");
    }
    for (index, item) in (0..).zip(run.items(step).into_iter().flatten()).filter(|(index, _)| has_succeeded(*index)) {
        let is_decided =
            causes.decided.range((graph, node, index, 0)..=(graph, node, index, u64::MAX)).next().is_some();
        ensure!(
            is_decided || causes.items.contains(&((graph, node, index), item)),
            "{node} has succeeded, but its item {item} has neither an effect nor a decision"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::check_evidence;
    use crate::checkers::sample::{Sample, assert_violates, sample_with};
    use crate::history::{Call, DecidedVerdict, LineKind, What};

    fn interrupt_payment(sample: &mut Sample) {
        let end = sample.line("pay", LineKind::End);
        sample.ledger.remove(end);
    }

    fn decide(sample: &mut Sample, verdict: DecidedVerdict, outcome: fn(u64) -> What) {
        interrupt_payment(sample);
        sample.op(Call::Decide { graph: "g1".into(), node: "pay".into(), index: 0, fence: 12, verdict }, outcome);
    }

    fn unknown(op: u64) -> What {
        What::Info { op, why: "timeout".into() }
    }

    #[test]
    fn a_success_without_a_completed_program_violates_s39() {
        assert_violates("S39", &sample_with(interrupt_payment));
    }

    #[test]
    fn a_success_decided_by_an_operator_needs_no_completed_program() {
        let violations = check_evidence(&sample_with(|sample| decide(sample, DecidedVerdict::Succeed, unknown)));
        assert!(violations.is_empty(), "{violations:?}");
    }

    #[test]
    fn a_success_violates_s39_if_the_operators_decision_was_refused_or_was_to_fail_the_node() {
        let refused = |op| What::Fail { op, status: 409, index: 0, problem: "conflict".into() };
        assert_violates("S39", &sample_with(|sample| decide(sample, DecidedVerdict::Succeed, refused)));
        assert_violates("S39", &sample_with(|sample| decide(sample, DecidedVerdict::Fail, unknown)));
    }
}
