//! Counts what happened in workflows that branch, nest and wait for approvals.

use crate::history::{Call, Condition, Evidence, Outcome, When, path_of};

pub(crate) const FLOW_EVENTS: [&str; 12] = [
    "true conditions",
    "skipped branches joined",
    "joins skipped with their branches",
    "filtered items",
    "succeeded children",
    "nested children",
    "failed children",
    "tolerated failures",
    "approvals",
    "rejections",
    "clean-ups after a cancel",
    "answers with a wrong token",
];

/// Counts each of [`FLOW_EVENTS`]: all but the last as instances at the end of a run.
pub(crate) fn flow_events(evidence: &Evidence) -> [usize; FLOW_EVENTS.len()] {
    let mut counts = [0; FLOW_EVENTS.len()];
    for workflow in evidence.workflows.values().filter(|workflow| workflow.submitted().flow.is_some()) {
        for (end, one) in workflow.ends().flat_map(|end| end.instances.iter().map(move |one| (end, one))) {
            let Some(step) = workflow.step(&one.node) else { continue };
            let any = |node: &str, state| end.instances_of(node).any(|other| other.state == state);
            let follows = |state| step.after.iter().any(|node| any(node, state));
            let (succeeded, filters) =
                (one.state == "succeeded", matches!(step.flow.condition, Some(Condition::ItemIsNot(_))));
            let occurred = [
                succeeded && step.flow.condition.is_some(),
                succeeded && step.when.is_join() && follows("skipped"),
                step.when == When::AnySucceeded && one.state == "skipped" && end.state == "succeeded",
                filters && one.state == "skipped" && end.state == "succeeded",
                succeeded && end.has_child(one),
                path_of(&one.node).len() > 1 && end.has_child(one),
                one.has_failed() && end.has_child(one),
                one.has_failed() && step.flow.optional,
                succeeded && step.is_approval(),
                one.state == "failed" && step.is_approval() && step.flow.condition.is_none(),
                succeeded && step.when == When::Always && end.state == "cancelled" && follows("cancelled"),
            ];
            counts.iter_mut().zip(occurred).for_each(|(count, occurred)| *count += usize::from(occurred));
        }
    }
    let forbidden = evidence.ops.iter().filter(|op| matches!(op.returned, Some((_, Outcome::Fail { status: 403 }))));
    counts[FLOW_EVENTS.len() - 1] = forbidden.filter(|op| matches!(op.call, Call::Answer { .. })).count();
    counts
}
