//! A forager prefetches attempts beyond its slots only if no forager could start them now, and returns them when
//! another forager has a free slot.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, ForagerNo, Name};
use antfarm_scheduler::{AttemptOutcome, Command, Instances, LeaseCommand, Refusal, Registration, recalls};

use crate::cluster::Cluster;

/// Two foragers with one slot each, and the prefetch depths in `beyond`.
fn cluster(beyond: [u32; 2]) -> (Cluster, [ForagerNo; 2]) {
    let mut cluster = Cluster::new();
    cluster.tool("count", CostClass::Cpu, EffectClass::Guarded);
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    let mut register = |name, prefetch| {
        let registration = Registration { prefetch, ..Cluster::registration(name, 1, &["count", "pay"]) };
        cluster.register(registration).expect("the name is free")
    };
    let foragers = [register("one", beyond[0]), register("two", beyond[1])];
    (cluster, foragers)
}

fn submit(cluster: &mut Cluster, id: &str, tool: &str, count: u32) {
    cluster
        .submit(&format!("{{id: {id}, nodes: {{n: {{tool: {tool}, array: {{count: {count}}}}}}}}}"))
        .expect("accepted");
}

#[test]
fn slots_are_filled_before_anything_is_prefetched() {
    let (mut cluster, _) = cluster([2, 0]);
    submit(&mut cluster, "g", "count", 2);
    assert_eq!(cluster.work(), ["g/n to one", "g/n[1..2] to two"]);
    submit(&mut cluster, "h", "count", 9);
    assert_eq!(cluster.work(), ["h/n[0..2] to one"], "as much as it keeps, and nothing where nothing is kept");
}

#[test]
fn a_forager_also_prefetches_beyond_the_slot_limit_of_a_cost_class() {
    let (mut cluster, _) = cluster([0, 0]);
    let mut registration = Registration { prefetch: 2, ..Cluster::registration("three", 4, &["count"]) };
    registration.class_slots[CostClass::Cpu.index()] = Some(1);
    cluster.register(registration).expect("the name is free");
    submit(&mut cluster, "g", "count", 9);
    assert_eq!(cluster.work(), ["g/n to one", "g/n[1..2] to two", "g/n[2..5] to three"]);
}

#[test]
fn irrevocable_work_is_never_prefetched_and_blocks_prefetching_while_it_waits() {
    let (mut cluster, [_, two]) = cluster([5, 5]);
    submit(&mut cluster, "g", "count", 2);
    cluster.work();
    submit(&mut cluster, "payment", "pay", 1);
    submit(&mut cluster, "h", "count", 9);
    assert_eq!(cluster.work(), Vec::<String>::new(), "else it would wait behind everything that is kept");
    let attempt = cluster.open(two)[0];
    cluster.succeed(two, attempt, "1").expect("open");
    assert_eq!(cluster.work(), ["payment/n to two", "h/n[0..5] to one", "h/n[5..9] to two"]);
}

#[test]
fn an_assignment_beyond_the_prefetch_depth_is_refused() {
    let (mut cluster, [one, _]) = cluster([2, 0]);
    submit(&mut cluster, "g", "count", 9);
    submit(&mut cluster, "payments", "pay", 9);
    let assign = |cluster: &Cluster, graph: &str, len| {
        let graph = cluster.state.graph_named(graph).expect("submitted").no;
        let instances = Instances { graph, node: antfarm_model::NodeNo(0), start: 0, len };
        Command::Assign { forager: one, incarnation: cluster.incarnation(one), instances }
    };
    let (four, two_payments) = (assign(&cluster, "g", 4), assign(&cluster, "payments", 2));
    assert_eq!(cluster.apply_one(four), Err(Refusal::NoSlot));
    assert_eq!(cluster.apply_one(two_payments), Err(Refusal::NoSlot));
    let three = assign(&cluster, "g", 3);
    cluster.apply_one(three).expect("a slot, and two beyond it");
}

#[test]
fn prefetched_work_is_recalled_when_another_forager_has_a_free_slot() {
    let (mut cluster, [one, two]) = cluster([2, 0]);
    submit(&mut cluster, "g", "count", 4);
    assert_eq!(cluster.work(), ["g/n to one", "g/n[1..2] to two", "g/n[2..4] to one"]);
    assert_eq!(recalls(&cluster.state, &cluster.liveness), [], "nobody has a slot");
    let [begun, kept, last] = cluster.open(one)[..] else { panic!("three attempts") };
    cluster.start(one, begun);
    let done = cluster.open(two)[0];
    cluster.succeed(two, done, "1").expect("open");
    assert_eq!(
        recalls(&cluster.state, &cluster.liveness),
        [(one, last)],
        "as many as there are slots, the last ones first"
    );
    cluster.apply_one(Command::Return { forager: one, attempts: last.into() }).expect("open");
    assert_eq!(cluster.work(), ["g/n[3..4] to two"]);
    for attempt in [begun, kept] {
        cluster.succeed(one, attempt, "1").expect("what was not called back ends where it is");
    }
}

