//! A forager prefetches attempts beyond its slots only if no forager could start them now, and returns them when
//! another forager has a free slot.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, ForagerNo, Name};
use antfarm_scheduler::{AttemptOutcome, Command, Instances, LeaseCommand, Refusal, Registration, recalls};

use crate::farm::Farm;

/// Two foragers with one slot each, and the prefetch depths in `beyond`.
fn farm(beyond: [u32; 2]) -> (Farm, [ForagerNo; 2]) {
    let mut farm = Farm::new();
    farm.tool("count", CostClass::Cpu, EffectClass::Guarded);
    farm.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    let mut register = |name, prefetch| {
        let registration = Registration { prefetch, ..Farm::registration(name, 1, &["count", "pay"]) };
        farm.register(registration).expect("the name is free")
    };
    let foragers = [register("one", beyond[0]), register("two", beyond[1])];
    (farm, foragers)
}

fn submit(farm: &mut Farm, id: &str, tool: &str, count: u32) {
    farm.submit(&format!("{{id: {id}, nodes: {{n: {{tool: {tool}, array: {{count: {count}}}}}}}}}")).expect("accepted");
}

#[test]
fn slots_are_filled_before_anything_is_prefetched() {
    let (mut farm, _) = farm([2, 0]);
    submit(&mut farm, "g", "count", 2);
    assert_eq!(farm.work(), ["g/n to one", "g/n[1..2] to two"]);
    submit(&mut farm, "h", "count", 9);
    assert_eq!(farm.work(), ["h/n[0..2] to one"], "as much as it keeps, and nothing where nothing is kept");
}

#[test]
fn the_prefetch_depth_also_extends_a_class_limit() {
    let (mut farm, _) = farm([0, 0]);
    let mut registration = Registration { prefetch: 2, ..Farm::registration("three", 4, &["count"]) };
    registration.class_slots[CostClass::Cpu.index()] = Some(1);
    farm.register(registration).expect("the name is free");
    submit(&mut farm, "g", "count", 9);
    assert_eq!(farm.work(), ["g/n to one", "g/n[1..2] to two", "g/n[2..5] to three"]);
}

#[test]
fn irrevocable_work_is_never_prefetched_and_blocks_prefetching_while_it_waits() {
    let (mut farm, [_, two]) = farm([5, 5]);
    submit(&mut farm, "g", "count", 2);
    farm.work();
    submit(&mut farm, "payment", "pay", 1);
    submit(&mut farm, "h", "count", 9);
    assert_eq!(farm.work(), Vec::<String>::new(), "else it would wait behind everything that is kept");
    let attempt = farm.open(two)[0];
    farm.succeed(two, attempt, "1").expect("open");
    assert_eq!(farm.work(), ["payment/n to two", "h/n[0..5] to one", "h/n[5..9] to two"]);
}

#[test]
fn an_assignment_beyond_the_prefetch_depth_is_refused() {
    let (mut farm, [one, _]) = farm([2, 0]);
    submit(&mut farm, "g", "count", 9);
    submit(&mut farm, "payments", "pay", 9);
    let assign = |farm: &Farm, graph: &str, len| {
        let graph = farm.state.graph_named(graph).expect("submitted").no;
        let instances = Instances { graph, node: antfarm_model::NodeNo(0), start: 0, len };
        Command::Assign { forager: one, incarnation: farm.incarnation(one), instances }
    };
    let (four, two_payments) = (assign(&farm, "g", 4), assign(&farm, "payments", 2));
    assert_eq!(farm.one(four), Err(Refusal::NoSlot));
    assert_eq!(farm.one(two_payments), Err(Refusal::NoSlot));
    let three = assign(&farm, "g", 3);
    farm.one(three).expect("a slot, and two beyond it");
}

#[test]
fn prefetched_work_is_recalled_when_another_forager_has_a_free_slot() {
    let (mut farm, [one, two]) = farm([2, 0]);
    submit(&mut farm, "g", "count", 4);
    assert_eq!(farm.work(), ["g/n to one", "g/n[1..2] to two", "g/n[2..4] to one"]);
    assert_eq!(recalls(&farm.state, &farm.liveness), [], "nobody has a slot");
    let [begun, kept, last] = farm.open(one)[..] else { panic!("three attempts") };
    farm.start(one, begun);
    let done = farm.open(two)[0];
    farm.succeed(two, done, "1").expect("open");
    assert_eq!(recalls(&farm.state, &farm.liveness), [(one, last)], "as many as there are slots, the last ones first");
    farm.one(Command::Return { forager: one, attempts: last.into() }).expect("open");
    assert_eq!(farm.work(), ["g/n[3..4] to two"]);
    for attempt in [begun, kept] {
        farm.succeed(one, attempt, "1").expect("what was not called back ends where it is");
    }
}

