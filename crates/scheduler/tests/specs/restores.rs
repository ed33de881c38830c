//! A restored cluster issues higher epochs and fences than the old cluster, and repeats no work that must not run
//! twice.

mod conditions;
mod rules;

use antfarm_model::{
    CostClass, EffectClass, Elapsed, Epoch, FeatureLevel, ForagerNo, GraphNo, LogIndex, Span, WallTime,
};
use antfarm_scheduler::{
    Activation, AttemptId, AttemptOutcome, Command, Entry, GraphState, InstanceState, LeaseCommand, LoadError, Refusal,
    Reply, RestorePlan, State, Tool, Verdict,
};
use expect_test::expect;

use crate::cluster::{Cluster, manifest};

const TOOLS: [&str; 3] = ["note", "lock", "pay"];
const LEASE: Span = Span(10_000);
pub(crate) const NOW: u64 = 1_800_000_000_000;
const RETRY: Verdict = Verdict::Retry { assume_ended: true };

/// A cluster at feature level 1 with a graph of `nodes`, whose ready nodes are assigned.
fn running(nodes: &str) -> (Cluster, ForagerNo) {
    running_at(FeatureLevel::V1, nodes)
}

fn running_at(level: FeatureLevel, nodes: &str) -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    if level > FeatureLevel::V1 {
        cluster.apply(vec![Command::RaiseFeatureLevel { level }]);
    }
    for (tool, effects) in TOOLS.into_iter().zip([EffectClass::Pure, EffectClass::Guarded, EffectClass::Irrevocable]) {
        cluster.tool(tool, CostClass::Io, effects);
    }
    let forager = cluster.forager("f", 8, &TOOLS);
    cluster.submit(&format!("{{id: g, on_failure: continue, nodes: {{{nodes}}}}}")).expect("it is valid");
    cluster.work();
    (cluster, forager)
}

pub(crate) fn copy(state: &State) -> State {
    State::load(state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads")
}

/// Restores a copy of the state at wall time `now`, and registers the forager again.
pub(crate) fn restored(old: &Cluster, now: u64, fence_above: u64) -> Cluster {
    activated(old, &copy(&old.state).into_restored(RestorePlan { seed: [1, 2], fence_above }), now)
}

/// Like [`restored`], but as version 0.1.1 did it: at feature level 2, with that version's restore record.
fn restored_by_0_1_1(old: &Cluster) -> Cluster {
    let (level_2, level_3) = ([2, 2, 0, 0, 2], [2, 2, 0, 0, 3]);
    let restore = [2, 2, 0, 8, 1, 2, 0, 0xfd, 0, 0, 0, 0, 0, 0, 1, 0, 0];
    let snapshot = copy(&old.state).into_restored(RestorePlan { seed: [1, 2], fence_above: 0 }).snapshot();
    let records = snapshot.records().filter(|record| record[1] < 3);
    let records = records
        .flat_map(|record| if record == level_3 { vec![level_2.to_vec(), restore.to_vec()] } else { vec![record] });
    activated(old, &State::load(records.map(Ok::<_, LoadError>)).expect("it loads"), NOW)
}

fn activated(old: &Cluster, state: &State, now: u64) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.state = copy(state);
    cluster.state.check();
    cluster.now = old.now;
    (0..cluster.state.applied().term).for_each(|_| cluster.elect());
    assert!(cluster.state.awaits_activation() && cluster.state.cluster_uid().is_none());
    cluster
        .apply_one(Command::Activate(Activation { now: WallTime(now), random: now, lease_wait: LEASE }))
        .expect("the level allows it");
    cluster.state = copy(&cluster.state);
    cluster.forager("f", 8, &TOOLS);
    cluster
}

fn resume(cluster: &mut Cluster) {
    cluster.apply_one(Command::Resume { graph: GraphNo(1), deadlines: None }).expect("it is paused");
}

fn state_of(cluster: &Cluster, node: &str) -> InstanceState {
    cluster.instance(cluster.id("g", node)).state
}

