//! Mutations of the conditions, sub-graphs, optional nodes, approvals and clean-ups in simulated histories.

use serde_json::json;

use super::workflows::{change_end, change_start};
use super::{Mutant, mutant};
use crate::history::{Call, RunEnd, What};

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S30", "a child gets another item", |history, random| {
        change_start(history, random, "each.0.first", |line| {
            line.invocation.iter_mut().for_each(|call| call.args["given"]["item"] = "z".into());
        })
    }),
    mutant("S44", "a branch runs although its condition is false", |history, random| {
        change_end(history, random, |end| set_state(end, "load", "skipped", "succeeded"))
    }),
    mutant("S44", "a branch is skipped although its condition is true", |history, random| {
        change_end(history, random, |end| set_state(end, "load", "succeeded", "skipped"))
    }),
    mutant("S45", "a parent has another result than its child", |history, random| {
        change_end(history, random, |end| end.results.insert("each.0.end".into(), json!({})).is_some())
    }),
    mutant("S45", "a child starts twice", |history, random| {
        change_end(history, random, |end| {
            let first = end.instances_of("each.0.first").next().cloned();
            first.map(|first| end.instances.push(first)).is_some()
        })
    }),
    mutant("S46", "an optional node fails its graph", |history, random| {
        change_end(history, random, |end| {
            let has_failure = end.instances.iter().any(|one| one.state == "failed");
            has_failure && std::mem::replace(&mut end.state, "failed".into()) == "succeeded"
        })
    }),
    mutant("S47", "an approval has a value that nobody sent", |history, random| {
        change_end(history, random, |end| end.results.insert("ask".into(), json!(true)).is_some())
    }),
    mutant("S47", "the wrong token approves", |history, random| {
        history.change(random, |what| match what {
            What::Invoke { call: Call::Answer { is_entitled, .. }, .. } => std::mem::take(is_entitled),
            _ => false,
        })
    }),
    mutant("S48", "a cancel omits the clean-up", |history, random| {
        change_end(history, random, |end| end.state == "cancelled" && set_state(end, "clean", "succeeded", "cancelled"))
    }),
];

fn set_state(end: &mut RunEnd, id: &str, from: &str, to: &str) -> bool {
    let found = end.instances.iter_mut().find(|one| one.id == id && one.state == from);
    found.map(|one| to.clone_into(&mut one.state)).is_some()
}
