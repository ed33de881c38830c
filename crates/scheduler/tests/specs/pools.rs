//! Decisions skip the work that cannot be placed, and find it again when foragers, labels, secrets or limits change.
//!
//! The fixture compares each decision with one that visits every subqueue, and each index with a rebuilt one.

use antfarm_model::{
    CostClass, EffectClass, FeatureLevel, ForagerNo, GraphNo, LogIndex, Order, Placement, SHELL_TOOL, Span, ToolLimits,
};
use antfarm_scheduler::{
    AttemptOutcome, Budget, Command, Entry, InFlight, LeaseCommand, Position, Registration, decide, recalls,
};
use proptest::prelude::*;

use crate::cluster::{Cluster, name, submission};
use crate::policies::{TOOLS, concurrency, per_second};
use crate::restores::restored;

const ORDERS: [Order; 2] = [Order::Deadline, Order::Fair];
const FORAGERS: [&str; 3] = ["x", "y", "z"];
const LABELS: [(&str, &str); 2] = [("gpu", "a"), ("zone", "b")];
const SECRETS: [&str; 2] = ["A", "B"];
const CAPACITIES: [&str; 3] = ["cpus=2,memory=4GiB", "cpus=4,memory=1GiB,seats=1", "cpus=4,memory=8GiB,seats=2"];
const NEEDS: [&str; 12] = [
    "",
    "",
    "deadline: 1d",
    "requires: {gpu: a}",
    "requires: {zone: b}",
    "requires: {gpu: a, zone: b}",
    "pin: y",
    "pin: z, requires: {gpu: a}",
    "resources: {cpus: 2, memory: 1GiB}",
    "resources: {cpus: 2, memory: 3GiB}",
    "resources: {cpus: 3, memory: 6GiB}",
    "resources: {seats: 1}",
];

fn cluster(order: Order) -> Cluster {
    let mut cluster = Cluster::with_policies(order, Placement::RegistryOrder);
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    cluster
}

/// A random number, from which several choices are made.
struct Choices(usize);

impl Choices {
    fn of<T: Copy>(&mut self, all: &[T]) -> T {
        let chosen = all[self.0 % all.len()];
        self.0 /= all.len();
        chosen
    }
}

fn register(cluster: &mut Cluster, forager: &str, tools: &[&str], prefetch: u32) -> ForagerNo {
    let former = cluster.state.forager_named(forager).map(|record| record.incarnation);
    let tools = [tools, &[SHELL_TOOL]].concat();
    let registration = Registration { former, prefetch, ..Cluster::registration(forager, 2, &tools) };
    cluster.register(registration).expect("it has the journal")
}

fn change_forager(cluster: &mut Cluster, choose: &mut Choices) {
    let (named, tools) = (choose.of(&FORAGERS), &TOOLS[..choose.of(&[1, 2, 3, 3])]);
    let known = cluster.state.forager_named(named).filter(|it| !it.lost).map(|it| (it.no, it.incarnation));
    let Some((forager, incarnation)) = known.filter(|_| choose.of(&[true, true, true, true, false])) else {
        register(cluster, named, tools, choose.of(&[0, 3]));
        return;
    };
    match choose.of(&[0, 0, 0, 1, 1, 1, 2, 3]) {
        0 => cluster.label(forager, choose.of(&[&LABELS[..], &LABELS[..1], &LABELS[1..], &[]])),
        1 => cluster.offer(forager, choose.of(&CAPACITIES)),
        2 => {
            let tools = vec![name(TOOLS[0])];
            cluster.apply(vec![Command::Lease(LeaseCommand::SetPrefetch { forager, incarnation, depth: 2, tools })]);
        }
        _ => drop(cluster.apply(vec![Command::Lose { forager, incarnation }, Command::RemoveForager { forager }])),
    }
}

