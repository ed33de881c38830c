//! Tests the limits `max_concurrent`, `rate` and `max_parallel`.

use std::fmt::Write as _;

use antfarm_model::{CostClass, EffectClass, Elapsed, Epoch, ForagerNo, Order, Placement, Span, ToolLimits, WallTime};
use antfarm_scheduler::{Command, Entry, InFlight, Instances, Refusal, RejectReason, ToolUsage};
use expect_test::expect;

use crate::cluster::{Cluster, interrupted};
use crate::policies::{concurrency, per_second, put};

const F: ForagerNo = ForagerNo(0);
const NOTHING: [&str; 0] = [];

fn cluster(slots: u32, prefetch: u32) -> Cluster {
    let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
    cluster.worker("f", slots, prefetch);
    cluster
}

fn try_assign(cluster: &mut Cluster, graph: &str, start: u32) -> Option<Refusal> {
    let instances = Instances { start, ..Instances::one(cluster.id(graph, "a")) };
    cluster.apply_one(Command::Assign { forager: F, incarnation: cluster.incarnation(F), instances }).err()
}

/// Simulates `span` of time, assigning work whenever the rate limit allows. Attempts succeed at once. Returns the time
/// of each assignment.
fn pace(cluster: &mut Cluster, span: Span) -> Vec<u64> {
    let (end, mut times) = (cluster.now.elapsed.plus(span), Vec::new());
    loop {
        cluster.heartbeat_all();
        cluster.work();
        for attempt in cluster.open(F) {
            times.push(cluster.now.elapsed.0);
            cluster.succeed(F, attempt, "1").expect("it is open");
        }
        match cluster.state.next_permit_after(cluster.now.elapsed) {
            Some(at) if at <= end => cluster.now.elapsed = at,
            _ => return times,
        }
    }
}

#[test]
fn a_tool_at_its_limit_leaves_the_other_slots_to_other_tools() {
    let mut cluster = cluster(4, 0);
    cluster.limit("call", concurrency(2));
    cluster.array("g", "call", 9, "");
    cluster.array("h", "call", 9, "");
    cluster.array("i", "work", 9, "");
    assert_eq!(cluster.work(), ["g/a[0..2] to f", "i/a[0..2] to f"]);
    assert_eq!(cluster.state.tool_usage("call"), Some(ToolUsage { open: 2, unstarted: 2 }));
    assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), ["g/a[2..3] to f"], "it keeps its place in the order");
    assert_eq!(cluster.end_and_assign(F, cluster.open(F)[3]), ["i/a[2..3] to f"]);
}

#[test]
fn limits_count_prefetched_attempts_and_survive_a_failover() {
    let mut cluster = cluster(1, 20);
    cluster.limit("call", concurrency(3));
    cluster.array("g", "call", 9, "");
    cluster.array("h", "work", 9, "max_parallel: 2");
    assert_eq!(cluster.work(), ["g/a[0..3] to f", "h/a[0..2] to f"]);
    cluster.fail_over();
    assert_eq!(cluster.work(), NOTHING);
    assert_eq!(
        [try_assign(&mut cluster, "g", 5), try_assign(&mut cluster, "h", 5)],
        [Some(Refusal::AtLimit), Some(Refusal::AtLimit)]
    );
}

#[test]
fn assignments_in_flight_count_against_limits() {
    let mut cluster = cluster(20, 0);
    cluster.limit("call", concurrency(2));
    cluster.limit("pay", per_second(5, 1));
    cluster.array("g", "call", 9, "");
    cluster.array("h", "work", 9, "max_parallel: 2");
    cluster.array("i", "pay", 9, "");
    let mut in_flight = InFlight::default();
    let first = cluster.decisions(&in_flight);
    assert_eq!(first.len(), 3);
    in_flight.add(0, &cluster.state, &first);
    assert_eq!(cluster.decisions(&in_flight), []);
}