#[test]
fn work_is_not_recalled_once_started_or_while_other_work_is_ready() {
    let (mut farm, [one, two]) = farm([1, 0]);
    submit(&mut farm, "g", "count", 9);
    farm.work();
    let done = farm.open(two)[0];
    farm.end(two, done, AttemptOutcome::Succeeded { result: "1".into() }).expect("open");
    assert_eq!(recalls(&farm.state, &farm.liveness), [], "more is ready");
    farm.one(Command::CancelGraph { graph: done.instance.graph }).expect("it runs");
    assert_eq!(recalls(&farm.state, &farm.liveness), [], "it is being cancelled");
    submit(&mut farm, "h", "count", 1);
    farm.work();
    for attempt in farm.open(one) {
        farm.start(one, attempt);
    }
    assert_eq!(recalls(&farm.state, &farm.liveness), []);
}

/// Foragers with one slot each and the tools `short` and `long`.
fn automatic(names: &[&str]) -> (Farm, Vec<ForagerNo>) {
    let mut farm = Farm::new();
    farm.one(Command::RaiseFeatureLevel { level: FeatureLevel::V2 }).expect("it is supported");
    farm.tool("short", CostClass::Cpu, EffectClass::Guarded);
    farm.tool("long", CostClass::Cpu, EffectClass::Guarded);
    let register = |name: &&str| farm.register(Farm::registration(name, 1, &["short", "long"])).expect("it is free");
    let foragers = names.iter().map(register).collect();
    (farm, foragers)
}

fn offer(farm: &mut Farm, forager: ForagerNo, depth: u32, tools: &[&str]) {
    let (incarnation, tools) = (farm.incarnation(forager), tools.iter().flat_map(|tool| Name::new(tool)).collect());
    farm.one(Command::Lease(LeaseCommand::SetPrefetch { forager, incarnation, depth, tools })).expect("registered");
}

#[test]
fn a_prefetch_offer_applies_only_to_the_offering_forager_until_withdrawn() {
    let (mut farm, foragers) = automatic(&["one", "two"]);
    offer(&mut farm, foragers[1], 2, &["short", "unknown"]);
    submit(&mut farm, "g", "short", 9);
    assert_eq!(farm.work(), ["g/n to one", "g/n[1..4] to two"]);
    offer(&mut farm, foragers[1], 0, &[]);
    for attempt in farm.open(foragers[1]) {
        assert_eq!(farm.work(), [""; 0]);
        farm.succeed(foragers[1], attempt, "1").expect("it stays open");
    }
    assert_eq!(farm.work(), ["g/n[4..5] to two"]);
}

#[test]
fn a_slow_tool_is_not_prefetched_and_does_not_starve_behind_a_prefetched_fast_tool() {
    let (mut farm, foragers) = automatic(&["one"]);
    let one = foragers[0];
    offer(&mut farm, one, 4, &["short"]);
    submit(&mut farm, "first", "short", 1);
    farm.work();
    submit(&mut farm, "slow", "long", 1);
    submit(&mut farm, "quick", "short", 9);
    assert_eq!(farm.work(), [""; 0]);
    let graph = farm.state.graph_named("slow").expect("submitted").no;
    let instances = Instances { graph, node: antfarm_model::NodeNo(0), start: 0, len: 1 };
    let assign = Command::Assign { forager: one, incarnation: farm.incarnation(one), instances };
    assert_eq!(farm.one(assign), Err(Refusal::NoSlot));
    let attempt = farm.open(one)[0];
    farm.succeed(one, attempt, "1").expect("open");
    assert_eq!(farm.work(), ["slow/n to one", "quick/n[0..4] to one"]);
}

#[test]
fn automatic_prefetch_covers_only_the_tools_a_forager_offers_and_is_not_recalled() {
    let (mut farm, foragers) = automatic(&["one", "two"]);
    offer(&mut farm, foragers[0], 2, &["short"]);
    offer(&mut farm, foragers[1], 2, &["short", "long"]);
    submit(&mut farm, "g", "long", 4);
    assert_eq!(farm.work(), ["g/n to one", "g/n[1..4] to two"]);
    let attempt = farm.open(foragers[0])[0];
    farm.succeed(foragers[0], attempt, "1").expect("open");
    assert_eq!(recalls(&farm.state, &farm.liveness), []);
}