/// Ends up to `most` attempts, and applies the decision that follows in the same entry.
fn finish(cluster: &mut Cluster, skip: usize, most: usize) {
    let open = cluster.state.foragers().flat_map(|forager| forager.attempts().map(|(id, _)| (forager.no, *id)));
    let outcome = || AttemptOutcome::Succeeded { result: "1".into() };
    let ends = open.map(|(forager, id)| Command::End { forager, attempts: id.into(), outcome: outcome() });
    let (mut commands, mut in_flight) = (ends.skip(skip).take(most).collect::<Vec<_>>(), InFlight::default());
    in_flight.add(0, &cluster.state, &commands);
    cluster.heartbeat_all();
    commands.extend(cluster.decisions(&in_flight));
    for command in &commands {
        let Command::Assign { forager, instances, .. } = command else { continue };
        let used = cluster.state.graph(instances.graph).expect("it has ready work").shape().secrets(instances.node);
        assert!(used.is_subset(cluster.state.forager_secrets(*forager)), "{command:?}");
    }
    cluster.apply(commands);
}

fn perform(cluster: &mut Cluster, kind: u8, choose: &mut Choices) {
    let graphs = cluster.state.graph_count();
    let graph = GraphNo((choose.0 % (graphs + 1)) as u64);
    match kind {
        0..=5 => {
            let [a, b] =
                [(); 2].map(|()| format!("tool: {}, {}", TOOLS[choose.of(&[0, 0, 0, 1, 2])], choose.of(&NEEDS)));
            let cap = choose.of(&["", "max_parallel: 1", "max_parallel: 3"]);
            let text = format!("{{id: g{graphs}, nodes: {{a: {{array: {{count: 3}}, {a}}}, b: {{{b}}}}}, {cap}}}");
            cluster.submit(&text).expect("it is valid");
        }
        6..=11 => change_forager(cluster, choose),
        12 => cluster.limit(choose.of(&TOOLS), choose.of(&[ToolLimits::default(), concurrency(2), per_second(3, 1)])),
        13 => drop(cluster.apply_one(Command::PauseGraph { graph })),
        14 => drop(cluster.apply_one(Command::Resume { graph, deadlines: None })),
        15 => drop(cluster.apply_one(Command::Cancel { graph, cleanup: None })),
        16 => cluster.set_policies(choose.of(&ORDERS), choose.of(&[Placement::Spread, Placement::LeastLoaded])),
        17 => cluster.fail_over(),
        18 => cluster.now.elapsed = cluster.now.elapsed.plus(Span(700)),
        28 => drop(cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V4 })),
        // Below feature level 4, these two are refused.
        29..=31 => {
            let (secrets, needs) = (choose.of(&["A", "B", "A, B"]), choose.of(&NEEDS));
            let node = format!("run: x, array: {{count: 3}}, secrets: [{secrets}], {needs}");
            drop(cluster.submit(&format!("{{id: g{graphs}, nodes: {{a: {{{node}}}}}}}")));
        }
        32..=34 => {
            let names = choose.of(&[&SECRETS[..], &SECRETS[..1], &SECRETS[1..], &[]]);
            let forager = cluster.state.forager_named(choose.of(&FORAGERS)).map(|record| record.no);
            drop(forager.map(|forager| cluster.give_secrets(forager, names)));
        }
        _ => finish(cluster, choose.of(&[0, 1, 3]), choose.of(&[0, 1, 2, 9])),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, max_shrink_iters: 200, ..ProptestConfig::default() })]

    #[test]
    fn changing_foragers_labels_secrets_and_limits_strands_no_work(
        order in prop::sample::select(&ORDERS[..]),
        steps in prop::collection::vec((0..35_u8, any::<usize>()), 25..150),
    ) {
        let mut cluster = cluster(order);
        for (kind, choices) in steps {
            perform(&mut cluster, kind, &mut Choices(choices));
        }
        for tool in TOOLS {
            cluster.limit(tool, ToolLimits::default());
        }
        finish(&mut cluster, 0, usize::MAX);
        for forager in FORAGERS {
            let forager = register(&mut cluster, forager, &TOOLS, 2);
            cluster.label(forager, &LABELS);
            drop(cluster.give_secrets(forager, &SECRETS));
            cluster.offer(forager, CAPACITIES[2]);
        }
        finish(&mut cluster, 0, usize::MAX);
        while cluster.state.open_count() > 0 {
            finish(&mut cluster, 0, usize::MAX);
        }
        // An undecided instance keeps its share of `max_parallel`.
        for id in cluster.state.ready_fronts(CostClass::Cpu) {
            let graph = cluster.state.graph(id.graph).expect("it has ready work");
            prop_assert!(graph.shape().max_parallel().is_some() && graph.undecided().next().is_some(), "{id}");
        }
    }
}