#[test]
fn max_parallel_applies_across_tools_and_cost_classes_and_after_a_pause() {
    let mut cluster = cluster(9, 0);
    cluster.tool("call", CostClass::Io, EffectClass::Pure);
    cluster
        .submit("{id: g, max_parallel: 1, nodes: {a: {tool: work}, b: {tool: call}, c: {tool: pay}}}")
        .expect("valid");
    let graph = cluster.id("g", "a").graph;
    assert_eq!(cluster.work(), ["g/a to f"]);
    assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), ["g/b to f"]);
    cluster.apply_one(Command::PauseGraph { graph }).expect("it runs");
    assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), NOTHING);
    cluster.apply_one(Command::Resume { graph, deadlines: None }).expect("it is paused");
    assert_eq!(cluster.work(), ["g/c to f"]);
}

#[test]
fn a_changed_limit_applies_to_running_graphs() {
    let mut cluster = cluster(4, 0);
    cluster.array("g", "call", 20, "");
    cluster.work();
    cluster.limit("call", concurrency(3));
    assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), NOTHING);
    assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), ["g/a[4..5] to f"]);
    cluster.tool("call", CostClass::Cpu, EffectClass::Guarded);
    assert_eq!(
        (cluster.work(), cluster.state.tool_limits("call")),
        (vec!["g/a[5..6] to f".into()], ToolLimits::default())
    );
}

#[test]
fn a_rate_limit_spaces_assignments_evenly() {
    let mut cluster = cluster(9, 0);
    cluster.limit("call", per_second(5, 1));
    cluster.array("g", "call", 8, "");
    assert_eq!(pace(&mut cluster, Span(9_000)), [0, 200, 400, 600, 800, 1_100, 1_300, 1_500]);
}

#[test]
fn a_rate_limit_allows_its_burst_at_once_and_idle_time_does_not_increase_the_burst() {
    let mut cluster = cluster(9, 0);
    cluster.limit("call", per_second(2, 3));
    cluster.advance_time(Span(60_000));
    cluster.array("g", "call", 6, "");
    assert_eq!(pace(&mut cluster, Span(9_000)), [60_000, 60_000, 60_000, 60_495, 61_100, 61_495]);
}

#[test]
fn a_rate_limit_above_one_start_per_millisecond_can_be_reached() {
    let mut cluster = cluster(50, 0);
    cluster.limit("call", per_second(2_500, 1));
    cluster.array("g", "call", 200, "");
    assert_eq!(pace(&mut cluster, Span(40)).len(), 101);
}

#[test]
fn assignments_that_have_not_started_keep_counting_against_the_rate_limit() {
    let mut cluster = cluster(9, 0);
    cluster.limit("call", per_second(2, 1));
    cluster.array("g", "call", 9, "");
    assert_eq!([cluster.work(), cluster.advance_and_work(Span(500))].concat().len(), 2);
    cluster.advance_time(Span(5_000));
    cluster.fail_over();
    assert_eq!(cluster.work(), NOTHING, "both may start at any moment");
    assert_eq!(try_assign(&mut cluster, "g", 5), Some(Refusal::AtLimit));
    for attempt in cluster.open(F) {
        cluster.start(F, attempt);
    }
    assert_eq!(cluster.advance_and_work(Span(1_099)), NOTHING);
    assert_eq!(cluster.advance_and_work(Span(1)), ["g/a[2..3] to f"]);
}

#[test]
fn a_rejected_attempt_stops_counting_against_the_rate_limit() {
    let mut cluster = cluster(9, 0);
    cluster.worker("other", 9, 0);
    cluster.limit("call", per_second(1, 1));
    cluster.array("g", "call", 1, "");
    cluster.work();
    cluster.advance_time(Span(999));
    cluster.reject(F, cluster.open(F)[0], RejectReason::NoSlot);
    assert_eq!(cluster.advance_and_work(Span(1)), ["g/a to other"]);
}

#[test]
fn an_interrupted_attempt_counts_against_the_rate_limit_for_one_period() {
    let mut cluster = cluster(9, 0);
    cluster.limit("call", per_second(1, 1));
    cluster.array("g", "call", 1, "");
    cluster.work();
    cluster.end(F, cluster.open(F)[0], interrupted()).expect("it is open");
    assert_eq!(cluster.advance_and_work(Span(1_099)), NOTHING);
    assert_eq!(cluster.advance_and_work(Span(1)), ["g/a to f"]);
}

