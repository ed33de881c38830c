//! Explanations of waiting instances.

use antfarm_model::{FeatureLevel, Span};
use antfarm_scheduler::{Command, State};
use expect_test::expect;

use super::cluster;
use crate::cluster::interrupted;
use crate::pipeline::{FORAGER, Pipeline};

#[test]
fn explain_lists_the_unfinished_dependencies_of_a_waiting_instance() {
    let (mut cluster, one, _) = cluster();
    let many: Vec<String> = (0..10).map(|number| format!("n{number}: {{tool: work}}")).collect();
    let names: Vec<String> = (0..10).map(|number| format!("n{number}")).collect();
    let text = format!(
        "{{id: g, nodes: {{{}, fan: {{tool: work, array: {{count: 3}}}}, b: {{tool: work, after: [n0], args: [{{$ref: 'fan[1]'}}]}}, all: {{tool: work, after: [{}]}}}}}}",
        many.join(", "),
        names.join(", ")
    );
    cluster.submit(&text).expect("accepted");
    expect![[r#"
        waits_for: it waits for n0, fan[1]
          → it becomes ready when its dependencies have succeeded
        waits_for: it waits for n0, n1, n2, n3, n4, n5, n6, n7 and 2 more
          → it becomes ready when its dependencies have succeeded
    "#]]
    .assert_eq(&(cluster.explain("g", "b") + &cluster.explain("g", "all")));
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.succeed(one, attempt, "1").expect("open");
    expect![[r#"
        waits_for: it waits for fan[1]
          → it becomes ready when its dependencies have succeeded
    "#]]
    .assert_eq(&cluster.explain("g", "b"));
}

#[test]
fn explain_names_the_not_before_time_of_a_waiting_instance() {
    let (mut cluster, ..) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, not_before: 2030-01-01T00:00:00Z}}}").expect("accepted");
    expect![[r#"
        not_before: it must not start before 2030-01-01T00:00:00Z
          → it becomes ready at that time
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
}

#[test]
fn explain_reports_the_remaining_retry_backoff() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 3, pin: one}}}").expect("accepted");
    for _ in 0..2 {
        cluster.heartbeat_all();
        cluster.work();
        let attempt = cluster.open(one)[0];
        cluster.fail(one, attempt).expect("open");
        cluster.advance_time(Span(1_000));
    }
    expect![[r#"
        held_back: 2 of its 4 allowed attempts failed; the next starts in 1000 ms
          → nothing needs to be done
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
}

#[test]
fn explain_shows_the_resume_command_for_an_instance_of_a_paused_graph() {
    let (mut cluster, ..) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let graph = cluster.id("g", "a").graph;
    cluster.apply_one(Command::PauseGraph { graph }).expect("it runs");
    expect![[r#"
        paused: its graph is paused
          → `antfarm graph resume g` resumes it
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
}

#[test]
fn explain_says_that_a_waiting_join_needs_a_success() {
    let graph = "nodes: {a: {tool: work}, b: {tool: work}, join: {tool: work, after: [a, b], when: any_succeeded}}";
    let pipeline = Pipeline::at_level(graph, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    expect![[r#"
        waits_for_end: it waits for a, b
          → it becomes ready when all nodes upstream of it have ended, if none of them failed; with `when: any_succeeded`, one dependency must also succeed
    "#]]
    .assert_eq(&pipeline.cluster.explain("g", "join"));
}

#[test]
fn the_advice_for_a_skipped_join_can_be_followed_at_feature_level_3() {
    let graph = "nodes: {a: {tool: work}, b: {tool: work, if: false}, join: {tool: work, after: [a, b]}}";
    let pipeline = Pipeline::at_level(graph, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    let why = pipeline.cluster.explain("g", "join");
    assert!(why.ends_with("`when: any_succeeded`, or `when: none_failed` below feature level 4\n"), "{why}");
}

#[test]
fn explain_names_the_decisions_that_a_handler_waits_for() {
    let graph = "nodes: {pay: {tool: pay}, ship: {tool: work, after: pay}, other: {tool: work},
        each: {for_each: [1], graph: {nodes: {pay: {tool: pay}}}},
        alert: {tool: work, when: failure, after: ship}, near: {tool: work, when: always, after: [pay, other]},
        outer: {tool: work, when: always, after: each}, apart: {tool: work, when: always, after: other}}";
    let mut pipeline = Pipeline::at_level(graph, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    for node in ["pay", "each.0.pay"] {
        let attempt = pipeline.attempt(node);
        pipeline.cluster.end(FORAGER, attempt, interrupted()).expect("it is open");
    }
    pipeline.settle();
    let reason = |node| pipeline.cluster.explain("g", node).lines().take(1).collect::<String>();
    expect![[r#"
        waits_for_end: it waits for pay (needs `antfarm node decide`), ship
        waits_for_end: it waits for pay (needs `antfarm node decide`), other
        waits_for_end: it waits for each.0.pay (needs `antfarm node decide`), each
        waits_for_end: it waits for other"#]]
    .assert_eq(&["alert", "near", "outer", "apart"].map(reason).join("\n"));
}
