//! Tests the limits `max_concurrent`, `rate` and `max_parallel`.

use std::fmt::Write as _;

use antfarm_model::{CostClass, EffectClass, Elapsed, Epoch, ForagerNo, Order, Placement, Span, ToolLimits, WallTime};
use antfarm_scheduler::{Command, Entry, InFlight, Instances, Refusal, RejectReason, ToolUsage};
use expect_test::expect;

use crate::farm::{Farm, interrupted};
use crate::policies::{concurrency, per_second, put};

const F: ForagerNo = ForagerNo(0);
const NOTHING: [&str; 0] = [];

fn farm(slots: u32, prefetch: u32) -> Farm {
    let mut farm = Farm::with_policies(Order::Deadline, Placement::RegistryOrder);
    farm.worker("f", slots, prefetch);
    farm
}

fn force(farm: &mut Farm, graph: &str, start: u32) -> Option<Refusal> {
    let instances = Instances { start, ..Instances::one(farm.id(graph, "a")) };
    farm.one(Command::Assign { forager: F, incarnation: farm.incarnation(F), instances }).err()
}

/// Simulates `span` of time, assigning work whenever the rate limit allows. Attempts succeed at once. Returns the time
/// of each assignment.
fn pace(farm: &mut Farm, span: Span) -> Vec<u64> {
    let (end, mut times) = (farm.now.elapsed.plus(span), Vec::new());
    loop {
        farm.hear_all();
        farm.work();
        for attempt in farm.open(F) {
            times.push(farm.now.elapsed.0);
            farm.succeed(F, attempt, "1").expect("it is open");
        }
        match farm.state.next_permit_after(farm.now.elapsed) {
            Some(at) if at <= end => farm.now.elapsed = at,
            _ => return times,
        }
    }
}

#[test]
fn a_tool_at_its_limit_leaves_the_other_slots_to_other_tools() {
    let mut farm = farm(4, 0);
    farm.limit("call", concurrency(2));
    farm.array("g", "call", 9, "");
    farm.array("h", "call", 9, "");
    farm.array("i", "work", 9, "");
    assert_eq!(farm.work(), ["g/a[0..2] to f", "i/a[0..2] to f"]);
    assert_eq!(farm.state.tool_usage("call"), Some(ToolUsage { open: 2, unstarted: 2 }));
    assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), ["g/a[2..3] to f"], "it keeps its place in the order");
    assert_eq!(farm.end_and_assign(F, farm.open(F)[3]), ["i/a[2..3] to f"]);
}

#[test]
fn limits_count_prefetched_attempts_and_survive_a_failover() {
    let mut farm = farm(1, 20);
    farm.limit("call", concurrency(3));
    farm.array("g", "call", 9, "");
    farm.array("h", "work", 9, "max_parallel: 2");
    assert_eq!(farm.work(), ["g/a[0..3] to f", "h/a[0..2] to f"]);
    farm.fail_over();
    assert_eq!(farm.work(), NOTHING);
    assert_eq!([force(&mut farm, "g", 5), force(&mut farm, "h", 5)], [Some(Refusal::AtLimit), Some(Refusal::AtLimit)]);
}

#[test]
fn assignments_in_flight_count_against_limits() {
    let mut farm = farm(20, 0);
    farm.limit("call", concurrency(2));
    farm.limit("pay", per_second(5, 1));
    farm.array("g", "call", 9, "");
    farm.array("h", "work", 9, "max_parallel: 2");
    farm.array("i", "pay", 9, "");
    let mut in_flight = InFlight::default();
    let first = farm.decisions(&in_flight);
    assert_eq!(first.len(), 3);
    in_flight.add(0, &farm.state, &first);
    assert_eq!(farm.decisions(&in_flight), []);
}

#[test]
fn max_parallel_applies_across_tools_and_cost_classes_and_after_a_pause() {
    let mut farm = farm(9, 0);
    farm.tool("call", CostClass::Io, EffectClass::Pure);
    farm.submit("{id: g, max_parallel: 1, nodes: {a: {tool: work}, b: {tool: call}, c: {tool: pay}}}").expect("valid");
    let graph = farm.id("g", "a").graph;
    assert_eq!(farm.work(), ["g/a to f"]);
    assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), ["g/b to f"]);
    farm.one(Command::PauseGraph { graph }).expect("it runs");
    assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), NOTHING);
    farm.one(Command::ResumeGraph { graph }).expect("it is paused");
    assert_eq!(farm.work(), ["g/c to f"]);
}

#[test]
fn a_changed_limit_applies_to_running_graphs() {
    let mut farm = farm(4, 0);
    farm.array("g", "call", 20, "");
    farm.work();
    farm.limit("call", concurrency(3));
    assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), NOTHING);
    assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), ["g/a[4..5] to f"]);
    farm.tool("call", CostClass::Cpu, EffectClass::Guarded);
    assert_eq!((farm.work(), farm.state.tool_limits("call")), (vec!["g/a[5..6] to f".into()], ToolLimits::default()));
}

#[test]
fn a_rate_limit_spaces_assignments_evenly() {
    let mut farm = farm(9, 0);
    farm.limit("call", per_second(5, 1));
    farm.array("g", "call", 8, "");
    assert_eq!(pace(&mut farm, Span(9_000)), [0, 200, 400, 600, 800, 1_100, 1_300, 1_500]);
}

#[test]
fn a_burst_is_assigned_at_once_and_does_not_grow_while_idle() {
    let mut farm = farm(9, 0);
    farm.limit("call", per_second(2, 3));
    farm.pass(Span(60_000));
    farm.array("g", "call", 6, "");
    assert_eq!(pace(&mut farm, Span(9_000)), [60_000, 60_000, 60_000, 60_495, 61_100, 61_495]);
}

