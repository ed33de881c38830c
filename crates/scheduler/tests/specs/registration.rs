//! A restarted forager takes over its attempts only if it has its journal. Otherwise its name stays reserved until the
//! old lease expires.

use antfarm_model::{CostClass, EffectClass, Incarnation};
use antfarm_scheduler::{AttemptId, Command, Refusal, Registration};

use crate::cluster::{Cluster, name};

fn cluster(effects: EffectClass) -> (Cluster, AttemptId, Incarnation) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, effects);
    let forager = cluster.forager("f", 1, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(forager)[0];
    let incarnation = cluster.incarnation(forager);
    (cluster, attempt, incarnation)
}

fn again(former: Option<Incarnation>, known: Vec<AttemptId>, rebooted: bool) -> Registration {
    Registration { former, known, rebooted, ..Cluster::registration("f", 1, &["work"]) }
}

#[test]
fn a_restarted_forager_with_its_journal_takes_over_its_open_attempts() {
    let (mut cluster, attempt, incarnation) = cluster(EffectClass::Guarded);
    let forager = cluster.register(again(Some(incarnation), vec![attempt], false)).expect("it has the proof");
    assert!(cluster.incarnation(forager) > incarnation);
    assert_eq!(cluster.open(forager), [attempt]);
    cluster.succeed(forager, attempt, "1").expect("open");
}

#[test]
fn a_forager_without_its_journal_cannot_reuse_its_name_until_the_old_lease_expires() {
    let (mut cluster, attempt, incarnation) = cluster(EffectClass::Guarded);
    assert_eq!(cluster.register(again(None, vec![], false)), Err(Refusal::NameHeld(name("f"))));
    assert_eq!(cluster.register(again(Some(Incarnation(0)), vec![], false)), Err(Refusal::NameHeld(name("f"))));
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.apply_one(Command::Lose { forager, incarnation }).expect("it is the one that counts");
    cluster.register(again(None, vec![], false)).expect("the name is free");
    assert_eq!(cluster.work(), ["g/a to f"]);
    assert!(cluster.open(forager)[0].fence > attempt.fence);
}

#[test]
fn an_attempt_missing_from_the_journal_is_resent_unless_the_machine_rebooted() {
    let (mut cluster, attempt, incarnation) = cluster(EffectClass::Irrevocable);
    let forager = cluster.register(again(Some(incarnation), vec![], false)).expect("it has the proof");
    assert_eq!(cluster.open(forager), [attempt], "it is sent again");
    let incarnation = cluster.incarnation(forager);
    cluster.register(again(Some(incarnation), vec![], true)).expect("it has the proof");
    let state = cluster.state.instance(attempt.instance).map(|(_, instance)| instance.state.as_str());
    assert_eq!(state, Some("needs_decision"));
}

#[test]
fn assignments_to_a_former_incarnation_are_refused() {
    let (mut cluster, attempt, incarnation) = cluster(EffectClass::Guarded);
    cluster.submit("{id: h, nodes: {a: {tool: work}}}").expect("accepted");
    let forager = cluster.register(again(Some(incarnation), vec![attempt], false)).expect("it has the proof");
    let instances = antfarm_scheduler::Instances {
        graph: antfarm_model::GraphNo(2),
        node: antfarm_model::NodeNo(0),
        start: 0,
        len: 1,
    };
    let assign = Command::Assign { forager, incarnation, instances };
    assert_eq!(cluster.apply_one(assign), Err(Refusal::StaleIncarnation));
}

#[test]
fn the_name_of_an_idle_forager_cannot_be_taken_by_another_process() {
    let mut cluster = Cluster::new();
    let forager = cluster.forager("f", 1, &["work"]);
    let incarnation = cluster.incarnation(forager);
    for former in [None, Some(Incarnation(0)), Some(Incarnation(incarnation.0 + 1))] {
        assert_eq!(cluster.register(again(former, vec![], false)), Err(Refusal::NameHeld(name("f"))));
    }
    assert_eq!(cluster.incarnation(forager), incarnation);
}

#[test]
fn a_process_with_a_missing_or_stale_journal_cannot_take_the_name_of_a_live_forager() {
    let (mut cluster, attempt, first) = cluster(EffectClass::Guarded);
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let of = |process, former| Registration { process: Some(process), ..again(former, vec![], false) };
    assert_eq!(cluster.register(of(2, None)), Err(Refusal::NameHeld(name("f"))));
    cluster.register(of(1, Some(first))).expect("it has the proof");
    let second = cluster.incarnation(forager);
    // A third process presents the same journal, for example from a copied directory. The incarnation in that journal
    // is now stale.
    assert_eq!(cluster.register(of(3, Some(first))), Err(Refusal::NameHeld(name("f"))));
    assert_eq!(cluster.incarnation(forager), second);
    cluster.apply_one(Command::Lose { forager, incarnation: second }).expect("it is the one that counts");
    assert_eq!(cluster.open(forager), []);
    cluster.register(of(3, Some(first))).expect("the name is free");
    assert_eq!(cluster.register(of(1, Some(second))), Err(Refusal::NameHeld(name("f"))));
    assert_eq!(cluster.succeed(forager, attempt, "1"), Err(Refusal::UnknownAttempt));
}

#[test]
fn a_repeated_registration_returns_the_same_incarnation() {
    let (mut cluster, attempt, incarnation) = cluster(EffectClass::Irrevocable);
    let of_it = || Registration { process: Some(7), ..again(Some(incarnation), vec![attempt], true) };
    let forager = cluster.register(of_it()).expect("it has the proof");
    let given = cluster.incarnation(forager);
    assert!(given > incarnation);
    cluster.submit("{id: h, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.register(of_it()).expect("it is the same process");
    assert_eq!(cluster.incarnation(forager), given);
    assert_eq!(cluster.open(forager), [attempt]);
    cluster.apply_one(Command::Lose { forager, incarnation: given }).expect("it is the one that counts");
    cluster.register(of_it()).expect("its lease is over: it begins anew");
    assert!(cluster.incarnation(forager) > given);
}

#[test]
fn the_heartbeat_timeout_starts_at_registration() {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.advance_time(antfarm_model::Span::from_secs(3_600));
    let forager = cluster.forager("f", 1, &["work"]);
    cluster.liveness.contacts.remove(&forager);
    assert_eq!(cluster.work(), Vec::<String>::new());
    cluster.advance_time(antfarm_model::Span(10_101));
    assert_eq!(cluster.work(), ["lose"]);
}

#[test]
fn a_refused_registration_leaves_the_state_unchanged() {
    let (mut cluster, ..) = cluster(EffectClass::Guarded);
    let digest = |cluster: &Cluster| cluster.state.snapshot().records().skip(1).collect::<Vec<_>>();
    let before = digest(&cluster);
    let refused = Registration { tools: vec![name("unheard-of")], ..again(None, vec![], false) };
    assert_eq!(cluster.register(refused), Err(Refusal::NameHeld(name("f"))));
    assert_eq!(digest(&cluster), before);
}
