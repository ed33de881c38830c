//! Work beyond an entry's budget continues in later entries, with the same results.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use antfarm_model::{CostClass, Elapsed, Epoch, FeatureLevel, ForagerNo, GraphNo, NodeNo, Span, WallTime};
use antfarm_scheduler::{
    AttemptOutcome, Command, Entry, FailureKind, GraphRecord, InFlight, InstanceState, LoadError, State,
};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::cluster::Cluster;

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const GRAPH: GraphNo = GraphNo(1);
const FORAGER: ForagerNo = ForagerNo(0);

/// A test cluster at feature level 2 with this work budget, or at level 1 if it is `None`.
fn cluster(budget: Option<u32>) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(budget.map_or_else(Vec::new, |units| vec![RAISE, Command::SetWorkBudget { units }]));
    cluster.forager("f", 100, &["noop"]);
    cluster
}

/// An RFC 3339 timestamp, this many seconds after the test cluster's initial time.
fn after(seconds: u32) -> String {
    format!("1970-01-01T00:{}:{:02}Z", (1_000 + seconds) / 60, (1_000 + seconds) % 60)
}

/// The text of a graph with the node `a` and `count` other nodes. The arguments `head` and `a` hold extra fields for
/// the graph and for node `a`.
fn graph(head: &str, a: &str, count: u32, fields: impl Fn(u32) -> String) -> String {
    let nodes: Vec<_> = (0..count).map(|at| format!("n{at}: {{tool: noop, {}}}", fields(at))).collect();
    format!("{{id: g, {head} nodes: {{a: {{tool: noop, {a}}}, {}}}}}", nodes.join(", "))
}

fn record(cluster: &Cluster) -> &GraphRecord {
    cluster.state.graph(GRAPH).expect("it was submitted")
}

fn restart(cluster: &mut Cluster) {
    let snapshot = cluster.state.snapshot();
    cluster.state = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("a snapshot loads");
    assert_eq!(cluster.state.snapshot().digest(), snapshot.digest());
}

/// Applies empty entries until no timer or backlog work is due, calling `before` ahead of each.
fn drain(cluster: &mut Cluster, mut before: impl FnMut(&mut Cluster)) {
    for _ in 0..10_000 {
        if !cluster.state.is_due(cluster.now.wall, cluster.now.elapsed) {
            return;
        }
        before(cluster);
        cluster.apply(Vec::new());
    }
    panic!("the backlog never drains");
}

fn start(cluster: &mut Cluster, text: &str) {
    cluster.submit(text).expect("it is valid");
    drain(cluster, |_| {});
    cluster.work();
}

/// A test cluster that has begun to release 200 successors.
fn mid_fan_out() -> Cluster {
    let mut cluster = cluster(Some(400));
    start(&mut cluster, &graph("", "", 200, |_| "after: [a], pin: other".into()));
    cluster.succeed(FORAGER, cluster.open(FORAGER)[0], "1").expect("it is open");
    assert!(cluster.state.has_backlog());
    cluster
}

#[test]
fn releasing_many_successors_continues_across_snapshots_and_elections() {
    let mut cluster = mid_fan_out();
    drain(&mut cluster, |cluster| {
        assert!(cluster.state.last_work() < 600);
        restart(cluster);
        cluster.elect();
    });
    assert_eq!(cluster.state.ready_count(record(&cluster).shape().tool(NodeNo(0)).class), 200);
}

#[test]
fn cancelling_a_graph_discards_its_backlog_at_once() {
    let mut cluster = mid_fan_out();
    cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
    assert_eq!(record(&cluster).counts().of(InstanceState::Cancelled), 200);
    assert!(!cluster.state.has_backlog());
    cluster.apply_one(Command::RemoveGraph { graph: GRAPH, dedupe_window: Span(1) }).expect("it has finished");
}