#[test]
fn a_rate_limit_above_one_start_per_millisecond_can_be_reached() {
    let mut farm = farm(50, 0);
    farm.limit("call", per_second(2_500, 1));
    farm.array("g", "call", 200, "");
    assert_eq!(pace(&mut farm, Span(40)).len(), 101);
}

#[test]
fn assignments_that_have_not_started_keep_counting_against_the_rate_limit() {
    let mut farm = farm(9, 0);
    farm.limit("call", per_second(2, 1));
    farm.array("g", "call", 9, "");
    assert_eq!([farm.work(), farm.pass_and_work(Span(500))].concat().len(), 2);
    farm.pass(Span(5_000));
    farm.fail_over();
    assert_eq!(farm.work(), NOTHING, "both may start at any moment");
    assert_eq!(force(&mut farm, "g", 5), Some(Refusal::AtLimit));
    for attempt in farm.open(F) {
        farm.start(F, attempt);
    }
    assert_eq!(farm.pass_and_work(Span(1_099)), NOTHING);
    assert_eq!(farm.pass_and_work(Span(1)), ["g/a[2..3] to f"]);
}

#[test]
fn a_rejected_attempt_stops_counting_against_the_rate_limit() {
    let mut farm = farm(9, 0);
    farm.worker("other", 9, 0);
    farm.limit("call", per_second(1, 1));
    farm.array("g", "call", 1, "");
    farm.work();
    farm.pass(Span(999));
    farm.reject(F, farm.open(F)[0], RejectReason::NoSlot);
    assert_eq!(farm.pass_and_work(Span(1)), ["g/a to other"]);
}

#[test]
fn an_interrupted_attempt_counts_against_the_rate_limit_for_one_period() {
    let mut farm = farm(9, 0);
    farm.limit("call", per_second(1, 1));
    farm.array("g", "call", 1, "");
    farm.work();
    farm.end(F, farm.open(F)[0], interrupted()).expect("it is open");
    assert_eq!(farm.pass_and_work(Span(1_099)), NOTHING);
    assert_eq!(farm.pass_and_work(Span(1)), ["g/a to f"]);
}

#[test]
fn rate_limited_work_is_never_prefetched_and_blocks_prefetching_only_when_its_rate_allows_a_start() {
    for order in [Order::Deadline, Order::Fair] {
        let mut farm = farm(1, 2);
        farm.set_policies(order, Placement::RegistryOrder);
        farm.limit("call", per_second(1, 1));
        farm.array("g", "call", 9, "");
        farm.array("h", "work", 9, "");
        assert_eq!(farm.work(), ["g/a to f", "h/a[0..2] to f"]);
        farm.succeed(F, farm.open(F)[0], "1").expect("it is open");
        assert_eq!(farm.pass_and_work(Span(1_100)), NOTHING);
        assert_eq!(force(&mut farm, "g", 1), Some(Refusal::NoSlot));
        assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), NOTHING);
        assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), ["g/a[1..2] to f", "h/a[2..4] to f"]);
    }
}

#[test]
fn irrevocable_work_at_its_limit_does_not_hold_up_prefetching() {
    let mut farm = farm(1, 2);
    farm.limit("pay", concurrency(1));
    farm.array("g", "pay", 9, "");
    farm.array("h", "work", 9, "");
    assert_eq!(farm.work(), ["g/a to f", "h/a[0..2] to f"]);
}

#[test]
fn explain_names_the_limit_that_blocks_an_instance() {
    let mut farm = farm(9, 0);
    farm.limit("call", concurrency(1));
    farm.limit("pay", per_second(5, 1));
    for (graph, tool, fields) in [("g", "call", ""), ("h", "pay", ""), ("i", "work", "max_parallel: 1")] {
        let nodes = format!("{{a: {{tool: {tool}}}, b: {{tool: {tool}}}}}");
        farm.submit(&format!("{{id: {graph}, nodes: {nodes}, {fields}}}")).expect("it is valid");
    }
    farm.work();
    expect![[r#"
        tool_at_limit: the tool call is at its max_concurrent of 1
          → an attempt of the tool ends, or `antfarm tool apply` raises the limit
        rate_limited: the tool pay is at its rate of 5 per 1s
          → the tool's next attempt starts in 200 ms
        graph_at_limit: its graph is at its max_parallel of 1
          → an attempt of the graph ends
    "#]]
    .assert_eq(&["g", "h", "i"].map(|graph| farm.explain(graph, "b")).concat());
}

#[test]
fn limits_require_feature_level_2() {
    assert!(matches!(Farm::new().one(put("call", concurrency(1))), Err(Refusal::UpgradeRequired { .. })));
    let capped = Farm::new().submit("{id: g, max_parallel: 1, nodes: {a: {tool: noop}}}");
    assert!(matches!(capped, Err(Refusal::UpgradeRequired { .. })));
}

#[test]
fn limit_commands_and_records_encode_to_their_golden_bytes() {
    let mut farm = Farm::with_policies(Order::Fair, Placement::Spread);
    let limit = put("call", ToolLimits { max_concurrent: Some(7), ..per_second(5, 2) });
    farm.apply(vec![limit.clone()]);
    farm.worker("f", 1, 0);
    farm.label(F, &[("gpu", "a")]);
    farm.submit("{id: g, max_parallel: 3, nodes: {a: {tool: call, requires: {gpu: a}}}}").expect("it is valid");
    farm.work();
    farm.start(F, farm.open(F)[0]);
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands: vec![limit] };
    let snapshot = farm.state.snapshot();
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
