//! Healthy work survives outages, and a dead forager's work is still reissued on time.

use antfarm_model::{CostClass, EffectClass, Elapsed, Epoch, FeatureLevel, ForagerNo, Span, WallTime};
use antfarm_scheduler::{
    AttemptId, Command, Ending, Entry, ForagerState, InFlight, Instance, InstanceState, LeaseCommand, LoadError,
    Refusal, Registration, State, Tool, mark_silent,
};
use expect_test::expect;

use crate::cluster::{Cluster, interrupted, manifest, name};

const GRACE: Span = Span::from_secs(300);
const LEASE_OVER: Span = Span(10_101);
const PROCESS: u64 = 7;

fn put_long(grace: Span) -> Command {
    let manifest = manifest("long", CostClass::Cpu, EffectClass::Guarded);
    Command::define_tool(Tool { disconnect_grace: Some(grace), ..manifest.into() })
}

fn registration(process: u64) -> Registration {
    Registration { process: Some(process), ..Cluster::registration("f", 2, &["long", "append"]) }
}

fn set_level(cluster: &Cluster, forager: ForagerNo) -> Command {
    Command::Lease(LeaseCommand::SetLevel {
        forager,
        incarnation: cluster.incarnation(forager),
        level: FeatureLevel::V2,
    })
}

fn leave(process: u64, unconfirmed: Vec<AttemptId>) -> Command {
    Command::Lease(LeaseCommand::Leave { name: name("f"), process, unconfirmed })
}

/// A cluster with one forager of protocol level 1, and with `nodes` submitted but not assigned.
fn cluster_with(nodes: &str) -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, put_long(GRACE)]);
    let forager = cluster.register(registration(PROCESS)).expect("the name is free");
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
    (cluster, forager)
}

/// A cluster whose forager was just lost while it ran two nodes: `a` has a disconnect grace, and `b` has none.
fn lost() -> (Cluster, ForagerNo, AttemptId) {
    let (mut cluster, forager) = cluster_with("a: {tool: long}, b: {tool: append}");
    cluster.apply(vec![set_level(&cluster, forager)]);
    let attempt = run(&mut cluster, forager);
    assert_eq!(cluster.advance_and_work(LEASE_OVER), ["lose"]);
    (cluster, forager, attempt)
}

fn run(cluster: &mut Cluster, forager: ForagerNo) -> AttemptId {
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.start(forager, attempt);
    attempt
}

fn state(cluster: &Cluster, node: &str) -> InstanceState {
    cluster.instance(cluster.id("g", node)).state
}

/// Elects a new leader that starts from a snapshot.
fn fail_over(cluster: &mut Cluster) {
    cluster.state = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    cluster.elect();
}

fn marks(cluster: &Cluster, is_nearby: bool) -> Vec<Command> {
    mark_silent(&cluster.state, &InFlight::default(), cluster.now, &cluster.liveness, &cluster.policy, |_| is_nearby)
}

#[test]
fn a_disconnect_grace_requires_feature_level_2() {
    let refusal = Cluster::new().apply_one(put_long(GRACE)).expect_err("the level is 1");
    assert!(refusal.to_string().contains("cluster upgrade"), "{refusal}");
}

#[test]
fn a_forager_with_protocol_level_1_is_not_assigned_tools_with_a_disconnect_grace() {
    let (mut cluster, forager) = cluster_with("a: {tool: long}, b: {tool: append}");
    assert_eq!(cluster.work(), ["g/b to f"]);
    assert!(cluster.explain("g", "a").contains("too old"));
    cluster.apply(vec![set_level(&cluster, forager)]);
    assert_eq!(cluster.work(), ["g/a to f"]);
}

