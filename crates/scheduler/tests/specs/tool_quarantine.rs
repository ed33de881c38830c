//! Below feature level 4, a tool that keeps failing quickly on a forager is quarantined there, if another forager may
//! run it successfully.

mod trials;

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{AttemptId, AttemptOutcome, Command, FailureKind, GraphState, Instances, Refusal};

use crate::cluster::Cluster;

/// The number of consecutive quick failures after which a tool is quarantined.
const FAILURES: usize = 16;

fn cluster() -> (Cluster, ForagerNo, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.tool("other", CostClass::Cpu, EffectClass::Guarded);
    let broken = cluster.forager("hole", 1, &["other", "work"]);
    let good = cluster.forager("good", 1, &["other", "work"]);
    (cluster, broken, good)
}

/// Fails every attempt on the forager `broken` until it gets no more, and returns those attempts. The other forager's
/// attempts stay open.
fn fail_until_idle(cluster: &mut Cluster, broken: ForagerNo) -> Vec<AttemptId> {
    let mut failed = Vec::new();
    loop {
        cluster.heartbeat_all();
        cluster.work();
        let Some(attempt) = cluster.open(broken).first().copied() else { return failed };
        cluster.fail(broken, attempt).expect("open");
        failed.push(attempt);
    }
}

fn quarantine(cluster: &Cluster, forager: ForagerNo) -> Option<Span> {
    let forager = cluster.state.forager(forager).expect("registered");
    let (_, standing) = forager.standing.tools().next()?;
    standing.quarantined_until.map(|until| until.since(cluster.now.elapsed))
}

#[test]
fn quick_failures_quarantine_a_tool_and_the_graph_finishes_on_another_forager() {
    let (mut cluster, broken, good) = cluster();
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    assert_eq!(fail_until_idle(&mut cluster, broken).len(), FAILURES);
    assert_eq!(quarantine(&cluster, broken), Some(Span::from_secs(30)));
    for _ in 0..100 {
        cluster.advance_time(Span(200));
        cluster.heartbeat_all();
        cluster.work();
        assert_eq!(cluster.open(broken), [], "it gets nothing more");
        let attempt = cluster.open(good)[0];
        cluster.succeed(good, attempt, "1").expect("open");
    }
    assert_eq!(cluster.state.graph_named("g").map(antfarm_scheduler::GraphRecord::state), Some(GraphState::Succeeded));
}

#[test]
fn only_the_failing_tool_is_quarantined() {
    let (mut cluster, broken, _) = cluster();
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    let last = *fail_until_idle(&mut cluster, broken).last().expect("it got some");
    cluster.submit("{id: h, nodes: {a: {tool: other}}}").expect("accepted");
    assert_eq!(cluster.work(), ["h/a to hole"]);
    let incarnation = cluster.incarnation(broken);
    let assign = Command::Assign { forager: broken, incarnation, instances: Instances::one(last.instance) };
    assert_eq!(cluster.apply_one(assign), Err(Refusal::ToolQuarantined));
}

#[test]
fn after_a_tool_quarantine_a_single_failure_starts_a_new_one_twice_as_long_up_to_a_maximum() {
    let (mut cluster, broken, _) = cluster();
    cluster
        .submit("{id: g, on_failure: continue, defaults: {retries: 0}, nodes: {n: {tool: work, array: {count: 1000}}}}")
        .expect("accepted");
    fail_until_idle(&mut cluster, broken);
    for seconds in [30, 60, 120, 240, 480, 600, 600] {
        assert_eq!(quarantine(&cluster, broken), Some(Span::from_secs(seconds)));
        cluster.advance_time(Span(seconds * 1_000 - 1));
        assert_eq!(fail_until_idle(&mut cluster, broken), []);
        cluster.advance_time(Span(1));
        assert_eq!(fail_until_idle(&mut cluster, broken).len(), 1);
    }
}

#[test]
fn the_only_forager_with_a_tool_is_not_quarantined_for_it() {
    let (mut cluster, broken, good) = cluster();
    let lose = Command::Lose { forager: good, incarnation: cluster.incarnation(good) };
    cluster.apply_one(lose).expect("it is the one that counts");
    cluster
        .submit("{id: g, on_failure: continue, defaults: {retries: 0}, nodes: {n: {tool: work, array: {count: 100}}}}")
        .expect("accepted");
    assert_eq!(fail_until_idle(&mut cluster, broken).len(), 100);
    assert_eq!(cluster.state.graph_named("g").map(antfarm_scheduler::GraphRecord::state), Some(GraphState::Failed));
}

