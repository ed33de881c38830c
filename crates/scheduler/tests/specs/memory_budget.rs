//! The leader holds the graphs that use the queens' memory, and fails those that can never fit.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, GraphNo, Limits};
use antfarm_scheduler::{
    AttemptOutcome, Attempts, Command, FlowCommand, GraphState, Growth, InFlight, InstanceState, Instances,
    LeaseCommand, LoadError, Refusal, Registration, Room, State,
};

use crate::cluster::Cluster;
use crate::pipeline::{FORAGER, GRAPH, Pipeline};

const LIMIT: u64 = 2 << 20;
const RESULT_BYTES: usize = 16_000;

fn cluster(level: FeatureLevel) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level }, Command::SetWorkBudget { units: 4_096 }]);
    cluster.tool("work", CostClass::Cpu, EffectClass::Pure);
    cluster.forager("f", 1_000, &["work"]);
    cluster
}

fn room(Cluster { state, .. }: &Cluster) -> Room {
    Room {
        limit: LIMIT,
        used: state.graph_bytes() as u64,
        attempt_bytes: 17 << 10,
        attempts: state.open_count() as u64,
    }
}

/// Applies one entry as the leader would build it.
fn lead(cluster: &mut Cluster, mut commands: Vec<Command>) {
    let mut in_flight = InFlight::default();
    in_flight.room = Some(room(cluster));
    commands.extend(cluster.decisions(&in_flight));
    commands.extend(room(cluster).backlog_commands(&cluster.state));
    assert!(cluster.apply(commands).iter().all(Result::is_ok));
}

/// Gives each attempt a result of its own until nothing more is assigned.
fn run_with_large_results(cluster: &mut Cluster) {
    lead(cluster, Vec::new());
    while cluster.state.open_count() > 0 {
        let ends = cluster.open(FORAGER).into_iter().map(|id| {
            let result = format!("\"{:RESULT_BYTES$}\"", id.instance.index).into();
            Command::End { forager: FORAGER, attempts: id.into(), outcome: AttemptOutcome::Succeeded { result } }
        });
        cluster.apply(ends.collect());
        lead(cluster, Vec::new());
    }
}

fn submit_array(cluster: &mut Cluster, id: &str, count: u32) {
    cluster.submit(&format!("{{id: {id}, nodes: {{a: {{tool: work, array: {{count: {count}}}}}}}}}")).expect("valid");
}

fn failure(cluster: &Cluster, graph: u64) -> Option<Command> {
    room(cluster).failure(cluster.state.graph(GraphNo(graph)).expect("it exists"), 0)
}

fn state_of(cluster: &Cluster, id: &str) -> GraphState {
    cluster.state.graph_named(id).expect("it exists").state()
}

#[test]
fn a_graph_with_large_results_stops_at_the_limit_and_leaves_room_for_smaller_ones() {
    let cluster = &mut cluster(FeatureLevel::V4);
    submit_array(cluster, "large", 1_000);
    lead(cluster, Vec::new());
    assert_eq!(cluster.state.open_count(), 120, "each attempt reserves room for its result");
    assert_eq!(failure(cluster, 1), None);
    run_with_large_results(cluster);
    assert!((LIMIT..LIMIT + (17 << 10)).contains(&room(cluster).used));

    for (id, count, state) in [("medium", 8, GraphState::Succeeded), ("held", 50, GraphState::Running)] {
        submit_array(cluster, id, count);
        run_with_large_results(cluster);
        assert_eq!(state_of(cluster, id), state);
    }
    submit_array(cluster, "small", 1);
    run_with_large_results(cluster);
    assert_eq!(state_of(cluster, "small"), GraphState::Succeeded);
    assert_eq!(failure(cluster, 3), None, "it would fit alone");

    cluster.apply_one(failure(cluster, 1).expect("it can never fit")).expect("it is held");
    let graph = cluster.state.graph(GRAPH).expect("it exists");
    let (cause, kept) = (graph.stopped_by.expect("it has a cause"), graph.counts().of(InstanceState::Succeeded));
    assert_eq!((graph.state(), kept), (GraphState::Failed, cause.index));
    let why = cluster.instance(cause).text.clone().expect("it has a reason");
    assert!(why.contains("about 16 MiB of the queens' memory, but limits.state_bytes is 2 MiB"), "{why}");
    assert!(why.contains("raise the setting to 18 MiB and retry"), "{why}");

    cluster.apply(vec![Command::RemoveGraph { graph: GRAPH, dedupe_window: antfarm_model::Span(0) }]);
    run_with_large_results(cluster);
    assert_eq!(state_of(cluster, "held"), GraphState::Succeeded);
}

