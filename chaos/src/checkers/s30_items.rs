//! S30: each `for_each` instance gets its own item, and the node's result is complete and in order.

use anyhow::ensure;
use serde_json::{Value, json};

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Evidence, InstanceEnd, Step};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_each(evidence, "S30 items", |run| {
        run.spec
            .steps
            .iter()
            .try_for_each(|step| check_items(run, step).and_then(|()| check_input(evidence, run, step)))
    })
}

fn check_items(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let (id, items) = (&step.id, run.items(step));
    for (index, args) in run.arguments(step).filter(|_| step.for_each.is_some()) {
        let item = items.and_then(|items| items.get(index as usize));
        ensure!(item == Some(&args["item"]), "{id}[{index}] got {args}, but its item is {item:?}");
    }
    if step.for_each.is_some() && run.end.has_succeeded(id) {
        let result = result(run, step);
        let lengths = (result.as_array().map(Vec::len), items.map(Vec::len));
        ensure!(lengths.0 == lengths.1 && lengths.0.is_some(), "{id} has the result {result} for the items {items:?}");
    }
    Ok(())
}

/// Checks that a node receives the current result of its input node. A conditional node receives null if that result is
/// missing.
fn check_input(evidence: &Evidence, run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let Some(input) = step.input.as_ref().and_then(|input| run.spec.step(input)) else { return Ok(()) };
    let result = result(run, input);
    // Irrevocable work never repeats without confirmation. So a restored cluster keeps the result of an attempt whose
    // assignment it has lost, although it may compute the input again. The lost cluster's history checks that attempt.
    let is_inherited = |fence: u64| {
        let mut lost = evidence.lost.iter().filter(|line| line.graph == run.spec.id && line.node == step.id);
        step.tool.is_irrevocable() && lost.any(|line| line.fence == fence)
    };
    for (.., args) in run.attempts(step).filter(|(fence, ..)| !is_inherited(*fence)) {
        ensure!(args["input"] == result, "{} got {args}, but the result of {} is {result}", step.id, input.id);
    }
    Ok(())
}

/// The result of a whole node, assembled from the results of its instances. One that did not succeed gives null.
fn result(run: &Run<'_>, step: &Step) -> Value {
    let results = &run.end.results;
    match results.get(&step.id) {
        None if run.end.instances_of(&step.id).any(|one| one.index.is_some()) => {
            let of =
                |one: &InstanceEnd| results.get(&one.id).cloned().or((one.state != "succeeded").then_some(Value::Null));
            run.end.instances_of(&step.id).map_while(of).collect()
        }
        whole => json!(whole),
    }
}
