//! One drill runs at a time, an abandoned drill expires, and cleanup removes only the drill's own graphs, foragers and
//! tools.

use antfarm_model::{CostClass, DrillId, EffectClass, Elapsed, Epoch, FeatureLevel, Span, WallTime};
use antfarm_scheduler::{Command, DrillCommand, DrillOutcome, Entry, LoadError, Refusal, Reply, State};
use expect_test::expect;

use crate::farm::Farm;

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const TTL: Span = Span(15_000);
const A: DrillId = DrillId(1);
const B: DrillId = DrillId(2);

fn start(id: DrillId) -> Command {
    Command::Drill(DrillCommand::Start { id, plan: "transfer".into(), ttl: TTL })
}

fn renew(id: DrillId) -> Command {
    Command::Drill(DrillCommand::Renew { id, ttl: TTL })
}

fn end(id: DrillId, outcome: DrillOutcome) -> Command {
    Command::Drill(DrillCommand::End { id, outcome })
}

fn running() -> Farm {
    let mut farm = Farm::new();
    farm.apply(vec![RAISE, start(A)]);
    farm
}

fn outcome(farm: &Farm) -> Option<DrillOutcome> {
    farm.state.drill().expect("a drill has started").outcome
}

#[test]
fn drills_require_feature_level_2() {
    assert!(matches!(Farm::new().one(start(A)), Err(Refusal::UpgradeRequired { .. })));
}

#[test]
fn only_one_drill_runs_at_a_time_and_a_resent_start_does_not_restart_an_ended_drill() {
    let mut farm = running();
    farm.state = State::load(farm.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    assert_eq!(farm.one(start(A)), Ok(Reply::Done));
    assert_eq!(farm.one(start(B)), Err(Refusal::DrillInProgress(A)));
    assert_eq!(farm.one(end(B, DrillOutcome::Aborted)), Err(Refusal::DrillNotRunning(B)));
    farm.apply(vec![end(A, DrillOutcome::Passed), end(A, DrillOutcome::Failed)]);
    assert_eq!(outcome(&farm), Some(DrillOutcome::Passed));
    assert_eq!(farm.apply(vec![start(A), renew(A)]), vec![Err(Refusal::DrillNotRunning(A)); 2]);
    assert_eq!(farm.one(start(B)), Ok(Reply::Done));
}

#[test]
fn a_drill_expires_unless_it_is_renewed_first() {
    let mut farm = running();
    farm.pass(TTL);
    farm.apply(vec![renew(A), end(A, DrillOutcome::Expired)]);
    farm.pass_and_work(Span(TTL.0 - 1));
    assert_eq!(outcome(&farm), None);
    farm.elect();
    farm.pass_and_work(Span(1));
    assert_eq!(outcome(&farm), Some(DrillOutcome::Expired));
}

#[test]
fn cleanup_after_a_drill_removes_only_what_the_drill_created() {
    let mut farm = running();
    let (tool, lookalike) = (format!("{A}.canary"), format!("{A}-mine"));
    farm.tool(&tool, CostClass::Io, EffectClass::Guarded);
    let canary = farm.forager(&format!("{A}.forager"), 1, &[&tool]);
    let user = farm.forager("user", 1, &["noop"]);
    for (id, tool) in [(format!("{A}.runs"), &*tool), (format!("{A}.waits"), &tool), (lookalike.clone(), "noop")] {
        farm.submit(&format!("{{id: {id}, nodes: {{a: {{tool: {tool}}}}}}}")).expect("it is valid");
    }
    farm.work();
    assert_eq!((farm.open(canary).len(), farm.open(user).len()), (1, 1));
    farm.one(end(A, DrillOutcome::Aborted)).expect("it runs");
    farm.work();
    assert_eq!(farm.one(start(B)), Err(Refusal::DrillInProgress(A)), "the canary's lease has not ended");
    for _ in 0..20 {
        farm.pass(Span(1_000));
        farm.hear(user);
        farm.work();
    }
    assert!(!farm.state.has_canaries(A));
    assert_eq!((farm.state.graph_count(), farm.state.foragers().count(), farm.open(user).len()), (1, 1, 1));
    assert!(farm.state.graph_named(&lookalike).is_some() && farm.state.manifest(&tool).is_none());
    assert_eq!(farm.one(start(B)), Ok(Reply::Done));
}

#[test]
fn drill_commands_and_the_snapshot_record_match_the_golden_bytes() {
    let commands = vec![RAISE, start(A), renew(A), end(A, DrillOutcome::Aborted)];
    let mut farm = Farm::new();
    farm.apply(commands.clone());
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    assert_eq!(Entry::decode(&entry.encode()).as_ref(), Ok(&entry));
    let snapshot = farm.state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1] == 2));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        010200010203040102080001087472616e73666572fb983a080101fb983a08020102
        0202000002
        0202000601087472616e73666572fb983a0102"#]]
    .assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
}