#[test]
fn a_graph_that_cannot_fit_fails_beside_the_reservations_of_others_unless_they_are_large() {
    let cluster = &mut cluster(FeatureLevel::V4);
    submit_array(cluster, "large", 1_000);
    run_with_large_results(cluster);
    let graph = cluster.state.graph(GRAPH).expect("it exists");
    let fails = |(percent, attempts): (u64, u64)| {
        Room { limit: LIMIT * percent / 100, attempts, ..room(cluster) }.failure(graph, 0).is_some()
    };
    assert_eq!([(105, 0), (105, 10), (150, 1_000)].map(fails), [false, true, false]);
}

/// Starts 50 nodes whose 1,000 items all fail, and applies more entries than the limit has room for.
fn mistyped(level: FeatureLevel) -> Cluster {
    let mut cluster = cluster(level);
    let node = |n| format!("n{n}: {{tool: work, for_each: {{$ref: list}}, args: {{$item: /ID}}}}");
    let nodes = (0..50).map(node).collect::<Vec<_>>().join(", ");
    cluster
        .submit(&format!("{{id: g, on_failure: continue, nodes: {{list: {{tool: work}}, {nodes}}}}}"))
        .expect("valid");
    cluster.work();
    cluster.succeed(FORAGER, cluster.open(FORAGER)[0], &format!("{:?}", [0; 1_000])).expect("it is open");
    (0..200).for_each(|_| lead(&mut cluster, Vec::new()));
    assert!(cluster.state.has_backlog() && !room(&cluster).allows_backlog(&cluster.state));
    cluster
}

#[test]
fn failures_without_attempts_stop_at_the_limit_while_other_backlogs_continue() {
    let cluster = &mut mistyped(FeatureLevel::V4);
    assert!(room(cluster).used < LIMIT + LIMIT / 16);
    let other = "{id: other, nodes: {a: {tool: work, for_each: [1, 2, 3], args: {$item: ''}}}}";
    lead(cluster, vec![Command::SetWorkBudget { units: 1 }, crate::cluster::submission(other)]);
    assert_eq!(cluster.state.ready_count(CostClass::Cpu), 0);
    (0..20).for_each(|_| lead(cluster, Vec::new()));
    assert_eq!(cluster.state.open_count(), 3);
    let fail = failure(cluster, 1).expect("it can never fit");
    lead(cluster, vec![fail]);
    assert_eq!((state_of(cluster, "g"), cluster.state.has_backlog()), (GraphState::Failed, false));
}

#[test]
fn below_feature_level_4_the_whole_backlog_stops_at_the_ceiling_until_the_graph_is_cancelled() {
    let cluster = &mut mistyped(FeatureLevel::V3);
    assert!(room(cluster).used < LIMIT + LIMIT * 5 / 16);
    let refused = cluster.apply_one(failure(cluster, 1).expect("it can never fit"));
    assert_eq!(refused, Err(Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 }));
    lead(cluster, vec![Command::Cancel { graph: GRAPH, cleanup: None }]);
    assert_eq!(room(cluster).backlog_commands(&cluster.state), [Command::SetWorkBudget { units: 4_096 }]);
}

