//! Healthy work survives outages, and a dead forager's work is still reissued on time.

use antfarm_model::{CostClass, EffectClass, Elapsed, Epoch, FeatureLevel, ForagerNo, Span, WallTime};
use antfarm_scheduler::{
    AttemptId, Command, Ending, Entry, ForagerState, InFlight, Instance, InstanceState, LeaseCommand, LoadError,
    Refusal, Registration, State, Tool, mark_silent,
};
use expect_test::expect;

use crate::farm::{Farm, interrupted, manifest, name};

const GRACE: Span = Span::from_secs(300);
const LEASE_OVER: Span = Span(10_101);
const PROCESS: u64 = 7;

fn put_long(grace: Span) -> Command {
    let manifest = manifest("long", CostClass::Cpu, EffectClass::Guarded);
    Command::define_tool(Tool { disconnect_grace: Some(grace), ..manifest.into() })
}

fn registration(process: u64) -> Registration {
    Registration { process: Some(process), ..Farm::registration("f", 2, &["long", "append"]) }
}

fn set_level(farm: &Farm, forager: ForagerNo) -> Command {
    Command::Lease(LeaseCommand::SetLevel { forager, incarnation: farm.incarnation(forager), level: FeatureLevel::V2 })
}

fn leave(process: u64, unconfirmed: Vec<AttemptId>) -> Command {
    Command::Lease(LeaseCommand::Leave { name: name("f"), process, unconfirmed })
}

/// A cluster with one level 1 forager, and with `nodes` submitted but not assigned.
fn farm_with(nodes: &str) -> (Farm, ForagerNo) {
    let mut farm = Farm::new();
    farm.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, put_long(GRACE)]);
    let forager = farm.register(registration(PROCESS)).expect("the name is free");
    farm.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
    (farm, forager)
}

/// A cluster whose forager was just lost while it ran two nodes: `a` has a disconnect grace, and `b` has none.
fn lost() -> (Farm, ForagerNo, AttemptId) {
    let (mut farm, forager) = farm_with("a: {tool: long}, b: {tool: append}");
    farm.apply(vec![set_level(&farm, forager)]);
    let attempt = run(&mut farm, forager);
    assert_eq!(farm.pass_and_work(LEASE_OVER), ["lose"]);
    (farm, forager, attempt)
}

fn run(farm: &mut Farm, forager: ForagerNo) -> AttemptId {
    farm.work();
    let attempt = farm.open(forager)[0];
    farm.start(forager, attempt);
    attempt
}

fn state(farm: &Farm, node: &str) -> InstanceState {
    farm.instance(farm.id("g", node)).state
}

