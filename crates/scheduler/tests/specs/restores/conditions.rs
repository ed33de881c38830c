//! In a restored graph, an `if` neither replaces an operator's decision nor blocks the graph.

use antfarm_model::FeatureLevel;
use antfarm_scheduler::InstanceState::{Failed, NeedsDecision, Waiting};
use antfarm_scheduler::Verdict;

use super::{NOW, decide, restored, resume, running_at, state_of};
use crate::pipeline::Pipeline;

/// Restores and resumes a graph whose node `a` has returned `[1]`, and whose conditions were not evaluated yet.
fn resumed(nodes: &str) -> Pipeline {
    let (mut old, forager) = running_at(FeatureLevel::V3, &format!("a: {{tool: note}}, {nodes}"));
    old.succeed(forager, old.open(forager)[0], "[1]").expect("it is open");
    let mut pipeline = Pipeline { cluster: restored(&old, NOW, 0) };
    resume(&mut pipeline.cluster);
    pipeline.settle();
    pipeline
}

#[test]
fn an_irrevocable_item_that_awaited_its_verdict_needs_a_decision() {
    let p = resumed("pay: {tool: pay, for_each: {$ref: a}, if: item == 1}");
    assert_eq!(state_of(&p.cluster, "pay"), NeedsDecision);
}

#[test]
fn an_optional_node_whose_condition_fails_releases_its_successors() {
    let p = resumed("b: {tool: note, optional: true, if: results.a.x}, c: {tool: note, after: b}");
    assert_eq!(state_of(&p.cluster, "b"), Failed);
    assert!(p.states().starts_with("running") && state_of(&p.cluster, "c") != Waiting, "{}", p.states());
}

#[test]
fn a_decided_node_whose_condition_fails_releases_its_successors() {
    let mut p = resumed("pay: {tool: pay, if: results.a.x}, c: {tool: note, after: pay}");
    assert_eq!(state_of(&p.cluster, "c"), Waiting);
    decide(&mut p.cluster, "pay", Verdict::Succeed { result: "1".into() }).expect("it needs one");
    p.settle();
    assert!(p.states().starts_with("running") && state_of(&p.cluster, "c") != Waiting, "{}", p.states());
}
