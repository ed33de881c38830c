//! Explanations of final instances, and of those that need a decision.

use antfarm_model::Span;
use antfarm_scheduler::{Command, Verdict};
use expect_test::expect;

use super::cluster;
use crate::cluster::interrupted;

#[test]
fn explain_shows_the_command_that_resolves_a_pending_decision() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: pay}, n: {tool: pay, array: {count: 2}, pin: one}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.start(one, attempt);
    cluster.end(one, attempt, interrupted()).expect("open");
    let mut text = cluster.explain("g", "a");
    cluster.work();
    cluster.lose(one);
    text += &cluster.explain("g", "n");
    cluster.decide(attempt, Verdict::Succeed { result: "1".into() }).expect("it is undecided");
    text += &cluster.explain("g", "a");
    expect![[r#"
        needs_decision: it is unknown whether the attempt on forager one (fencing token 7) took effect: its forager's process or lease ended while it ran
          → `antfarm node decide g/a retry|succeed|fail --fence 7 --why TEXT`
        needs_decision: it is unknown whether the attempt on forager one (fencing token 10) took effect: its forager was lost while it may have run
          → `antfarm node decide 'g/n[0]' retry|succeed|fail --fence 10 --why TEXT` (retry also needs --assume-ended)
        succeeded: ada decided that it succeeded
    "#]].assert_eq(&text);
}

#[test]
fn explain_names_the_forager_of_a_success_and_the_error_of_a_failure() {
    let (mut cluster, one, _) = cluster();
    cluster
        .submit("{id: g, nodes: {a: {tool: work, pin: one}, b: {tool: work, retries: 0, pin: one}}}")
        .expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.succeed(one, attempt, "1").expect("open");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.fail(one, attempt).expect("open");
    expect![[r#"
        succeeded: it ran on forager one
        failed: after 1 attempt: exit code 1
          → `antfarm graph retry g` runs it again and keeps what succeeded
    "#]]
    .assert_eq(&(cluster.explain("g", "a") + &cluster.explain("g", "b")));
}

#[test]
fn explain_names_the_failed_node_that_caused_an_instance_to_be_cancelled_or_skipped() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 0, pin: one}, b: {tool: work, pin: two}, c: {tool: work, after: [a]}}}")
        .expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.fail(one, attempt).expect("open");
    expect![[r#"
        cancelled: a failed, which ended the graph
          → `antfarm graph retry g` runs it again and keeps what succeeded
        skipped: a failed, which ended the graph
          → `antfarm graph retry g` runs it again and keeps what succeeded
    "#]]
    .assert_eq(&(cluster.explain("g", "b") + &cluster.explain("g", "c")));
}

#[test]
fn explain_names_the_expired_dependency_of_a_skipped_instance() {
    let (mut cluster, one, two) = cluster();
    for forager in [one, two] {
        cluster.apply_one(Command::Drain { forager }).expect("it is there");
    }
    cluster.submit("{id: g, on_deadline: skip_successors, nodes: {n: {tool: work, array: {count: 2}, deadline: 2030-01-01T00:00:00Z}, b: {tool: work, after: ['n[1]']}, c: {tool: work, args: {$ref: b}}, z: {tool: work}}}")
        .expect("accepted");
    cluster.advance_time(Span::from_secs(10));
    expect![[r#"
        expired: its deadline 2030-01-01T00:00:00Z passed before it could start
          → `antfarm graph retry g` runs it again and keeps what succeeded
        skipped: n[1] expired, and this node depends on it
          → `antfarm graph retry g` runs it again and keeps what succeeded
        skipped: n[1] expired, and this node depends on it
          → `antfarm graph retry g` runs it again and keeps what succeeded
    "#]]
    .assert_eq(&(cluster.explain("g", "n") + &cluster.explain("g", "b") + &cluster.explain("g", "c")));
}

#[test]
fn explain_reports_that_an_instance_was_cancelled_because_its_graph_was_cancelled() {
    let (mut cluster, ..) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}, b: {tool: work, after: [a]}}}").expect("accepted");
    cluster.work();
    let graph = cluster.id("g", "a").graph;
    cluster.apply_one(Command::Cancel { graph, cleanup: None }).expect("it runs");
    expect![[r#"
        cancelled: its graph was cancelled
          → `antfarm graph retry g` runs it again and keeps what succeeded
        cancelled: its graph was cancelled
          → `antfarm graph retry g` runs it again and keeps what succeeded
    "#]]
    .assert_eq(&(cluster.explain("g", "a") + &cluster.explain("g", "b")));
}

#[test]
fn an_unknown_instance_has_no_explanation() {
    let (mut cluster, ..) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let id = antfarm_scheduler::InstanceId { index: 1, ..cluster.id("g", "a") };
    assert_eq!(antfarm_scheduler::explain(&cluster.state, &cluster.liveness, &cluster.policy, cluster.now, id), None);
}
