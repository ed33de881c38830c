//! A node with `attachments` may succeed with or without files, which the names in its result lead to.

use antfarm_model::{Attacher, FeatureLevel};
use antfarm_scheduler::{AttemptId, Command};

use super::{key, pipeline, reload, stored};
use crate::pipeline::{FORAGER, Pipeline};

const WORKER: &str = "run: x, persistent: true, attachments: true, fresh_workers: true";

/// The forager has the protocol level of 0.2.0.
fn with_nodes(nodes: &str) -> Pipeline {
    let mut p = pipeline("nodes: {old: {tool: work}}");
    p.cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V4 }).expect("it is allowed");
    p.fail("old").revise(&format!("nodes: {{{nodes}}}"));
    p
}

fn attach(p: &mut Pipeline, instance: &str) -> (AttemptId, Attacher) {
    let attempt @ AttemptId { instance: id, fence } = p.attempt(instance);
    let attacher = Attacher { node: id.node, index: id.index, fence };
    let result = format!(r#"{{"rows":"{}rows"}}"#, attacher.prefix());
    p.cluster.end(FORAGER, attempt, stored(key(attempt), &result)).expect("it is open");
    p.settle();
    (attempt, attacher)
}

#[test]
fn attachments_are_optional_and_only_for_nodes_with_the_field() {
    let p =
        &mut with_nodes(&format!("a: {{{WORKER}}}, b: {{{WORKER}}}, c: {{run: x, persistent: true, optional: true}}"));
    let [(with, attacher), (_, refused)] = ["a", "c"].map(|node| attach(p, node));
    p.succeed("b", "0");
    reload(&mut p.cluster);
    assert_eq!(p.graph().state().as_str(), "succeeded");
    assert_eq!(
        p.graph().attached_by(attacher).map(|(id, outputs)| (id, outputs.key)),
        Some((with.instance, key(with)))
    );
    assert_eq!(p.graph().attached_by(refused), None);
}

#[test]
fn a_name_follows_its_item_through_a_revision_and_ends_with_its_result() {
    let nodes = |items| format!("each: {{{WORKER}, for_each: {items}}}");
    let p = &mut with_nodes(&nodes("[1, 2]"));
    let [(removed, first), (kept, second)] = ["each[0]", "each[1]"].map(|instance| attach(p, instance));
    p.revise(&format!("nodes: {{new: {{tool: work}}, {}}}", nodes("[2]")));
    let found = [first, second].map(|attacher| Some(p.graph().attached_by(attacher)?.0));
    assert_eq!(found, [None, Some(p.cluster.id("g", "each"))]);
    assert_eq!([removed, kept].map(|attempt| p.cluster.state.may_need(&key(attempt))), [false, true]);
    p.succeed("new", "0").retry(Some("each"));
    attach(p, "each[0]");
    assert_eq!((p.graph().attached_by(second), p.cluster.state.may_need(&key(kept))), (None, false));
}

#[test]
fn a_list_in_an_attachment_is_named_as_the_cause_of_a_failed_for_each() {
    let p = &mut with_nodes(&format!("a: {{{WORKER}}}, b: {{tool: work, for_each: {{$ref: a}}}}"));
    attach(p, "a");
    let reason = p.cluster.instance(p.cluster.id("g", "b")).text.clone().expect("it has failed");
    assert!(reason.contains("is in an attachment"), "{reason}");
}