/// Elects a new leader that starts from a snapshot.
fn fail_over(farm: &mut Farm) {
    farm.state = State::load(farm.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    farm.elect();
}

fn marks(farm: &Farm, is_nearby: bool) -> Vec<Command> {
    mark_silent(&farm.state, &InFlight::default(), farm.now, &farm.liveness, &farm.policy, |_| is_nearby)
}

#[test]
fn a_disconnect_grace_requires_feature_level_2() {
    let refusal = Farm::new().one(put_long(GRACE)).expect_err("the level is 1");
    assert!(refusal.to_string().contains("cluster upgrade"), "{refusal}");
}

#[test]
fn a_level_1_forager_is_not_assigned_tools_with_a_disconnect_grace() {
    let (mut farm, forager) = farm_with("a: {tool: long}, b: {tool: append}");
    assert_eq!(farm.work(), ["g/b to f"]);
    assert!(farm.explain("g", "a").contains("too old"));
    farm.apply(vec![set_level(&farm, forager)]);
    assert_eq!(farm.work(), ["g/a to f"]);
}

#[test]
fn only_attempts_with_a_disconnect_grace_stay_open_after_their_forager_is_lost() {
    let (mut farm, ..) = lost();
    assert_eq!((state(&farm, "a"), state(&farm, "b")), (InstanceState::Running, InstanceState::Ready));
    expect![[r#"
        disconnect_grace: its forager f is unreachable, and its tool has a disconnect_grace of 5m
          → it continues if the forager returns; otherwise it is reissued in 6 min
    "#]]
    .assert_eq(&farm.explain("g", "a"));
    farm.pass_and_work(Span::from_secs(303));
    assert_eq!(state(&farm, "a"), InstanceState::Running);
    fail_over(&mut farm);
    farm.pass_and_work(Span(1));
    assert_eq!(state(&farm, "a"), InstanceState::Ready);
    assert!(!farm.state.awaits_lease_end());
}

#[test]
fn changing_the_manifest_does_not_shorten_the_disconnect_grace_of_an_open_attempt() {
    let (mut farm, forager, attempt) = lost();
    farm.tool("long", CostClass::Cpu, EffectClass::Guarded);
    assert_eq!(farm.state.tool_grace("long"), None);
    farm.pass_and_work(GRACE);
    assert_eq!(farm.open(forager), [attempt]);
}

#[test]
fn a_forager_that_returns_within_the_grace_keeps_the_attempt() {
    let (mut farm, forager, attempt) = lost();
    let incarnation = farm.incarnation(forager);
    assert_eq!(farm.register(registration(8)), Err(Refusal::NameHeld(name("f"))));
    assert_eq!(farm.one(Command::RemoveForager { forager }), Err(Refusal::ForagerNotLost(name("f"))));
    farm.register(Registration { former: Some(incarnation), ..registration(8) }).expect("it has the journal");
    let late = Command::Lease(LeaseCommand::ExpireGrace { forager, incarnation, up_to: GRACE });
    assert_eq!(farm.one(late), Err(Refusal::StaleIncarnation));
    farm.succeed(forager, attempt, "1").expect("it is still open");
}

#[test]
fn a_dead_forager_is_lost_within_two_leases_while_leaders_keep_changing() {
    let (mut farm, forager) = farm_with("a: {tool: append}");
    run(&mut farm, forager);
    while !farm.open(forager).is_empty() {
        assert!(farm.now.elapsed < Elapsed(20_000));
        fail_over(&mut farm);
        assert_eq!(marks(&farm, true), []);
        farm.apply(marks(&farm, false));
        farm.pass_and_work(Span(100));
    }
    assert_eq!(farm.now.elapsed, Elapsed(10_200));
}

#[test]
fn a_forager_marked_as_silent_is_trusted_again_after_a_heartbeat_even_by_the_next_leader() {
    let (mut farm, forager) = farm_with("a: {tool: append}");
    run(&mut farm, forager);
    farm.elect();
    farm.apply(marks(&farm, false));
    farm.pass(LEASE_OVER);
    farm.hear(forager);
    assert_eq!(farm.work(), ["trust"]);
    farm.elect();
    assert!(farm.work().is_empty(), "the next leader counts from its own start");
}

#[test]
fn outages_neither_add_to_nor_reset_the_poison_count() {
    let (mut farm, forager) = farm_with("a: {tool: append, retries: 0}");
    for _ in 0..3 {
        let attempt = run(&mut farm, forager);
        farm.one(Command::Lease(LeaseCommand::Interrupt { forager, attempt })).expect("it is open");
        let attempt = run(&mut farm, forager);
        farm.end(forager, attempt, interrupted()).expect("it is open");
    }
    assert!(farm.explain("g", "a").contains("poison: 3"));
}

#[test]
fn a_bounded_number_of_losses_do_not_count_as_poison_if_the_same_forager_process_returns() {
    for (restarts, expected) in [(true, 3), (false, Instance::MAX_CLOSED as u64 + 2)] {
        let (mut farm, forager) = farm_with("a: {tool: append}");
        for round in 1..=expected {
            let known = vec![run(&mut farm, forager)];
            farm.pass_and_work(LEASE_OVER);
            let process = PROCESS + if restarts { round } else { 0 };
            farm.register(Registration { known, ..registration(process) }).expect("it was lost");
        }
        assert_eq!(state(&farm, "a"), InstanceState::Failed);
    }
}

#[test]
fn a_clean_stop_returns_unstarted_work_and_frees_the_name() {
    let (mut farm, forager) = farm_with("a: {tool: append}");
    let shown = |farm: &Farm| farm.state.forager(forager).map(|record| farm.state.forager_state(record));
    farm.work();
    assert!(farm.one(leave(8, vec![])).is_err(), "another process");
    assert!(farm.one(leave(PROCESS, farm.open(forager))).is_err(), "a result is missing");
    farm.one(leave(PROCESS, vec![])).expect("it runs nothing");
    assert_eq!(farm.instance(farm.id("g", "a")).closed[0].ending, Ending::Returned);
    fail_over(&mut farm);
    assert!(farm.pass_and_work(LEASE_OVER).is_empty());
    assert_eq!(shown(&farm), Some(ForagerState::Stopped));
    farm.register(registration(8)).expect("the name is free");
    assert_eq!(shown(&farm), Some(ForagerState::Ready));
}

#[test]
fn lease_commands_and_records_encode_to_their_golden_bytes() {
    let (mut farm, forager, attempt) = lost();
    let incarnation = farm.incarnation(forager);
    let (silent, since) = (farm.forager("silent", 1, &[]), Elapsed(5));
    let mark =
        Command::Lease(LeaseCommand::MarkSilent { forager: silent, incarnation: farm.incarnation(silent), since });
    farm.register(Registration { name: name("s"), ..registration(9) }).expect("the name is free");
    farm.apply(vec![
        mark.clone(),
        Command::Lease(LeaseCommand::Leave { name: name("s"), process: 9, unconfirmed: vec![] }),
    ]);
    let commands = [
        put_long(GRACE),
        set_level(&farm, forager),
        mark,
        Command::Lease(LeaseCommand::ExpireGrace { forager, incarnation, up_to: Span(6) }),
        Command::Lease(LeaseCommand::Interrupt { forager, attempt }),
        leave(PROCESS, vec![attempt]),
    ];
    let entries = commands.map(|command| {
        Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands: vec![command] }.encode()
    });
    let snapshot = farm.state.snapshot();
    let all = entries.into_iter().chain(snapshot.records().filter(|record| record[1] == 2));
    expect![[r#"
        [1, 2, 0, 1, 2, 3, 1, 5, 0, 4, 108, 111, 110, 103, 0, 2, 252, 192, 39, 9, 0, 2, 251, 232, 3, 200, 251, 96, 234, 252, 224, 147, 4, 0]
        [1, 2, 0, 1, 2, 3, 1, 5, 1, 0, 2, 2]
        [1, 2, 0, 1, 2, 3, 1, 5, 2, 1, 9, 5]
        [1, 2, 0, 1, 2, 3, 1, 5, 3, 0, 2, 6]
        [1, 2, 0, 1, 2, 3, 1, 5, 4, 0, 1, 0, 0, 5]
        [1, 2, 0, 1, 2, 3, 1, 5, 5, 1, 102, 7, 1, 1, 0, 0, 5]
        [2, 2, 0, 0, 2]
        [2, 2, 0, 3, 0, 6, 252, 224, 147, 4, 0]
        [2, 2, 0, 3, 1, 1, 1, 6, 252, 224, 147, 4, 0]
        [2, 2, 0, 3, 2, 0, 2]
        [2, 2, 0, 3, 3, 0, 1, 251, 117, 39]
        [2, 2, 0, 3, 3, 1, 0, 5]
        [2, 2, 0, 3, 3, 2, 2]"#]].assert_eq(&all.map(|bytes| format!("{bytes:?}")).collect::<Vec<_>>().join("\n"));
}