/// The allocations of a decision beside `graphs` graphs with this node. Each subqueue that joins the merge adds one.
fn allocations_beside(order: Order, node: &str, graphs: u32) -> u64 {
    let mut cluster = cluster(order);
    let x = cluster.worker("x", 4, 2);
    cluster.offer(x, CAPACITIES[0]);
    cluster.limit("call", concurrency(1));
    let graph = |id| submission(&format!("{{id: g{id}, max_parallel: 2, nodes: {{a: {{{node}}}}}}}"));
    cluster.apply((0..graphs).map(graph).collect());
    allocations_of_decision(&cluster)
}

fn allocations_of_decision(Cluster { state, now, liveness, policy, .. }: &Cluster) -> u64 {
    let budget = Budget { sweep: true, ..Budget::default() };
    allocation_counter::measure(|| drop(decide(state, &InFlight::default(), *now, liveness, policy, budget)))
        .count_total
}

#[test]
fn a_decision_does_not_merge_the_subqueues_that_it_cannot_serve() {
    for order in ORDERS {
        for node in ["tool: work", "tool: call", "tool: pay", "tool: work, resources: {memory: 3GiB}"] {
            assert_eq!(allocations_beside(order, node, 20), allocations_beside(order, node, 200), "{order:?}, {node}");
        }
    }
}

/// The allocations of an entry that labels a forager, beside label sets that it matches only in part. Each subqueue
/// that is matched again adds some.
fn allocations_of_labelling(label_sets: u32) -> u64 {
    let mut cluster = cluster(Order::Deadline);
    let forager = register(&mut cluster, "x", &TOOLS, 0);
    let nodes = (0..label_sets).map(|at| format!("n{at}: {{tool: work, requires: {{gpu: a, host: h{at}, zone: b}}}}"));
    cluster.submit(&format!("{{id: g, nodes: {{{}}}}}", nodes.collect::<Vec<_>>().join(", "))).expect("it is valid");
    // With a small state, `apply` would rebuild all indexes to check them.
    cluster.array("large", "call", 5_000, "");
    let labels = LABELS.iter().map(|(key, value)| (name(key), (*value).to_owned())).collect();
    let command = LeaseCommand::SetLabels { forager, incarnation: cluster.incarnation(forager), labels };
    let Cluster { state, now, .. } = &mut cluster;
    let position = Position { index: LogIndex(state.applied().index.0 + 1), ..state.applied() };
    let (epoch, commands) = (state.epoch(position.term), vec![Command::Lease(command)]);
    let entry = Entry { epoch, wall: now.wall, elapsed: now.elapsed, commands };
    allocation_counter::measure(|| assert!(state.apply(position, &entry).answers[0].is_ok())).count_total
}

#[test]
fn labelling_a_forager_does_not_visit_the_subqueues_that_it_does_not_match() {
    assert_eq!(allocations_of_labelling(20), allocations_of_labelling(200));
}

#[test]
fn ready_fronts_merges_the_pools_and_lists_throttled_subqueues_last() {
    for order in ORDERS {
        let mut cluster = cluster(order);
        register(&mut cluster, "x", &TOOLS, 0);
        cluster.limit("call", concurrency(1));
        cluster.array("throttled", "call", 2, "");
        finish(&mut cluster, 0, 0);
        let nodes = ["work, pin: y", "work", "call, pin: y", "pay, pin: y", "work, pin: x", "work, pin: z"];
        for (at, node) in nodes.iter().enumerate() {
            let limit = if at == 0 { "max_parallel: 1, " } else { "" };
            cluster.submit(&format!("{{id: g{at}, {limit}nodes: {{a: {{tool: {node}}}}}}}")).expect("it is valid");
        }
        let graphs = cluster.state.ready_fronts(CostClass::Cpu).filter_map(|id| cluster.state.graph(id.graph));
        let ids: Vec<_> = graphs.map(|graph| graph.shape().graph().id.as_str()).collect();
        assert_eq!(ids, ["g0", "g1", "g3", "g4", "g5", "throttled", "g2"], "{order:?}");
    }
}