fn decide(cluster: &mut Cluster, node: &str, verdict: Verdict) -> Result<Reply, Refusal> {
    let instance = cluster.id("g", node);
    let fence = cluster.instance(instance).closed.last().expect("there is an attempt to decide about").fence;
    cluster.decide(AttemptId { instance, fence }, verdict)
}

fn work_after(cluster: &mut Cluster, span: Span) -> usize {
    cluster.advance_time(span);
    cluster.heartbeat_all();
    cluster.work();
    cluster.state.open_count()
}

#[test]
fn each_restore_issues_higher_epochs_fences_and_graph_numbers_than_every_earlier_cluster() {
    let numbers = |cluster: &mut Cluster, id: &str| {
        let Ok(Reply::Submitted { graph, .. }) = cluster.submit(&format!("{{id: {id}, nodes: {{a: {{tool: note}}}}}}"))
        else {
            panic!("{id} is valid")
        };
        let last = cluster.state.applied();
        [cluster.state.epoch(last.term).0, cluster.state.fence(last.index).0, graph.0]
    };
    let (older, _) = running("a: {tool: note}");
    let mut first = restored(&older, NOW, 0);
    let mut highest = numbers(&mut first, "first");
    assert!(highest.iter().all(|number| (1 << 48..1 << 53).contains(number)), "{highest:?}");
    // Restore the same backup again, then a backup of the restored cluster, then the older backup once more.
    for (step, source) in (1..).zip([&older, &first, &older]) {
        let next = numbers(&mut restored(source, NOW + step, 0), "next");
        assert!(next.iter().min() > highest.iter().max(), "{next:?} after {highest:?}");
        highest = next;
    }
}

#[test]
fn fences_after_a_restore_exceed_the_backups_fences_and_the_given_minimum_despite_a_wrong_clock() {
    let (old, _) = running("a: {tool: note}");
    let first = restored(&old, NOW, 0);
    assert!(restored(&old, 5, 0).state.restore_base() > Some(1 << 48));
    assert!(restored(&first, 5, 0).state.restore_base() > Some(first.state.fence(first.state.applied().index).0));
    assert!(restored(&old, 5, 1 << 60).state.fence(LogIndex(0)).0 > 1 << 60);
}

#[test]
fn a_restore_replaces_only_the_second_half_of_the_unique_cluster_id_and_only_once() {
    let (mut old, _) = running("a: {tool: note}");
    assert_eq!(restored(&old, NOW, 0).state.cluster_uid().map(|uid| uid.bits), Some([0, NOW]));
    old.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, Command::SetClusterUid([7, 8])]);
    let mut cluster = restored(&restored(&old, NOW, 0), NOW + 1, 0);
    cluster.apply(vec![Command::Activate(Activation { now: WallTime(NOW + 9), random: 9, lease_wait: LEASE })]);
    assert_eq!((cluster.state.cluster_uid().map(|uid| uid.bits), cluster.state.generation()), (Some([7, NOW + 1]), 2));
}

#[test]
fn after_a_restore_open_graphs_are_paused_and_unfinished_irrevocable_instances_need_a_decision() {
    let (old, _) = running(
        "a: {tool: note}, started: {tool: pay}, later: {tool: pay, args: {$ref: a}}, \
         many: {tool: pay, after: [a], array: {count: 600}}",
    );
    let mut cluster = restored(&old, NOW, 0);
    let graph = cluster.state.graph(GraphNo(1)).expect("it is kept");
    assert_eq!((graph.state(), graph.counts().of(InstanceState::NeedsDecision)), (GraphState::Paused, 602));
    assert_eq!(work_after(&mut cluster, Span(LEASE.0 + 1)), 0);
    assert_eq!(decide(&mut cluster, "later", Verdict::Retry { assume_ended: false }), Err(Refusal::EndNotProven));
    decide(&mut cluster, "later", RETRY).expect("it needs one");
    resume(&mut cluster);
    assert_eq!(state_of(&cluster, "later"), InstanceState::Waiting, "a retry still waits for its dependencies");
    cluster.run_all("1");
    assert_eq!(
        ["later", "started"].map(|node| state_of(&cluster, node)),
        [InstanceState::Succeeded, InstanceState::NeedsDecision]
    );
}