#[test]
fn rate_limited_work_blocks_prefetching_of_other_work_only_while_its_rate_allows_a_start() {
    for order in [Order::Deadline, Order::Fair] {
        let mut cluster = cluster(1, 2);
        cluster.set_policies(order, Placement::RegistryOrder);
        cluster.limit("call", per_second(1, 1));
        cluster.array("g", "call", 9, "");
        cluster.array("h", "work", 9, "");
        assert_eq!(cluster.work(), ["g/a to f", "h/a[0..2] to f"]);
        cluster.succeed(F, cluster.open(F)[0], "1").expect("it is open");
        assert_eq!(cluster.advance_and_work(Span(1_100)), NOTHING);
        assert_eq!(try_assign(&mut cluster, "g", 1), Some(Refusal::NoSlot));
        assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), NOTHING);
        assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), ["g/a[1..2] to f", "h/a[2..4] to f"]);
    }
}

#[test]
fn irrevocable_work_at_its_concurrency_limit_does_not_block_prefetching_of_other_work() {
    let mut cluster = cluster(1, 2);
    cluster.limit("pay", concurrency(1));
    cluster.array("g", "pay", 9, "");
    cluster.array("h", "work", 9, "");
    assert_eq!(cluster.work(), ["g/a to f", "h/a[0..2] to f"]);
}

#[test]
fn explain_names_the_limit_that_blocks_an_instance() {
    let mut cluster = cluster(9, 0);
    cluster.limit("call", concurrency(1));
    cluster.limit("pay", per_second(5, 1));
    for (graph, tool, fields) in [("g", "call", ""), ("h", "pay", ""), ("i", "work", "max_parallel: 1")] {
        let nodes = format!("{{a: {{tool: {tool}}}, b: {{tool: {tool}}}}}");
        cluster.submit(&format!("{{id: {graph}, nodes: {nodes}, {fields}}}")).expect("it is valid");
    }
    cluster.work();
    expect![[r#"
        tool_at_limit: the tool call is at its max_concurrent of 1
          → an attempt of the tool ends, or `antfarm tool apply` raises the limit
        rate_limited: the tool pay is at its rate of 5 per 1s
          → the tool's next attempt starts in 200 ms
        graph_at_limit: its graph is at its max_parallel of 1
          → an attempt of the graph ends
    "#]]
    .assert_eq(&["g", "h", "i"].map(|graph| cluster.explain(graph, "b")).concat());
}

#[test]
fn limits_require_feature_level_2() {
    assert!(matches!(Cluster::new().apply_one(put("call", concurrency(1))), Err(Refusal::UpgradeRequired { .. })));
    let capped = Cluster::new().submit("{id: g, max_parallel: 1, nodes: {a: {tool: noop}}}");
    assert!(matches!(capped, Err(Refusal::UpgradeRequired { .. })));
}

#[test]
fn limit_commands_and_records_encode_to_their_golden_bytes() {
    let mut cluster = Cluster::with_policies(Order::Fair, Placement::Spread);
    let limit = put("call", ToolLimits { max_concurrent: Some(7), ..per_second(5, 2) });
    cluster.apply(vec![limit.clone()]);
    cluster.worker("f", 1, 0);
    cluster.label(F, &[("gpu", "a")]);
    cluster.submit("{id: g, max_parallel: 3, nodes: {a: {tool: call, requires: {gpu: a}}}}").expect("it is valid");
    cluster.work();
    cluster.start(F, cluster.open(F)[0]);
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands: vec![limit] };
    let snapshot = cluster.state.snapshot();
    let mut text = String::new();
    for bytes in [entry.encode()].into_iter().chain(snapshot.records().filter(|record| record[1] == 2)) {
        bytes.iter().try_for_each(|byte| write!(text, "{byte:02x}")).expect("a String takes all");
        text.push('\n');
    }
    expect![[r#"
        010200010203010e0463616c6c0002fcc027090002fbe803c8fb60ea0001070105fbe80302
        0202000002
        0202000afbe803fb102701fc005c2605fc00840c24fc00000002fc40420f00fc00001000fc00000100fc000040000300fc000000010102
        0202000c0701070105fbe80302fc400d0300010001
        02020003050001036770750161
        020200090403
        0202000905010001036770750161
    "#]]
    .assert_eq(&text);
}