#[test]
fn a_small_graphs_backlog_does_not_wait_for_an_earlier_large_backlog() {
    let mut cluster = mid_fan_out();
    cluster.submit(&graph("", "", 10, |_| "after: [a]".into()).replace("id: g", "id: small")).expect("it is valid");
    cluster.work();
    cluster.succeed(FORAGER, cluster.open(FORAGER)[0], "1").expect("it is open");
    cluster.apply(Vec::new());
    assert_eq!(cluster.instance(cluster.id("small", "n9")).state, InstanceState::Ready);
    assert!(cluster.state.has_backlog());
}

#[test]
fn a_result_after_the_deadline_is_discarded_even_if_the_expiry_is_still_in_the_backlog() {
    let mut cluster = cluster(Some(40));
    start(&mut cluster, &graph("on_deadline: continue,", "", 20, |_| format!("deadline: {}", after(1))));
    cluster.advance_time(Span::from_secs(1));
    let last = cluster.open(FORAGER)[20];
    assert_eq!(cluster.instance(last.instance).state, InstanceState::Assigned);
    cluster.succeed(FORAGER, last, "1").expect("it is open");
    assert_eq!(cluster.instance(last.instance).state, InstanceState::Expired);
}

#[test]
fn a_graph_gets_no_assignments_while_a_pause_or_cancellation_is_still_dequeuing_its_instances() {
    let mut cluster = cluster(Some(128));
    let ready = |cluster: &Cluster| CostClass::ALL.map(|class| cluster.state.ready_count(class)).iter().sum::<u64>();
    cluster.submit(&graph("", "", 29, |at| format!("deadline: {}", after(at + 1)))).expect("it is valid");
    for stop in [Command::PauseGraph { graph: GRAPH }, Command::Cancel { graph: GRAPH, cleanup: None }] {
        cluster.apply_one(Command::Resume { graph: GRAPH, deadlines: None }).expect("it is active");
        drain(&mut cluster, |_| {});
        assert_eq!(ready(&cluster), 30);
        cluster.apply_one(stop).expect("it runs");
        assert_eq!(ready(&cluster), 26, "one entry moves four buckets");
        drain(&mut cluster, |cluster| assert_eq!(cluster.decisions(&InFlight::default()), []));
        assert_eq!(ready(&cluster), 0);
    }
}

#[test]
fn replicas_agree_after_a_feature_level_upgrade_even_if_one_loaded_a_snapshot() {
    let digest = |restarts| {
        let mut cluster = cluster(None);
        start(&mut cluster, &graph("on_deadline: continue,", "", 9, |at| format!("deadline: {}", after(at + 1))));
        cluster.advance_time(Span::from_secs(5));
        if restarts {
            restart(&mut cluster);
        }
        cluster.apply(vec![RAISE, Command::SetWorkBudget { units: 1 }]);
        cluster.advance_time(Span::from_secs(5));
        cluster.state.snapshot().digest()
    };
    assert_eq!(digest(true), digest(false));
}