#[test]
fn after_a_restore_a_retry_decision_skips_an_instance_whose_dependency_has_failed() {
    let (old, _) = running("a: {tool: pay}, b: {tool: pay, after: [a]}");
    let mut cluster = restored(&old, NOW, 0);
    decide(&mut cluster, "a", Verdict::Fail).expect("it needs one");
    decide(&mut cluster, "b", RETRY).expect("it needs one");
    assert_eq!(state_of(&cluster, "b"), InstanceState::Skipped);
    assert_eq!(cluster.state.graph(GraphNo(1)).map(antfarm_scheduler::GraphRecord::state), Some(GraphState::Failed));
}

#[test]
fn masked_results_keep_their_flag_whether_they_arrived_before_or_after_the_backup() {
    let masked = || AttemptOutcome::SucceededMasked { result: "1".into() };
    let (mut old, forager) = running_at(FeatureLevel::V3, "a: {tool: note}, b: {tool: pay, after: [a]}");
    old.end(forager, old.open(forager)[0], masked()).expect("it is open");
    let after_backup = AttemptId { instance: old.id("g", "b"), fence: old.state.fence(LogIndex(900)) };
    let mut cluster = restored(&old, NOW, 0);
    cluster.end(forager, after_backup, masked()).expect("it settles the question");
    assert_eq!(cluster.state.graph(GraphNo(1)).map(antfarm_scheduler::GraphRecord::masked_results), Some(2));
}

#[test]
fn a_restored_cluster_accepts_a_report_on_an_old_attempt_only_if_it_is_irrevocable_and_succeeded() {
    let (old, forager) = running("a: {tool: note}, b: {tool: pay, after: [a]}");
    let pure = old.open(forager)[0];
    let after_backup = AttemptId { instance: old.id("g", "b"), fence: old.state.fence(LogIndex(900)) };
    let mut cluster = restored(&old, NOW, 0);
    assert_eq!(cluster.succeed(forager, pure, "1"), Err(Refusal::UnknownAttempt));
    assert_eq!(
        cluster.end(forager, after_backup, AttemptOutcome::Cancelled { started: false }),
        Err(Refusal::UnknownAttempt)
    );
    cluster.succeed(forager, after_backup, "2").expect("it settles the question");
    resume(&mut cluster);
    cluster.run_all("3");
    assert_eq!(cluster.instance(after_backup.instance).result().map(AsRef::as_ref), Some("2"));
    assert!(cluster.state.graph(GraphNo(1)).is_some_and(|graph| graph.finished_at.is_some()));
}

#[test]
fn after_a_restore_guarded_work_waits_for_old_leases_and_disconnect_graces_to_expire() {
    let (mut old, _) = running("a: {tool: note}, b: {tool: lock}");
    let slow = manifest("slow", CostClass::Io, EffectClass::Guarded);
    old.apply(vec![
        Command::RaiseFeatureLevel { level: FeatureLevel::V2 },
        Command::define_tool(Tool { disconnect_grace: Some(Span(5_000)), ..slow.into() }),
    ]);
    let mut cluster = restored(&old, NOW, 0);
    resume(&mut cluster);
    cluster.submit("{id: new, nodes: {c: {tool: slow}}}").expect("it is valid");
    let forager = cluster.forager("other", 8, &["slow"]);
    let (incarnation, level) = (cluster.incarnation(forager), FeatureLevel::V2);
    cluster.apply(vec![Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level })]);
    assert!(cluster.explain("g", "b").contains("from before the restore"), "{}", cluster.explain("g", "b"));
    assert_eq!([LEASE, Span(1), Span(4_999), Span(1)].map(|span| work_after(&mut cluster, span)), [1, 2, 2, 3]);
}

#[test]
fn the_activate_command_and_the_restore_record_encode_to_their_golden_bytes() {
    let commands = vec![Command::Activate(Activation { now: WallTime(4), random: 5, lease_wait: Span(6) })];
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    let snapshot = restored_by_0_1_1(&Cluster::new()).state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1] == 2));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        010200010203010a040506
        0202000002
        02020008010200fd000000000000010001fd0180982817650600fc01ca9a3bfb1027
        0202000400fd00505c18a301000000"#]]
    .assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
}
