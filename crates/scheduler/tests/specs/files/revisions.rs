//! A revision keeps the files of kept results under their old keys, and releases the others.

use antfarm_model::{ContentDigest, FeatureLevel, ProtocolLevel};
use antfarm_scheduler::{Command, Refusal, RetryAction};

use super::{BUNDLE, MARKER, add_forager, committed, key, pipeline, put_bundle, stored};
use crate::cluster::name;
use crate::pipeline::{FORAGER, Pipeline};

fn at_level_4(fields: &str) -> Pipeline {
    let mut p = pipeline(fields);
    p.cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V4 }).expect("it is allowed");
    p
}

#[test]
fn kept_files_stay_needed_wherever_their_node_moves() {
    let p = &mut at_level_4(
        "nodes: {a: {tool: work, outputs: x}, b: {tool: work, outputs: x}, c: {tool: work, outputs: x},
            last: {tool: work, after: [a, b, c]}}",
    );
    let keys = ["a", "b", "c"].map(|node| {
        let attempt = p.attempt(node);
        p.cluster.end(FORAGER, attempt, stored(key(attempt), "0")).expect("it is open");
        key(attempt)
    });
    p.settle();
    p.fail("last").revise("nodes: {last: {tool: work}, c: {tool: work, outputs: y}, a: {tool: work, outputs: x}}");
    assert_eq!(keys.map(|key| p.cluster.state.may_need(&key)), [true, false, false]);
    p.fail("last").confirm_cancel("c").revise("nodes: {a: {tool: work, outputs: x}, last: {tool: work, inputs: a}}");
    assert_eq!(keys.map(|key| p.cluster.state.may_need(&key)), [true, false, false]);
    assert_eq!((committed(&p.cluster, p.cluster.id("g", "a")), p.running()), (Some(keys[0]), vec!["last".into()]));
}

#[test]
fn a_new_bundle_repeats_nothing_but_asks_again_before_it_runs() {
    const FIELDS: &str = "nodes: {a: {run: x}, go: {approval: {prompt: x}, after: a}, b: {run: y, after: go}}";
    let p = &mut at_level_4(FIELDS);
    p.succeed("a", "0").approve("go").fail("b");
    for digest in [BUNDLE, ContentDigest([8; 32])] {
        p.cluster.apply_one(put_bundle(digest)).expect("it is whole");
        let (preview, command) = p.revision_with(FIELDS, false, Some(digest));
        assert_eq!(preview.steps[0].action, RetryAction::Keep { is_from_older_code: true });
        p.cluster.apply_one(Command::Retry(Box::new(command))).expect("it has finished");
        p.settle();
        assert!(p.asks("go") && p.graph().shape().bundle() == Some(digest));
        p.approve("go").fail("b");
    }
    p.cluster.advance_time(antfarm_scheduler::StoredBundle::KEPT_FOR);
    assert_eq!(p.cluster.state.bundle_totals().0, 1, "only the current revision's bundle stays");
}

#[test]
fn the_files_of_a_failed_attempt_stay_while_its_node_keeps_them() {
    const KEEPS: &str = "{run: x, keep_on_failure: report}";
    let p = &mut at_level_4("nodes: {plain: {tool: work, outputs: x}}");
    let plain = key(p.attempt("plain"));
    p.fail("plain").revise(&format!("nodes: {{a: {KEEPS}}}"));
    assert!(p.running().is_empty() && !p.cluster.state.may_need(&plain), "a level 3 forager does not get the node");
    add_forager(&mut p.cluster, "f", ProtocolLevel::V4, Some(MARKER));
    p.settle();
    let kept = key(p.attempt("a"));
    p.fail("a").revise(&format!("nodes: {{first: {{tool: work}}, a: {KEEPS}}}"));
    let success = key(p.attempt("a"));
    p.succeed("a", "0").fail("first");
    assert_eq!([kept, success].map(|key| p.cluster.state.may_need(&key)), [true, false]);
    p.revise("nodes: {first: {tool: work}, a: {run: x}}");
    assert_eq!((p.cluster.state.may_need(&kept), p.running()), (false, vec!["first".into()]));
}

#[test]
fn new_code_does_not_run_under_an_old_answer_in_two_steps() {
    const FIELDS: &str = "nodes: {go: {approval: {prompt: x}}, send: {run: y, after: go}}";
    let p = &mut at_level_4(FIELDS);
    p.approve("go").succeed("send", "0").retry(Some("send")).succeed("send", "0");
    p.cluster.apply_one(put_bundle(BUNDLE)).expect("it is whole");
    let (_, command) = p.revision_with(FIELDS, false, Some(BUNDLE));
    p.cluster.apply_one(Command::Retry(Box::new(command))).expect("it has finished");
    p.settle();
    assert_eq!(p.send(p.request(Some("send"))), Err(Refusal::AnswerPrecedesCode(name("go"))));
    assert!(p.retry(Some("go")).asks("go"));
}

#[test]
fn reordering_two_producers_does_not_repeat_their_consumer() {
    let [a, b] = ["a", "b"].map(|node| format!("{node}: {{tool: work, outputs: {node}}}"));
    let fields = |first, second| {
        format!("nodes: {{{first}, {second}, c: {{tool: work, inputs: [a, b]}}, d: {{tool: work, after: c}}}}")
    };
    let p = &mut at_level_4(&fields(&a, &b));
    for node in ["a", "b"] {
        let attempt = p.attempt(node);
        p.cluster.end(FORAGER, attempt, stored(key(attempt), "0")).expect("it is open");
    }
    p.settle();
    assert_eq!(p.succeed("c", "0").fail("d").revise(&fields(&b, &a)).running(), ["d"]);
}
