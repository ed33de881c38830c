//! One drill runs at a time, an abandoned drill expires, and cleanup removes only the drill's own graphs, foragers and
//! tools.

use antfarm_model::{CostClass, DrillId, EffectClass, Elapsed, Epoch, FeatureLevel, Name, Span, WallTime};
use antfarm_scheduler::{
    Command, DrillCommand, DrillHistory, DrillOutcome, DrillResult, Entry, LoadError, Refusal, Reply, RestorePlan,
    State,
};
use expect_test::expect;

use crate::cluster::Cluster;

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const TTL: Span = Span(15_000);
const A: DrillId = DrillId(1);
const B: DrillId = DrillId(2);

pub(crate) fn start(id: DrillId) -> Command {
    Command::Drill(DrillCommand::Start { id, plan: "transfer".into(), ttl: TTL })
}

fn renew(id: DrillId) -> Command {
    Command::Drill(DrillCommand::Renew { id, ttl: TTL })
}

fn end(id: DrillId, outcome: DrillOutcome) -> Command {
    Command::Drill(DrillCommand::Finish { id, outcome, results: Vec::new() })
}

fn running() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![RAISE, start(A)]);
    cluster
}

fn outcome(cluster: &Cluster) -> Option<DrillOutcome> {
    cluster.state.drill().expect("a drill has started").outcome
}

#[test]
fn drills_require_feature_level_2() {
    assert!(matches!(Cluster::new().apply_one(start(A)), Err(Refusal::UpgradeRequired { .. })));
}

#[test]
fn a_drill_cannot_start_while_another_is_running_or_restart_after_it_has_ended() {
    let mut cluster = running();
    cluster.state = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    assert_eq!(cluster.apply_one(start(A)), Ok(Reply::Done));
    assert_eq!(cluster.apply_one(start(B)), Err(Refusal::DrillInProgress(A)));
    assert_eq!(cluster.apply_one(end(B, DrillOutcome::Aborted)), Err(Refusal::DrillNotRunning(B)));
    cluster.apply(vec![end(A, DrillOutcome::Passed), end(A, DrillOutcome::Failed)]);
    assert_eq!(outcome(&cluster), Some(DrillOutcome::Passed));
    assert_eq!(cluster.apply(vec![start(A), renew(A)]), vec![Err(Refusal::DrillNotRunning(A)); 2]);
    assert_eq!(cluster.apply_one(start(B)), Ok(Reply::Done));
}

#[test]
fn a_drill_expires_unless_it_is_renewed_first() {
    let mut cluster = running();
    cluster.advance_time(TTL);
    cluster.apply(vec![renew(A), end(A, DrillOutcome::Expired)]);
    cluster.advance_and_work(Span(TTL.0 - 1));
    assert_eq!(outcome(&cluster), None);
    cluster.elect();
    cluster.advance_and_work(Span(1));
    assert_eq!(outcome(&cluster), Some(DrillOutcome::Expired));
}

#[test]
fn cleanup_after_a_drill_removes_only_what_the_drill_created() {
    let mut cluster = running();
    let (tool, lookalike) = (format!("{A}.canary"), format!("{A}-mine"));
    cluster.tool(&tool, CostClass::Io, EffectClass::Guarded);
    let canary = cluster.forager(&format!("{A}.forager"), 1, &[&tool]);
    let user = cluster.forager("user", 1, &["noop"]);
    for (id, tool) in [(format!("{A}.runs"), &*tool), (format!("{A}.waits"), &tool), (lookalike.clone(), "noop")] {
        cluster.submit(&format!("{{id: {id}, nodes: {{a: {{tool: {tool}}}}}}}")).expect("it is valid");
    }
    cluster.work();
    assert_eq!((cluster.open(canary).len(), cluster.open(user).len()), (1, 1));
    cluster.apply_one(end(A, DrillOutcome::Aborted)).expect("it runs");
    cluster.work();
    assert_eq!(cluster.apply_one(start(B)), Err(Refusal::DrillInProgress(A)), "the canary's lease has not ended");
    for _ in 0..20 {
        cluster.advance_time(Span(1_000));
        cluster.heartbeat(user);
        cluster.work();
    }
    assert!(!cluster.state.has_canaries(A));
    assert_eq!((cluster.state.graph_count(), cluster.state.foragers().count(), cluster.open(user).len()), (1, 1, 1));
    assert!(cluster.state.graph_named(&lookalike).is_some() && cluster.state.manifest(&tool).is_none());
    assert_eq!(cluster.apply_one(start(B)), Ok(Reply::Done));
}