#[test]
fn ready_fronts_starts_with_the_oldest_unthrottled_subqueue_behind_many_throttled_ones() {
    for order in ORDERS {
        let mut cluster = cluster(order);
        register(&mut cluster, "x", &TOOLS, 0);
        cluster.limit("call", concurrency(1));
        cluster.array("throttled", "call", 2, "");
        finish(&mut cluster, 0, 0);
        let pinned = |at| submission(&format!("{{id: g{at}, nodes: {{a: {{tool: call, pin: p{at}}}}}}}"));
        cluster.apply((0..300).map(pinned).collect());
        cluster.submit("{id: older, max_parallel: 1, nodes: {a: {tool: work, pin: y}}}").expect("it is valid");
        cluster.submit("{id: newer, nodes: {a: {tool: work, pin: y}}}").expect("it is valid");
        let graphs = cluster.state.ready_fronts(CostClass::Cpu).filter_map(|id| cluster.state.graph(id.graph));
        let ids: Vec<_> = graphs.map(|graph| graph.shape().graph().id.as_str()).collect();
        assert_eq!((&ids[..4], ids.len()), (&["older", "newer", "throttled", "g0"][..], 303), "{order:?}");
    }
}

#[test]
fn a_decision_does_not_merge_the_restored_graphs_that_wait_for_old_leases() {
    let graph = |id| submission(&format!("{{id: g{id}, max_parallel: 2, nodes: {{a: {{tool: write}}}}}}"));
    for order in ORDERS {
        let [few, many] = [20, 200].map(|graphs| {
            let mut old = cluster(order);
            old.tool("write", CostClass::Cpu, EffectClass::Guarded);
            old.apply((0..graphs).map(graph).collect());
            let mut cluster = restored(&old, 1_800_000_000_000, 0);
            register(&mut cluster, "x", &["write"], 2);
            cluster.apply(
                cluster
                    .state
                    .graphs_before(GraphNo(u64::MAX))
                    .map(|graph| Command::Resume { graph: graph.no, deadlines: None })
                    .collect(),
            );
            finish(&mut cluster, 0, 0);
            assert_eq!(cluster.state.ready_count(CostClass::Cpu), graphs);
            allocations_of_decision(&cluster)
        });
        assert_eq!(few, many, "{order:?}");
    }
}

#[test]
fn prefetching_does_not_merge_the_graphs_that_have_an_approval_beside_their_commands() {
    let graph = |id| {
        submission(&format!("{{id: g{id}, max_parallel: 2, nodes: {{a: {{run: x}}, b: {{approval: {{prompt: p}}}}}}}}"))
    };
    for order in ORDERS {
        let [few, many] = [20, 200].map(|graphs| {
            let mut cluster = cluster(order);
            register(&mut cluster, "x", &[SHELL_TOOL], 2);
            cluster.apply((0..graphs).map(graph).collect());
            allocations_of_decision(&cluster)
        });
        assert_eq!(few, many, "{order:?}");
    }
}

#[test]
fn only_ready_work_that_an_idle_forager_can_take_prevents_a_recall() {
    for (need, recalled) in [("pin: x", 1), ("resources: {gpus: 1}", 1), ("pin: y", 0), ("resources: {cpus: 2}", 0)] {
        let mut cluster = cluster(Order::Deadline);
        cluster.worker("x", 1, 1);
        cluster.array("g", "work", 2, "");
        cluster.work();
        let idle = cluster.worker("y", 1, 0);
        cluster.offer(idle, CAPACITIES[0]);
        cluster.submit(&format!("{{id: h, nodes: {{a: {{tool: work, {need}}}}}}}")).expect("it is valid");
        assert_eq!(recalls(&cluster.state, &cluster.liveness).len(), recalled, "{need}");
    }
}
