//! `when: failure` and `when: always` nodes run after all their upstream nodes have ended, also under `fail_graph`.

use antfarm_model::Span;
use antfarm_scheduler::Command;
use expect_test::expect;

use crate::pipeline::{GRAPH, Pipeline};

const JOB: &str = r#"nodes: {
    a: {tool: work}, b: {tool: work}, c: {tool: work, after: [a, b]},
    alert: {tool: work, when: failure, args: {$failures: ""}}, page: {tool: work, after: [alert]},
    clean: {tool: work, when: always, after: [c], args: [{$ref: "a#/id"}, {$ref: c}, {$failures: /0/node}]},
    next: {tool: work, after: [clean]}}"#;

#[test]
fn a_when_failure_node_is_skipped_if_nothing_fails_and_the_graph_succeeds() {
    let mut pipeline = Pipeline::new(JOB);
    assert_eq!(
        pipeline.succeed("a", r#"{"id":1}"#).succeed("b", "2").succeed("c", "3").running(),
        ["clean [1,3,null]"]
    );
    expect![[r#"
        waits_for_end: it waits for next
          → it becomes ready when all nodes upstream of it have ended, if one of them failed
    "#]]
    .assert_eq(&pipeline.cluster.explain("g", "alert"));
    pipeline.succeed("clean", "0").succeed("next", "0");
    expect!["succeeded: a=succeeded b=succeeded c=succeeded alert=skipped page=skipped clean=succeeded next=succeeded"]
        .assert_eq(&pipeline.states());
    let why = "skipped: alert runs only after a failure, and nothing before it failed\n";
    assert_eq!(pipeline.cluster.explain("g", "page"), why);
}

#[test]
fn with_the_fail_graph_policy_failure_handlers_run_after_cancelled_attempts_stop() {
    let mut pipeline = Pipeline::new(JOB);
    assert_eq!(pipeline.fail("a").running(), ["b"]);
    expect!["running: a=failed b=cancelled c=skipped alert=waiting page=waiting clean=waiting next=skipped"]
        .assert_eq(&pipeline.states());
    assert_eq!(pipeline.confirm_cancel("b").running(), [r#"clean [null,null,"a"]"#]);
    expect![[r#"alert [{"node":"a","state":"failed","error":"exit code 1"},{"node":"clean","state":"failed","error":"exit code 1"}]"#]]
        .assert_eq(&pipeline.fail("clean").running().join("\n"));
    pipeline.succeed("alert", "0").succeed("page", "0");
    expect!["failed: a=failed b=cancelled c=skipped alert=succeeded page=succeeded clean=failed next=skipped"]
        .assert_eq(&pipeline.states());
    assert!(pipeline.cluster.explain("g", "b").starts_with("cancelled: a failed, which ended the graph"));
}

#[test]
fn a_failure_handler_receives_only_upstream_failures() {
    let mut pipeline = Pipeline::new(
        r#"on_failure: continue, nodes: {a: {tool: work, array: {count: 2}}, b: {tool: work},
            on_a: {tool: work, when: failure, after: [a], args: [{$ref: a}, {$failures: /0/node}]},
            on_b: {tool: work, when: failure, after: [b]}}"#,
    );
    assert_eq!(pipeline.fail("a[1]").running(), ["a[0]", "b"]);
    assert_eq!(pipeline.succeed("b", "0").succeed("a[0]", "5").running(), [r#"on_a [[5,null],"a[1]"]"#]);
    assert_eq!(
        pipeline.succeed("on_a", "0").states(),
        "failed: a=succeeded,failed b=succeeded on_a=succeeded on_b=skipped"
    );
}

#[test]
fn a_relative_deadline_counts_from_submission_and_its_expiry_triggers_failure_handlers() {
    let mut pipeline = Pipeline::new(
        "nodes: {a: {tool: work, not_before: 1s, deadline: 2s}, alert: {tool: work, when: failure, args: {$failures: /0}}}",
    );
    for (wait, states) in [(999, "a=waiting"), (1, "a=assigned"), (999, "a=assigned"), (1, "a=expired")] {
        pipeline.cluster.advance_time(Span(wait));
        pipeline.settle();
        assert_eq!(pipeline.states(), format!("running: {states} alert=waiting"));
    }
    let expected = r#"alert {"node":"a","state":"expired","error":"its deadline passed"}"#;
    assert_eq!(pipeline.confirm_cancel("a").running(), [expected]);
    assert_eq!(pipeline.fail("alert").states(), "expired: a=expired alert=failed");
}

#[test]
fn cancelling_a_graph_also_cancels_its_when_always_nodes() {
    let mut pipeline = Pipeline::new("nodes: {a: {tool: work}, clean: {tool: work, when: always}}");
    pipeline.cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
    assert_eq!(pipeline.confirm_cancel("a").states(), "cancelled: a=cancelled clean=cancelled");
    assert_eq!(pipeline.running(), [""; 0]);
}

#[test]
fn a_for_each_cleanup_node_succeeds_without_running_if_the_node_that_computes_its_list_fails() {
    let text = r#"nodes: {a: {tool: work}, clean: {tool: work, when: always, for_each: {$ref: a}, args: {$item: ""}}}"#;
    assert_eq!(Pipeline::new(text).succeed("a", "[4]").running(), ["clean[0] 4"]);
    assert_eq!(Pipeline::new(text).fail("a").states(), "failed: a=failed clean=succeeded");
}