#[test]
fn only_attempts_with_a_disconnect_grace_stay_open_after_their_forager_is_lost() {
    let (mut cluster, ..) = lost();
    assert_eq!((state(&cluster, "a"), state(&cluster, "b")), (InstanceState::Running, InstanceState::Ready));
    expect![[r#"
        disconnect_grace: its forager f is unreachable, and its tool has a disconnect_grace of 5m
          → it continues if the forager returns; otherwise it is reissued in 6 min
    "#]]
    .assert_eq(&cluster.explain("g", "a"));
    cluster.advance_and_work(Span::from_secs(303));
    assert_eq!(state(&cluster, "a"), InstanceState::Running);
    fail_over(&mut cluster);
    cluster.advance_and_work(Span(1));
    assert_eq!(state(&cluster, "a"), InstanceState::Ready);
    assert!(!cluster.state.awaits_lease_end());
}

#[test]
fn changing_the_manifest_does_not_shorten_the_disconnect_grace_of_an_open_attempt() {
    let (mut cluster, forager, attempt) = lost();
    cluster.tool("long", CostClass::Cpu, EffectClass::Guarded);
    assert_eq!(cluster.state.tool_grace("long"), None);
    cluster.advance_and_work(GRACE);
    assert_eq!(cluster.open(forager), [attempt]);
}

#[test]
fn a_forager_that_returns_within_the_disconnect_grace_keeps_its_attempt() {
    let (mut cluster, forager, attempt) = lost();
    let incarnation = cluster.incarnation(forager);
    assert_eq!(cluster.register(registration(8)), Err(Refusal::NameHeld(name("f"))));
    assert_eq!(cluster.apply_one(Command::RemoveForager { forager }), Err(Refusal::ForagerNotLost(name("f"))));
    cluster.register(Registration { former: Some(incarnation), ..registration(8) }).expect("it has the journal");
    let late = Command::Lease(LeaseCommand::ExpireGrace { forager, incarnation, up_to: GRACE });
    assert_eq!(cluster.apply_one(late), Err(Refusal::StaleIncarnation));
    cluster.succeed(forager, attempt, "1").expect("it is still open");
}

#[test]
fn a_dead_forager_is_lost_within_two_leases_while_leaders_keep_changing() {
    let (mut cluster, forager) = cluster_with("a: {tool: append}");
    run(&mut cluster, forager);
    while !cluster.open(forager).is_empty() {
        assert!(cluster.now.elapsed < Elapsed(20_000));
        fail_over(&mut cluster);
        assert_eq!(marks(&cluster, true), []);
        cluster.apply(marks(&cluster, false));
        cluster.advance_and_work(Span(100));
    }
    assert_eq!(cluster.now.elapsed, Elapsed(10_200));
}

#[test]
fn a_heartbeat_clears_a_foragers_silent_mark_so_that_the_next_leader_does_not_inherit_it() {
    let (mut cluster, forager) = cluster_with("a: {tool: append}");
    run(&mut cluster, forager);
    cluster.elect();
    cluster.apply(marks(&cluster, false));
    cluster.advance_time(LEASE_OVER);
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), ["trust"]);
    cluster.elect();
    assert!(cluster.work().is_empty(), "the next leader counts from its own start");
}

#[test]
fn outages_neither_increase_nor_reset_the_poison_count() {
    let (mut cluster, forager) = cluster_with("a: {tool: append, retries: 0}");
    for _ in 0..3 {
        let attempt = run(&mut cluster, forager);
        cluster.apply_one(Command::Lease(LeaseCommand::Interrupt { forager, attempt })).expect("it is open");
        let attempt = run(&mut cluster, forager);
        cluster.end(forager, attempt, interrupted()).expect("it is open");
    }
    assert!(cluster.explain("g", "a").contains("poison: 3"));
}

#[test]
fn an_instance_tolerates_more_forager_losses_if_the_forager_returns_without_restarting() {
    for (restarts, expected) in [(true, 3), (false, Instance::MAX_CLOSED as u64 + 2)] {
        let (mut cluster, forager) = cluster_with("a: {tool: append}");
        for round in 1..=expected {
            let known = vec![run(&mut cluster, forager)];
            cluster.advance_and_work(LEASE_OVER);
            let process = PROCESS + if restarts { round } else { 0 };
            cluster.register(Registration { known, ..registration(process) }).expect("it was lost");
        }
        assert_eq!(state(&cluster, "a"), InstanceState::Failed);
    }
}

#[test]
fn a_forager_that_stops_cleanly_returns_its_unstarted_work_and_frees_its_name() {
    let (mut cluster, forager) = cluster_with("a: {tool: append}");
    let shown = |cluster: &Cluster| cluster.state.forager(forager).map(|record| cluster.state.forager_state(record));
    cluster.work();
    assert!(cluster.apply_one(leave(8, vec![])).is_err(), "another process");
    assert!(cluster.apply_one(leave(PROCESS, cluster.open(forager))).is_err(), "a result is missing");
    cluster.apply_one(leave(PROCESS, vec![])).expect("it runs nothing");
    assert_eq!(cluster.instance(cluster.id("g", "a")).closed[0].ending, Ending::Returned);
    fail_over(&mut cluster);
    assert!(cluster.advance_and_work(LEASE_OVER).is_empty());
    assert_eq!(shown(&cluster), Some(ForagerState::Stopped));
    cluster.register(registration(8)).expect("the name is free");
    assert_eq!(shown(&cluster), Some(ForagerState::Ready));
}

#[test]
fn lease_commands_and_records_encode_to_their_golden_bytes() {
    let (mut cluster, forager, attempt) = lost();
    let incarnation = cluster.incarnation(forager);
    let (silent, since) = (cluster.forager("silent", 1, &[]), Elapsed(5));
    let mark =
        Command::Lease(LeaseCommand::MarkSilent { forager: silent, incarnation: cluster.incarnation(silent), since });
    cluster.register(Registration { name: name("s"), ..registration(9) }).expect("the name is free");
    cluster.apply(vec![
        mark.clone(),
        Command::Lease(LeaseCommand::Leave { name: name("s"), process: 9, unconfirmed: vec![] }),
    ]);
    let commands = [
        put_long(GRACE),
        set_level(&cluster, forager),
        mark,
        Command::Lease(LeaseCommand::ExpireGrace { forager, incarnation, up_to: Span(6) }),
        Command::Lease(LeaseCommand::Interrupt { forager, attempt }),
        leave(PROCESS, vec![attempt]),
    ];
    let entries = commands.map(|command| {
        Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands: vec![command] }.encode()
    });
    let snapshot = cluster.state.snapshot();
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