#[test]
fn arguments_exactly_at_the_size_limit_are_accepted_and_one_more_byte_fails() {
    let mut cluster = cluster(Some(100));
    cluster.apply_one(crate::fan_in::limit_arguments(1 << 20)).expect("accepted");
    let args = |pad| format!("args: [{{$ref: a}}, {{$ref: 'a#/1/0'}}, '{}']", "x".repeat(pad as usize));
    start(&mut cluster, &graph("on_failure: continue,", "array: {count: 2}", 2, args));
    let filler = format!("\"{}\"", "x".repeat(GraphRecord::MAX_ARGS_BYTES - r#"[["",[1]],1,""]"#.len()));
    cluster.succeed(FORAGER, cluster.open(FORAGER)[1], " [1] ").expect("it is open");
    cluster.succeed(FORAGER, cluster.open(FORAGER)[0], &filler).expect("it is open");
    drain(&mut cluster, |_| {});
    assert_eq!(record(&cluster).arguments(NodeNo(1)).map(|text| text.len()), Ok(GraphRecord::MAX_ARGS_BYTES));
    let states = ["n0", "n1"].map(|node| cluster.instance(cluster.id("g", node)).state);
    assert_eq!(states, [InstanceState::Ready, InstanceState::Failed]);
}

#[test]
fn the_encoding_of_the_work_budget_is_stable() {
    let commands = vec![Command::SetWorkBudget { units: 9 }];
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    assert_eq!(entry.encode(), [1, 2, 0, 1, 2, 3, 1, 4, 9]);
    let records: Vec<_> = cluster(Some(9)).state.snapshot().records().collect();
    assert_eq!(records[records.len() - 2], [2, 2, 0, 2, 0, 9, 0]);
}

/// A random node: its array size, a number that selects its deadline or `not_before` time, and its edges. Each edge is
/// a source node and a kind of dependency.
type RandomNode = (u32, u32, Vec<(u32, usize)>);

fn random_graph(nodes: &[RandomNode], continues: bool) -> String {
    let head =
        format!("on_failure: continue, on_deadline: {},", if continues { "continue" } else { "skip_successors" });
    graph(&head, "", u32::try_from(nodes.len()).expect("there are few"), |at| {
        let (count, time, edges) = &nodes[at as usize];
        let (mut order, mut args) = (BTreeSet::new(), String::new());
        for (from, how) in edges.iter().filter(|_| at > 0) {
            let target = format!("'n{}{}'", from % at, ["", "[0]", "", "[0]#/x", "#/0/y"][*how]);
            if *how < 2 {
                order.insert(target + ",");
            } else {
                write!(args, "{{$ref: {target}}},").expect("a String takes all");
            }
        }
        let time = match time {
            1..=3 => format!("deadline: {}", after(*time)),
            4..=5 => format!("not_before: {}", after(time - 3)),
            _ => String::new(),
        };
        format!(
            "retries: {}, array: {{count: {count}}}, after: [{}], args: [{args}], {time}",
            at % 2,
            String::from_iter(order)
        )
    })
}

/// Runs a graph in five rounds, and returns the rendered state after each. In every round, open attempt number n fails
/// if bit n of `failures` is set.
fn rounds(budget: Option<u32>, text: &str, failures: u64) -> Vec<String> {
    let mut cluster = cluster(budget);
    cluster.submit(text).expect("it is valid");
    let restart_sometimes = |cluster: &mut Cluster| {
        if budget.is_some() && cluster.state.applied().index.0.is_multiple_of(7) {
            restart(cluster);
        }
    };
    drain(&mut cluster, restart_sometimes);
    let round = |_| {
        cluster.heartbeat_all();
        cluster.work();
        let ends = cluster.open(FORAGER).into_iter().zip(0..).map(|(attempt, at)| {
            let outcome = match failures >> at & 1 {
                0 => AttemptOutcome::Succeeded { result: format!("{{\"x\":{at:200}}}").into() },
                _ => AttemptOutcome::Failed { kind: FailureKind::Exit, message: "no".into() },
            };
            Command::End { forager: FORAGER, attempts: attempt.into(), outcome }
        });
        cluster.apply(ends.collect());
        drain(&mut cluster, restart_sometimes);
        cluster.advance_time(Span::from_secs(1));
        drain(&mut cluster, restart_sometimes);
        cluster.state.render().lines().skip(1).collect()
    };
    (0..5).map(round).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::histories::cases() / 4, ..ProptestConfig::default() })]

    #[test]
    fn random_graphs_reach_the_same_states_with_and_without_a_work_budget(
        nodes in vec((1..5_u32, 0..10_u32, vec((0..100_u32, 0..5_usize), 0..3)), 1..10),
        continues: bool,
        bits: (u64, u64),
        budget in 1..100_u32,
    ) {
        let (text, failures) = (random_graph(&nodes, continues), bits.0 & bits.1);
        prop_assert_eq!(rounds(Some(budget), &text, failures), rounds(None, &text, failures), "{}", text);
    }
}