#[test]
fn the_first_entry_after_an_upgrade_of_a_full_cluster_both_holds_the_graph_and_sets_the_work_budget() {
    let cluster = &mut mistyped(FeatureLevel::V3);
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    let defer = Command::Flow(Box::new(FlowCommand::Defer { graphs: vec![GRAPH] }));
    let expected = [defer.clone(), Command::SetWorkBudget { units: 4_096 }];
    assert_eq!(room(cluster).backlog_commands(&cluster.state), expected, "the budget was throttled");
    cluster.apply(vec![defer, Command::SetWorkBudget { units: State::DEFAULT_WORK_BUDGET }]);
    assert_eq!(room(cluster).backlog_commands(&cluster.state), expected, "the budget was the default");
}

#[test]
fn a_unit_of_work_on_failing_items_adds_at_most_32_bytes() {
    let Cluster { state, .. } = &mistyped(FeatureLevel::V4);
    let (bytes, units) = (state.graph_bytes() as u64, state.total_work());
    println!("{bytes} bytes for {units} units");
    assert!(bytes <= 32 * units);
}

#[test]
fn the_work_budget_follows_the_limit_unless_a_simulation_has_set_a_low_one() {
    let (cluster, set) = (&mut cluster(FeatureLevel::V4), |units| Command::SetWorkBudget { units });
    let command =
        |cluster: &Cluster, mib: u64| Room { limit: mib << 20, ..room(cluster) }.backlog_commands(&cluster.state);
    let expected = [vec![], vec![set(16_384)], vec![set(State::DEFAULT_WORK_BUDGET)]];
    assert_eq!([2, 64, 4_096].map(|mib| command(cluster, mib)), expected);
    cluster.apply(vec![set(128)]);
    assert_eq!(command(cluster, 64), []);
}

#[test]
fn the_last_of_the_reserve_is_for_graphs_without_a_large_result() {
    let cluster = &mut cluster(FeatureLevel::V4);
    submit_array(cluster, "grown", 3);
    cluster.work();
    for id in cluster.open(FORAGER) {
        cluster.succeed(FORAGER, id, &format!("\"{:RESULT_BYTES$}\"", id.instance.index)).expect("it is open");
    }
    submit_array(cluster, "tiny", 3);
    let at = |mib: u64| Room { limit: 64 << 20, used: mib << 20, ..room(cluster) };
    let holds =
        |mib, id| at(mib).holds(&cluster.state, cluster.state.graph_named(id).expect("it exists"), Growth::Attempt);
    assert_eq!([holds(73, "grown"), holds(75, "grown"), holds(79, "tiny")], [false, true, false]);
    let admits = |(mib, kib): (u64, u64)| at(mib).admits(kib << 10, kib << 10, [40 << 20].into_iter());
    assert_eq!([(71, 100), (73, 100), (77, 10), (79, 10)].map(admits), [true, false, true, false]);
}

#[test]
fn a_graph_that_cannot_fit_runs_its_handlers_and_keeps_its_results_for_a_retry() {
    let nodes = "on_failure: continue, nodes: {a: {tool: work}, b: {tool: work, after: a}, c: {tool: work, after: a},
        alert: {tool: work, when: failure}}";
    let p = &mut Pipeline::at_level(nodes, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    let instance = p.cluster.id("g", "b");
    let outgrown = Command::Flow(Box::new(FlowCommand::Outgrown { instance, run: 1, needed: 2, limit: 1 }));
    assert_eq!(p.cluster.apply_one(outgrown.clone()), Err(Refusal::NotReady), "it would lose the result of a");
    p.cluster.succeed(FORAGER, p.attempt("a"), "0").expect("it is open");
    p.cluster.apply_one(outgrown.clone()).expect("nothing runs");
    p.settle();
    assert_eq!(p.succeed("alert", "0").states(), "failed: a=succeeded b=failed c=skipped alert=succeeded");
    p.cluster.apply_one(Command::from(p.request(None))).expect("it has finished");
    assert_eq!(p.cluster.apply_one(outgrown), Err(Refusal::NotReady), "it was meant for the first run");
    p.settle();
    assert_eq!(p.running(), ["b", "c"]);
}