#[test]
fn drill_commands_and_the_snapshot_record_match_the_golden_bytes() {
    let commands = vec![RAISE, start(A), renew(A), end(A, DrillOutcome::Aborted)];
    let mut cluster = Cluster::new();
    cluster.apply(commands.clone());
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    let decoded = Entry::decode(&entry.encode()).expect("it decodes");
    assert!(decoded.commands.iter().map(|command| command.upgraded().into_owned()).eq(entry.commands.clone()));
    let snapshot = cluster.state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1] == 2));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        010200010203040102080001087472616e73666572fb983a080101fb983a08020102
        0202000002
        0202000601087472616e73666572fb983a0102"#]]
    .assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
}

pub(crate) fn report(id: DrillId, name: &str, outcome: DrillOutcome) -> Command {
    let name = Name::new(name).expect("it is a name");
    let results = vec![DrillResult { name, outcome, trials: 3, write_gap: Some(Span(40)), detail: "seen".into() }];
    Command::Drill(DrillCommand::Finish { id, outcome, results })
}

fn running_at_level_3() -> Cluster {
    let mut cluster = running();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    cluster
}

#[test]
fn no_results_are_kept_below_feature_level_3() {
    let mut cluster = running();
    assert!(matches!(cluster.apply_one(report(A, "a", DrillOutcome::Passed)), Err(Refusal::UpgradeRequired { .. })));
    cluster.apply_one(end(A, DrillOutcome::Passed)).expect("it runs");
    assert_eq!(cluster.state.drill_history(), &DrillHistory::default());
}

#[test]
fn a_run_is_recorded_once_and_a_report_after_its_expiry_is_no_pass() {
    let mut cluster = running_at_level_3();
    cluster.apply(vec![report(A, "a", DrillOutcome::Passed), report(A, "again", DrillOutcome::Passed), start(B)]);
    cluster.advance_and_work(TTL);
    cluster.apply(vec![report(B, "late", DrillOutcome::Passed)]);
    let history = cluster.state.drill_history();
    let runs: Vec<_> = history.runs.iter().map(|run| (run.id, run.outcome, run.results.len())).collect();
    assert_eq!(runs, [(A, DrillOutcome::Passed, 1), (B, DrillOutcome::Expired, 0)]);
    assert!(history.last_passes.keys().map(Name::as_str).eq(["a"]));
}

#[test]
fn the_history_is_bounded_and_failures_do_not_displace_a_last_pass() {
    let mut cluster = running_at_level_3();
    cluster.apply(vec![end(A, DrillOutcome::Aborted)]);
    for number in (100..200).rev() {
        let outcome = if number >= 160 { DrillOutcome::Passed } else { DrillOutcome::Failed };
        cluster.advance_time(Span(1));
        cluster.apply(vec![start(DrillId(number)), report(DrillId(number), &format!("d{number}"), outcome)]);
    }
    let history = cluster.state.drill_history();
    assert!(history.runs.iter().map(|run| run.id.0).eq((100..150).rev()));
    assert!(history.last_passes.keys().map(Name::to_string).eq((160..192).map(|number| format!("d{number}"))));
}

#[test]
fn results_survive_the_log_a_snapshot_and_a_restore() {
    let commands = vec![report(A, "a", DrillOutcome::Passed)];
    let mut cluster = running_at_level_3();
    cluster.apply(commands.clone());
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    assert_eq!(Entry::decode(&entry.encode()), Ok(entry));
    let loaded = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    let restored = loaded.into_restored_assuming(RestorePlan { seed: [1, 2], fence_above: 0 }, TTL);
    assert_eq!((restored.drill_history(), restored.drill_history().runs.len()), (cluster.state.drill_history(), 1));
}
