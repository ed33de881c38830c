//! A node becomes ready at its `not_before` time or when its dependencies have succeeded, whichever is later.

use antfarm_model::{CostClass, EffectClass, Span, WallTime};
use antfarm_scheduler::{AttemptOutcome, Command, FailureKind};

use crate::cluster::Cluster;

/// 2030-01-01T00:00:00Z.
const MOMENT: u64 = 1_893_456_000_000;

const GRAPH: &str =
    "{id: g, nodes: {a: {tool: work}, b: {tool: work, args: {$ref: a}, not_before: 2030-01-01T00:00:00Z}}}";

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.now.wall = WallTime(MOMENT - 1_000);
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 1, &["work"]);
    cluster.submit(GRAPH).expect("accepted");
    assert_eq!(cluster.work(), ["g/a to f"]);
    cluster
}

fn succeed_first(cluster: &mut Cluster) {
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let attempt = cluster.open(forager)[0];
    cluster.succeed(forager, attempt, "1").expect("open");
}

#[test]
fn a_node_with_finished_dependencies_waits_for_not_before() {
    let mut cluster = cluster();
    succeed_first(&mut cluster);
    assert_eq!(cluster.advance_and_work(Span(999)), Vec::<String>::new());
    assert_eq!(cluster.advance_and_work(Span(1)), ["g/b to f"]);
}

#[test]
fn a_node_past_not_before_still_waits_for_its_dependencies() {
    let mut cluster = cluster();
    assert_eq!(cluster.advance_and_work(Span(2_000)), Vec::<String>::new());
    succeed_first(&mut cluster);
    assert_eq!(cluster.work(), ["g/b to f"]);
}

#[test]
fn a_node_that_becomes_due_during_a_pause_starts_on_resume() {
    let mut cluster = cluster();
    succeed_first(&mut cluster);
    let graph = cluster.id("g", "b").graph;
    cluster.apply_one(Command::PauseGraph { graph }).expect("it runs");
    assert_eq!(cluster.advance_and_work(Span(1_000)), Vec::<String>::new());
    cluster.apply_one(Command::Resume { graph, deadlines: None }).expect("it is paused");
    assert_eq!(cluster.work(), ["g/b to f"]);
}

#[test]
fn a_past_not_before_does_not_shorten_a_retry_backoff() {
    let mut cluster = cluster();
    succeed_first(&mut cluster);
    cluster.advance_time(Span(1_000));
    cluster.work();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let attempt = cluster.open(forager)[0];
    let failed = AttemptOutcome::Failed { kind: FailureKind::Exit, message: "no".into() };
    cluster.end(forager, attempt, failed).expect("open");
    assert_eq!(cluster.advance_and_work(Span(999)), Vec::<String>::new());
    cluster.heartbeat_all();
    assert_eq!(cluster.advance_and_work(Span(1)), ["g/b to f"]);
}