#[test]
fn copies_of_results_in_nested_sub_graphs_stop_at_the_limit_and_fail_their_graph() {
    let cluster = &mut cluster(FeatureLevel::V4);
    let nest = |step: String| format!("graph: {{result: {{$ref: a}}, nodes: {{a: {{{step}}}}}}}");
    let nested = nest(nest(nest("tool: work".to_owned())));
    cluster.submit(&format!("{{id: g, nodes: {{a: {{array: {{count: 60}}, {nested}}}}}}}")).expect("valid");
    for _ in 0..30 {
        let starts = cluster.state.evaluations(GraphNo(0), |_, _| false).run(&Limits::default());
        lead(cluster, starts.into_iter().map(|one| Command::Flow(Box::new(one.command))).collect());
    }
    assert_eq!(cluster.state.open_count(), 60);
    for (number, id) in cluster.open(FORAGER).into_iter().enumerate() {
        let outcome = AttemptOutcome::Succeeded { result: format!("\"{number:RESULT_BYTES$}\"").into() };
        lead(cluster, vec![Command::End { forager: FORAGER, attempts: id.into(), outcome }]);
        (0..3).for_each(|_| lead(cluster, Vec::new()));
    }
    (0..200).for_each(|_| lead(cluster, Vec::new()));
    assert!((LIMIT..LIMIT + LIMIT / 4).contains(&room(cluster).used), "{}", room(cluster).used);

    cluster.apply_one(failure(cluster, 1).expect("it can never fit")).expect("it is held");
    cluster.finish_backlog();
    let graph = cluster.state.graph(GRAPH).expect("it exists");
    let why = cluster.instance(graph.stopped_by.expect("it has a cause")).text.clone().expect("it has a reason");
    assert!(graph.state() == GraphState::Failed && why.contains("limits.state_bytes is 2 MiB"), "{why}");
    assert!(room(cluster).used < LIMIT + LIMIT / 4);
}

#[test]
fn the_digest_makes_no_copy_of_the_arguments_of_many_children() {
    let (cluster, text) = (&mut cluster(FeatureLevel::V4), "x".repeat(RESULT_BYTES));
    let child = format!("{{nodes: {{a: {{tool: work, args: {text}}}}}}}");
    cluster.submit(&format!("{{id: g, nodes: {{a: {{array: {{count: 100}}, graph: {child}}}}}}}")).expect("valid");
    while cluster.state.ready_count(CostClass::Cpu) < 100 {
        let starts = cluster.state.evaluations(GraphNo(0), |_, _| false).run(&Limits::default());
        cluster.apply(starts.into_iter().map(|one| Command::Flow(Box::new(one.command))).collect());
    }
    let uncached = State::load::<LoadError>(cluster.state.snapshot().records().map(Ok)).expect("it loads").snapshot();
    let peak = allocation_counter::measure(|| _ = uncached.digest()).bytes_max;
    assert!(peak < 25 * RESULT_BYTES as u64, "{peak}");
}

/// A graph that fails as outgrown between two steps of its child, with a snapshot after every entry.
fn outgrown_in_child(work_budget: u32) -> Pipeline {
    let nodes = "nodes: {s: {graph: {nodes: {a: {tool: work}, b: {tool: work, after: a}}}},
        last: {tool: work, after: s}, alert: {tool: work, when: failure}}";
    let mut p = Pipeline::at_level(nodes, work_budget, FeatureLevel::V4);
    p.cluster.succeed(FORAGER, p.cluster.open(FORAGER)[0], "0").expect("it is open");
    let outgrown = FlowCommand::Outgrown { instance: p.cluster.id("g", "s"), run: 1, needed: 2, limit: 1 };
    p.cluster.apply_one(Command::Flow(Box::new(outgrown))).expect("nothing runs");
    p
}

