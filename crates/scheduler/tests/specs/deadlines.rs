//! A node past its deadline is expired: never assigned, and cancelled if it runs.

use antfarm_model::{CostClass, EffectClass, Span, WallTime};
use antfarm_scheduler::{AttemptOutcome, CancelReason, FailureKind, GraphState, InstanceState};
use expect_test::expect;

use crate::cluster::{Cluster, cancelled};
use crate::references::graphs;

/// 2030-01-01T00:00:00Z.
const DEADLINE: u64 = 1_893_456_000_000;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.now.wall = WallTime(DEADLINE - 1_000);
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 1, &["work"]);
    cluster
}

#[test]
fn a_deadline_expires_all_instances_of_a_large_array_and_none_is_reassigned() {
    let mut cluster = cluster();
    cluster.submit("{id: g, on_deadline: continue, nodes: {n: {tool: work, array: {count: 10000}, deadline: 2030-01-01T00:00:00Z}}}")
        .expect("accepted");
    cluster.work();
    cluster.advance_time(Span(1_000));
    let graph = cluster.state.graph_named("g").expect("submitted");
    assert_eq!(graph.counts().of(InstanceState::Expired), 10_000);
    assert_eq!(graph.state(), GraphState::Expired);
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let open = cluster.open(forager);
    assert_eq!(
        cluster.state.forager(forager).and_then(|f| f.attempt(&open[0])).and_then(|a| a.cancel),
        Some(CancelReason::Deadline)
    );
    cluster.end(forager, open[0], cancelled()).expect("open");
    assert_eq!(cluster.work(), Vec::<String>::new());
}

#[test]
fn a_missed_deadline_stops_the_graph_by_default() {
    let mut cluster = cluster();
    cluster
        .submit("{id: g, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z}, b: {tool: work, after: [a]}}}")
        .expect("accepted");
    cluster.advance_time(Span(1_000));
    expect![[r#"
        graph g expired
          a[0] expired
          b[0] skipped
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn independent_nodes_still_run_when_on_deadline_is_skip_successors() {
    let mut cluster = cluster();
    let text = "{id: g, on_deadline: skip_successors, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z, pin: elsewhere}, b: {tool: work, after: [a]}, c: {tool: work}}}";
    cluster.submit(text).expect("accepted");
    cluster.advance_time(Span(1_000));
    cluster.run_all("1");
    expect![[r#"
        graph g expired
          a[0] expired
          b[0] skipped
          c[0] succeeded 1
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn successors_that_do_not_need_an_expired_nodes_result_run_when_on_deadline_is_continue() {
    let mut cluster = cluster();
    let text = "{id: g, on_deadline: continue, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z, pin: elsewhere}, b: {tool: work, after: [a]}, c: {tool: work, args: {$ref: a}}}}";
    cluster.submit(text).expect("accepted");
    cluster.advance_time(Span(1_000));
    cluster.run_all("1");
    expect![[r#"
        graph g expired
          a[0] expired
          b[0] succeeded 1
          c[0] skipped
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_node_is_not_ready_before_its_not_before_time() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, not_before: 2030-01-01T00:00:00Z}}}").expect("accepted");
    cluster.advance_time(Span(999));
    assert_eq!(cluster.work(), Vec::<String>::new());
    cluster.advance_time(Span(1));
    assert_eq!(cluster.work(), ["g/a to f"]);
}

#[test]
fn an_entry_with_an_earlier_time_does_not_set_the_wall_clock_back() {
    let mut cluster = cluster();
    cluster.advance_time(Span(10));
    let before = cluster.state.wall();
    cluster.now.wall = WallTime(5);
    cluster.advance_time(Span(1));
    assert_eq!(cluster.state.wall(), before);
}

#[test]
fn an_irrevocable_attempt_that_fails_after_the_deadline_is_not_repeated() {
    let mut cluster = cluster();
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    let forager = cluster.forager("p", 1, &["pay"]);
    cluster.submit("{id: g, nodes: {a: {tool: pay, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    cluster.work();
    cluster.advance_time(Span(1_000));
    let attempt = cluster.open(forager)[0];
    let outcome = AttemptOutcome::Failed { kind: FailureKind::Temporary, message: "later".into() };
    cluster.end(forager, attempt, outcome).expect("open");
    expect![[r#"
        graph g expired
          a[0] expired
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn unassigned_nodes_expire_at_their_deadline_without_any_attempt() {
    let mut cluster = cluster();
    cluster.submit("{id: busy, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.work();
    let node = |number: u32| format!("n{number}: {{tool: work, deadline: 2030-01-01T00:00:00Z}}");
    let text = (0..10_000).map(node).collect::<Vec<_>>().join(", ");
    cluster
        .submit(&format!(
            "{{id: g, on_deadline: skip_successors, nodes: {{{text}, after: {{tool: work, after: [n0]}}}}}}"
        ))
        .expect("accepted");
    assert_eq!(cluster.work(), Vec::<String>::new(), "all slots are taken");
    cluster.now.wall = cluster.now.wall.plus(Span(1_000));
    assert_eq!(
        cluster.decisions(&antfarm_scheduler::InFlight::default()),
        [],
        "nothing is sent, not even before it is noted"
    );
    cluster.advance_time(Span(0));
    cluster.run_all("1");
    let graph = cluster.state.graph_named("g").expect("submitted");
    assert_eq!((graph.state(), graph.counts().of(InstanceState::Expired)), (GraphState::Expired, 10_000));
    assert_eq!(graph.counts().of(InstanceState::Skipped), 1);
    let attempts: u32 = (0..10_000)
        .filter_map(|node| graph.instance(antfarm_model::NodeNo(node), 0))
        .map(|instance| instance.attempts)
        .sum();
    assert_eq!(attempts, 0);
}

#[test]
fn a_result_after_the_deadline_is_discarded_but_closes_its_attempt() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    cluster.work();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let attempt = cluster.open(forager)[0];
    cluster.advance_time(Span(1_000));
    cluster.succeed(forager, attempt, "1").expect("its end is noted");
    assert_eq!(cluster.instance(attempt.instance).state, InstanceState::Expired);
    assert_eq!(cluster.state.open_count(), 0);
}
