//! How graphs end, are cancelled, paused and resumed.

use antfarm_model::{CostClass, EffectClass, GraphNo};
use antfarm_scheduler::{CancelReason, Command, Refusal, Reply};
use expect_test::expect;

use crate::cluster::{Cluster, cancelled};
use crate::references::graphs;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    cluster.forager("f", 2, &["work", "pay"]);
    cluster
}

const NO_RETRIES: &str = "defaults: {retries: 0}";

#[test]
fn a_failed_node_fails_its_graph() {
    let mut cluster = cluster();
    let text = format!(
        "{{id: g, {NO_RETRIES}, nodes: {{a: {{tool: work}}, b: {{tool: work}}, c: {{tool: work, after: [a]}}, d: {{tool: work}}}}}}"
    );
    cluster.submit(&text).expect("accepted");
    cluster.work();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let open = cluster.open(forager);
    cluster.fail(forager, open[0]).expect("open");
    expect![[r#"
        graph g failed
          a[0] failed exit code 1
          b[0] cancelled
          c[0] skipped
          d[0] skipped
    "#]]
    .assert_eq(&graphs(&cluster));
    let holder = cluster.state.holder(&open[1]).and_then(|forager| cluster.state.forager(forager));
    let attempt = holder.and_then(|forager| forager.attempt(&open[1])).expect("still open");
    assert_eq!(attempt.cancel, Some(CancelReason::GraphStopped));
    assert_eq!(cluster.work(), Vec::<String>::new());
    cluster.end(forager, open[1], cancelled()).expect("open");
    assert_eq!(cluster.state.open_count(), 0);
}

#[test]
fn only_the_descendants_of_a_failed_node_are_skipped_when_on_failure_is_continue() {
    let mut cluster = cluster();
    let text = format!(
        "{{id: g, on_failure: continue, {NO_RETRIES}, nodes: {{a: {{tool: work}}, b: {{tool: work}}, c: {{tool: work, after: [a]}}, d: {{tool: work, after: [c]}}, e: {{tool: work, after: [b]}}}}}}"
    );
    cluster.submit(&text).expect("accepted");
    cluster.work();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let open = cluster.open(forager);
    cluster.fail(forager, open[0]).expect("open");
    cluster.run_all("1");
    expect![[r#"
        graph g failed
          a[0] failed exit code 1
          b[0] succeeded 1
          c[0] skipped
          d[0] skipped
          e[0] succeeded 1
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_cancelled_graph_starts_no_attempts_and_holds_its_slots_until_its_attempts_end() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 5}}}}").expect("accepted");
    cluster.submit("{id: h, nodes: {n: {tool: work}}}").expect("accepted");
    cluster.work();
    assert_eq!(cluster.apply_one(Command::Cancel { graph: GraphNo(1), cleanup: None }), Ok(Reply::Done));
    assert_eq!(cluster.apply_one(Command::Cancel { graph: GraphNo(1), cleanup: None }), Ok(Reply::Done));
    assert_eq!(cluster.work(), Vec::<String>::new(), "the slots are not free yet");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let open = cluster.open(forager);
    cluster.end(forager, open[0], cancelled()).expect("open");
    assert_eq!(cluster.work(), ["h/n to f"]);
    let counts = cluster.state.graph(GraphNo(1)).expect("submitted").counts();
    assert_eq!(counts.of(antfarm_scheduler::InstanceState::Cancelled), 5);
}

#[test]
fn a_cancelled_irrevocable_instance_needs_a_decision_unless_it_never_started() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: pay}, b: {tool: pay}}}").expect("accepted");
    cluster.work();
    cluster.apply_one(Command::Cancel { graph: GraphNo(1), cleanup: None }).expect("it runs");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let open = cluster.open(forager);
    cluster.end(forager, open[0], cancelled()).expect("open");
    cluster.end(forager, open[1], antfarm_scheduler::AttemptOutcome::Cancelled { started: false }).expect("open");
    expect![[r#"
        graph g cancelled
          a[0] needs_decision it was cancelled after it may have taken effect
          b[0] cancelled
    "#]]
    .assert_eq(&graphs(&cluster));
    assert_eq!(cluster.state.graph(GraphNo(1)).expect("submitted").finished_at, None);
}

#[test]
fn a_paused_graph_assigns_nothing_until_it_is_resumed() {
    let mut cluster = cluster();
    cluster
        .submit("{id: g, nodes: {n: {tool: work, array: {count: 3}}, m: {tool: work, after: [n]}}}")
        .expect("accepted");
    cluster.work();
    cluster.apply_one(Command::PauseGraph { graph: GraphNo(1) }).expect("it runs");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for attempt in cluster.open(forager) {
        cluster.succeed(forager, attempt, "1").expect("open");
    }
    assert_eq!(cluster.work(), Vec::<String>::new());
    expect![[r#"
        graph g paused
          n[0] succeeded 1
          n[1] succeeded 1
          n[2] waiting
          m[0] waiting
    "#]]
    .assert_eq(&graphs(&cluster));
    cluster.apply_one(Command::Resume { graph: GraphNo(1), deadlines: None }).expect("it is paused");
    assert_eq!(cluster.work(), ["g/n[2..3] to f"]);
    cluster.run_all("1");
    assert_eq!(cluster.apply_one(Command::PauseGraph { graph: GraphNo(1) }), Err(Refusal::GraphEnded));
}