#[test]
fn work_is_not_recalled_once_started_or_while_other_work_is_ready() {
    let (mut cluster, [one, two]) = cluster([1, 0]);
    submit(&mut cluster, "g", "count", 9);
    cluster.work();
    let done = cluster.open(two)[0];
    cluster.end(two, done, AttemptOutcome::Succeeded { result: "1".into() }).expect("open");
    assert_eq!(recalls(&cluster.state, &cluster.liveness), [], "more is ready");
    cluster.apply_one(Command::Cancel { graph: done.instance.graph, cleanup: None }).expect("it runs");
    assert_eq!(recalls(&cluster.state, &cluster.liveness), [], "it is being cancelled");
    submit(&mut cluster, "h", "count", 1);
    cluster.work();
    for attempt in cluster.open(one) {
        cluster.start(one, attempt);
    }
    assert_eq!(recalls(&cluster.state, &cluster.liveness), []);
}

/// A cluster with the named foragers, each with one slot and the tools `short` and `long`.
fn automatic(names: &[&str]) -> (Cluster, Vec<ForagerNo>) {
    let mut cluster = Cluster::new();
    cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V2 }).expect("it is supported");
    cluster.tool("short", CostClass::Cpu, EffectClass::Guarded);
    cluster.tool("long", CostClass::Cpu, EffectClass::Guarded);
    let register =
        |name: &&str| cluster.register(Cluster::registration(name, 1, &["short", "long"])).expect("it is free");
    let foragers = names.iter().map(register).collect();
    (cluster, foragers)
}

fn offer(cluster: &mut Cluster, forager: ForagerNo, depth: u32, tools: &[&str]) {
    let (incarnation, tools) = (cluster.incarnation(forager), tools.iter().flat_map(|tool| Name::new(tool)).collect());
    cluster
        .apply_one(Command::Lease(LeaseCommand::SetPrefetch { forager, incarnation, depth, tools }))
        .expect("registered");
}

#[test]
fn automatic_prefetch_applies_to_a_forager_only_while_it_requests_a_nonzero_depth() {
    let (mut cluster, foragers) = automatic(&["one", "two"]);
    offer(&mut cluster, foragers[1], 2, &["short", "unknown"]);
    submit(&mut cluster, "g", "short", 9);
    assert_eq!(cluster.work(), ["g/n to one", "g/n[1..4] to two"]);
    offer(&mut cluster, foragers[1], 0, &[]);
    for attempt in cluster.open(foragers[1]) {
        assert_eq!(cluster.work(), [""; 0]);
        cluster.succeed(foragers[1], attempt, "1").expect("it stays open");
    }
    assert_eq!(cluster.work(), ["g/n[4..5] to two"]);
}

#[test]
fn a_slow_tool_is_not_prefetched_and_does_not_starve_behind_a_prefetched_fast_tool() {
    let (mut cluster, foragers) = automatic(&["one"]);
    let one = foragers[0];
    offer(&mut cluster, one, 4, &["short"]);
    submit(&mut cluster, "first", "short", 1);
    cluster.work();
    submit(&mut cluster, "slow", "long", 1);
    submit(&mut cluster, "quick", "short", 9);
    assert_eq!(cluster.work(), [""; 0]);
    let graph = cluster.state.graph_named("slow").expect("submitted").no;
    let instances = Instances { graph, node: antfarm_model::NodeNo(0), start: 0, len: 1 };
    let assign = Command::Assign { forager: one, incarnation: cluster.incarnation(one), instances };
    assert_eq!(cluster.apply_one(assign), Err(Refusal::NoSlot));
    let attempt = cluster.open(one)[0];
    cluster.succeed(one, attempt, "1").expect("open");
    assert_eq!(cluster.work(), ["slow/n to one", "quick/n[0..4] to one"]);
}

#[test]
fn automatic_prefetch_is_enabled_per_tool_and_the_prefetched_work_is_not_recalled() {
    let (mut cluster, foragers) = automatic(&["one", "two"]);
    offer(&mut cluster, foragers[0], 2, &["short"]);
    offer(&mut cluster, foragers[1], 2, &["short", "long"]);
    submit(&mut cluster, "g", "long", 4);
    assert_eq!(cluster.work(), ["g/n to one", "g/n[1..4] to two"]);
    let attempt = cluster.open(foragers[0])[0];
    cluster.succeed(foragers[0], attempt, "1").expect("open");
    assert_eq!(recalls(&cluster.state, &cluster.liveness), []);
}

#[test]
fn work_that_waits_for_a_slot_stops_only_the_prefetching_of_later_work() {
    for waiting in ["long", "pay"] {
        let (mut cluster, _) = automatic(&[]);
        cluster.tool("pay", CostClass::Cpu, EffectClass::Irrevocable);
        let one = cluster.register(Cluster::registration("one", 1, &["short", waiting])).expect("it is free");
        offer(&mut cluster, one, 4, &["short", "pay"]);
        submit(&mut cluster, "earlier", "short", 3);
        submit(&mut cluster, "waits", waiting, 1);
        submit(&mut cluster, "later", "short", 9);
        assert_eq!(cluster.work(), ["earlier/n[0..3] to one"]);
        for attempt in cluster.open(one) {
            assert_eq!(cluster.work(), [""; 0]);
            cluster.succeed(one, attempt, "1").expect("open");
        }
        assert_eq!(cluster.work(), ["waits/n to one", "later/n[0..4] to one"]);
    }
}