#[test]
fn a_tool_that_fails_everywhere_is_not_quarantined() {
    let (mut cluster, broken, good) = cluster();
    cluster
        .submit("{id: g, on_failure: continue, defaults: {retries: 0}, nodes: {n: {tool: work, array: {count: 100}}}}")
        .expect("accepted");
    for _ in 0..100 {
        cluster.heartbeat_all();
        cluster.work();
        for forager in [broken, good] {
            for attempt in cluster.open(forager) {
                cluster.fail(forager, attempt).expect("open");
            }
        }
    }
    assert_eq!((quarantine(&cluster, broken), quarantine(&cluster, good)), (None, None), "both fail alike");
    assert_eq!(cluster.state.graph_named("g").map(antfarm_scheduler::GraphRecord::state), Some(GraphState::Failed));
}

#[test]
fn only_consecutive_quick_failures_count_towards_a_tool_quarantine() {
    let (mut cluster, broken, _) = cluster();
    cluster
        .submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}, one: {tool: work, retries: 50, pin: hole}}}")
        .expect("accepted");
    cluster.work();
    for number in 0..FAILURES - 1 {
        let attempt = cluster.open(broken)[0];
        if number == 7 {
            cluster.advance_time(Span(2_001));
            cluster.heartbeat_all();
        }
        cluster.fail(broken, attempt).expect("open");
        cluster.work();
    }
    let streak = |cluster: &Cluster| {
        cluster.state.forager(broken).expect("registered").standing.tools().next().map_or(0, |(_, tool)| tool.failures)
    };
    assert_eq!(streak(&cluster) as usize, FAILURES - 2, "the slow one does not count");
    let attempt = cluster.open(broken)[0];
    let temporary = AttemptOutcome::Failed { kind: FailureKind::Temporary, message: "later".into() };
    cluster.end(broken, attempt, temporary).expect("open");
    assert_eq!(streak(&cluster) as usize, FAILURES - 2, "a tool that asks for a retry works");
    cluster.work();
    let attempt = cluster.open(broken)[0];
    cluster.succeed(broken, attempt, "1").expect("open");
    assert_eq!(streak(&cluster), 0, "a result begins the count anew");
}

#[test]
fn repeated_failures_of_one_instance_cause_no_quarantine() {
    let (mut cluster, broken, _) = cluster();
    cluster.submit("{id: g, nodes: {one: {tool: work, retries: 50, pin: hole}}}").expect("accepted");
    for _ in 0..30 {
        cluster.heartbeat_all();
        cluster.work();
        let attempt = cluster.open(broken)[0];
        cluster.fail(broken, attempt).expect("open");
        cluster.advance_time(Span::from_secs(60));
    }
    assert_eq!(quarantine(&cluster, broken), None);
}

#[test]
fn undraining_a_forager_ends_its_tool_quarantine() {
    let (mut cluster, broken, _) = cluster();
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    fail_until_idle(&mut cluster, broken);
    cluster.apply_one(Command::Undrain { forager: broken }).expect("it is there");
    assert_eq!(fail_until_idle(&mut cluster, broken).len(), FAILURES);
}

#[test]
fn a_success_ends_a_tool_quarantine() {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let broken = cluster.forager("hole", 2, &["work"]);
    cluster.forager("good", 1, &["work"]);
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    cluster.work();
    let long = cluster.open(broken)[0];
    for _ in 0..FAILURES {
        let attempt = cluster.open(broken)[1];
        cluster.fail(broken, attempt).expect("open");
        cluster.work();
    }
    assert_eq!((quarantine(&cluster, broken), cluster.open(broken).len()), (Some(Span::from_secs(30)), 1));
    cluster.succeed(broken, long, "1").expect("open");
    assert_eq!(quarantine(&cluster, broken), None);
    cluster.work();
    assert_eq!(cluster.open(broken).len(), 2, "it works after all");
}