#[test]
fn a_sub_graph_that_cannot_fit_fails_with_the_reason_and_a_retry_continues_its_child() {
    for work_budget in [1, State::DEFAULT_WORK_BUDGET] {
        let p = &mut outgrown_in_child(work_budget);
        p.settle();
        assert_eq!(p.running(), ["alert"]);
        p.succeed("alert", "0");
        let cause = p.cluster.instance(p.cluster.id("g", "s"));
        assert_eq!((p.graph().state(), cause.state), (GraphState::Failed, InstanceState::Failed));
        assert!(cause.text.as_ref().is_some_and(|why| why.contains("limits.state_bytes")), "{cause:?}");

        assert_eq!(p.retry(None).running(), ["s.b"]);
        assert_eq!(p.succeed("s.b", "0").succeed("last", "0").graph().state(), GraphState::Succeeded);
        assert_eq!(p.cluster.instance(p.cluster.id("g", "s")).text.as_deref(), Some("null"));
    }
}

#[test]
fn a_sub_graph_that_cannot_fit_can_be_cancelled_at_any_step_of_its_failure() {
    for steps in 0..12 {
        let p = &mut outgrown_in_child(1);
        for _ in 0..steps {
            p.step();
        }
        p.cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it has not finished");
        p.settle();
        for name in p.running() {
            p.confirm_cancel(&name);
        }
        assert!(p.graph().finished_at.is_some(), "after {steps} steps: {}", p.states());
        assert_eq!(p.retry(None).running(), ["s.b"], "after {steps} steps");
    }
}

#[test]
fn from_feature_level_4_a_snapshot_holds_a_shared_result_once() {
    let copies = [FeatureLevel::V3, FeatureLevel::V4].map(|level| {
        let cluster = &mut cluster(level);
        let nodes = "a: {tool: work, array: {count: 300}}, b: {tool: work, for_each: {$ref: a}}";
        cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("valid");
        for _ in 0..2 {
            cluster.finish_backlog();
            cluster.work();
            let first = cluster.open(FORAGER)[0];
            let attempts =
                Attempts { instances: Instances { len: 300, ..Instances::one(first.instance) }, fence: first.fence };
            let outcome = AttemptOutcome::Succeeded { result: "1".repeat(RESULT_BYTES).into() };
            cluster.apply_one(Command::End { forager: FORAGER, attempts, outcome }).expect("they are open");
        }
        let snapshot = cluster.state.snapshot();
        let loaded = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("it loads");
        assert!(loaded.graph(GRAPH) == cluster.state.graph(GRAPH));
        snapshot.records().map(|record| record.len() / RESULT_BYTES).sum::<usize>()
    });
    assert_eq!(copies, [600, 2]);
}

#[test]
fn attempts_with_large_arguments_are_not_prefetched() {
    let open = [1_000, 1_100_000].map(|bytes| {
        let cluster = &mut cluster(FeatureLevel::V4);
        cluster.tool("quick", CostClass::Cpu, EffectClass::Pure);
        let registration = Registration { prefetch: 4, ..Cluster::registration("p", 1, &["quick"]) };
        let forager = cluster.register(registration).expect("it is new");
        let (incarnation, level) = (cluster.incarnation(forager), FeatureLevel::V3);
        cluster.apply(vec![Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level })]);
        let nodes = "a: {tool: work}, b: {tool: quick, array: {count: 3}, args: [{$ref: a}, {$ref: a}]}";
        cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("valid");
        cluster.work();
        cluster.succeed(FORAGER, cluster.open(FORAGER)[0], &"1".repeat(bytes / 2)).expect("it is open");
        cluster.finish_backlog();
        cluster.work();
        cluster.open(forager).len()
    });
    assert_eq!(open, [3, 1]);
}
