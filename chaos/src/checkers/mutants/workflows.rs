//! Mutations of the workflows in simulated histories.

use serde_json::json;

use super::{History, Mutant, mutant};
use crate::history::{Call, Line, LineKind, RunEnd, What, WorkflowEvent};
use crate::random::Random;

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S8", "a sum starts before its items", |history, random| {
        change_start(history, random, "sum", |line| line.fence = 1)
    }),
    mutant("S9", "an acknowledged workflow is gone", |history, random| {
        let is_workflow = |what: &What| matches!(what, What::Final { graph, .. } if graph.id.starts_with('w'));
        history.any(random, is_workflow).map(|place| history.records.remove(place)).is_some()
    }),
    mutant("S10", "a resubmitted workflow is new again", |history, random| {
        change_status(history, random, |call| matches!(call, Call::SubmitWorkflow { .. }), 201)
    }),
    mutant("S12", "a workflow runs again without a retry", |history, _| {
        for record in &mut history.records {
            if let What::Invoke { call: Call::Retry { run, .. }, .. } = &mut record.what {
                *run = 0;
            }
        }
        true
    }),
    mutant("S13", "a workflow continues after its cancellation", |history, random| {
        history.change(random, |what| match what {
            What::Invoke { call, .. } => {
                let Call::SubmitWorkflow { workflow } = call else { return false };
                *call = Call::Cancel { graph: workflow.id.clone() };
                true
            }
            _ => false,
        })
    }),
    mutant("S21", "a step has the result of another attempt", |history, random| {
        change_end(history, random, |end| end.results.get_mut("sum").map(|result| result["fence"] = 1.into()).is_some())
    }),
    mutant("S39", "an item is never processed", |history, random| {
        change_start(history, random, "each", |line| line.invocation = None)
    }),
    mutant("S23", "an irrevocable step repeats without confirmation", |history, random| {
        history.change(random, |what| match what {
            What::Workflow { event: WorkflowEvent::Retrying { confirmed, .. }, .. } => std::mem::take(confirmed),
            _ => false,
        })
    }),
    mutant("S30", "an instance gets the next item", |history, random| {
        change_start(history, random, "each", |line| line.index += 1)
    }),
    mutant("S30", "a result list lacks an item", |history, random| {
        change_start(history, random, "sum", |line| {
            line.invocation.as_mut().and_then(|call| call.args["input"].as_array_mut()?.pop());
        })
    }),
    mutant("S31", "a node still runs when the clean-up starts", |history, random| {
        let Some(start) = history.any_line(random, |line| line.node == "clean") else { return false };
        let line = Line { node: "list".into(), event: LineKind::Tick, ..history.ledger[start].clone() };
        history.ledger.insert(start + 1, line);
        true
    }),
    mutant("S31", "an alert is skipped after a failure", |history, random| {
        change_end(history, random, |end| {
            let alert = end.instances.iter_mut().find(|one| one.id == "alert" && one.state == "succeeded");
            alert.map(|alert| alert.state = "skipped".into()).is_some()
        })
    }),
    mutant("S32", "a retry changes a result", |history, random| {
        change_end(history, random, |end| end.run > 1 && end.results.insert("list".into(), json!({})).is_some())
    }),
    mutant("S32", "a retry changes a key", |history, random| {
        change_start(history, random, "list", |line| {
            line.invocation.iter_mut().for_each(|call| call.idempotency_key.push('2'));
        })
    }),
    mutant("S32", "a resent request starts a run", |history, random| {
        history.change(random, |what| match what {
            What::Workflow { event: WorkflowEvent::Retried { new, .. }, .. } => !std::mem::replace(new, true),
            _ => false,
        })
    }),
];

fn change_status(history: &mut History, random: &mut Random, is_wanted: fn(&Call) -> bool, new: u16) -> bool {
    let wanted = history.records.iter().filter_map(|record| match &record.what {
        What::Invoke { op, call, .. } if is_wanted(call) => Some(*op),
        _ => None,
    });
    let wanted: Vec<u64> = wanted.collect();
    history.change(random, |what| match what {
        What::Ok { op, status, .. } if wanted.contains(op) => std::mem::replace(status, new) != new,
        _ => false,
    })
}

pub(super) fn change_start(history: &mut History, random: &mut Random, node: &str, change: fn(&mut Line)) -> bool {
    let start = history.any_line(random, |line| line.node == node && line.invocation.is_some());
    start.map(|start| change(&mut history.ledger[start])).is_some()
}

pub(super) fn change_end(history: &mut History, random: &mut Random, change: fn(&mut RunEnd) -> bool) -> bool {
    history.change(random, |what| match what {
        What::Workflow { event: WorkflowEvent::Finished(end), .. } => change(end),
        _ => false,
    })
}
