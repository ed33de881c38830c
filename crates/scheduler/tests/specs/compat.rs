//! The commands of earlier releases keep their meaning, and current commands are stored in the oldest form that
//! expresses them.

#![expect(deprecated, reason = "the released commands are the subject")]

use antfarm_model::{
    CostClass, DrillId, EffectClass, Elapsed, Epoch, FeatureLevel, GraphNo, LogIndex, Span, ToolLimits, WallTime,
};
use antfarm_scheduler::{
    ArchiveCommand, AttemptOutcome, BackupCommand, Command, DrillCommand, DrillOutcome, Entry, FailureKind, GraphState,
    LeaseCommand, LimitedTool, PassedDeadlines, RestoreCommand, ScheduleCommand, Tool,
};

use crate::cluster::{Cluster, manifest, name};

fn entry(command: &Command) -> Entry {
    Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands: vec![command.clone()] }
}

fn assert_stored_alike(released: &Command, current: &Command) {
    let bytes = entry(released).encode();
    assert_eq!(entry(current).encode(), bytes);
    assert_eq!(current.feature_level(), released.feature_level());
    assert_eq!(Entry::decode(&bytes), Ok(entry(released)));
}

#[test]
fn a_tool_definition_is_stored_in_the_oldest_format_that_can_express_it() {
    let manifest = || manifest("t", CostClass::Io, EffectClass::Guarded);
    let (grace, limits) = (Span(5), ToolLimits { max_concurrent: Some(2), rate: None });
    let limited = |grace| Command::PutLimitedTool(Box::new(LimitedTool { manifest: manifest(), grace, limits }));
    let cases = [
        (Command::PutTool(manifest()), None, ToolLimits::default()),
        (
            Command::Lease(LeaseCommand::PutToolWithGrace { manifest: manifest(), grace }),
            Some(grace),
            ToolLimits::default(),
        ),
        (limited(None), None, limits),
        (limited(Some(grace)), Some(grace), limits),
    ];
    for (released, disconnect_grace, limits) in cases {
        assert_stored_alike(&released, &Command::define_tool(Tool { disconnect_grace, limits, ..manifest().into() }));
        let mut cluster = Cluster::new();
        cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, released]);
        assert_eq!((cluster.state.tool_grace("t"), cluster.state.tool_limits("t")), (disconnect_grace, limits));
    }
}

#[test]
fn a_trigger_without_parameters_is_stored_in_its_released_form() {
    let current = ScheduleCommand::TriggerRun { id: name("s"), request: 7, params: [].into(), repeats: None };
    let released = ScheduleCommand::Trigger { id: name("s"), request: 7 };
    assert_stored_alike(&Command::Schedule(released), &Command::Schedule(current));
}

#[test]
fn a_permanent_failure_is_stored_as_a_failure_with_a_message_prefix() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }]);
    let forager = cluster.forager("f", 1, &["noop"]);
    cluster.submit("{id: g, nodes: {a: {tool: noop, retries: 2}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(forager)[0];
    let end = |outcome| Command::End { forager, attempts: attempt.into(), outcome };
    let (kind, message) = (FailureKind::Exit, "é".repeat(Command::MAX_MESSAGE_BYTES / 2));
    let marked = format!("permanent failure: {message}");
    let current = end(AttemptOutcome::FailedPermanently { kind, message: message.into() });
    assert_stored_alike(&end(AttemptOutcome::Failed { kind, message: marked.as_str().into() }), &current);

    cluster.apply_one(current).expect("the attempt is open");
    let truncated: String = marked.chars().take(Command::MAX_MESSAGE_BYTES / 4).collect();
    assert_eq!(cluster.instance(attempt.instance).closed[0].message.as_deref(), Some(truncated.as_str()));
    assert!(cluster.instance(attempt.instance).state.is_final());
}

#[test]
fn a_command_without_a_choice_or_results_is_stored_as_the_released_one() {
    let (graph, id, outcome) = (GraphNo(1), DrillId(2), DrillOutcome::Aborted);
    let finish = DrillCommand::Finish { id, outcome, results: Vec::new() };
    for (released, current) in [
        (Command::CancelGraph { graph }, Command::Cancel { graph, cleanup: None }),
        (Command::ResumeGraph { graph }, Command::Resume { graph, deadlines: None }),
        (Command::Drill(DrillCommand::End { id, outcome }), Command::Drill(finish)),
    ] {
        assert_stored_alike(&released, &current);
        assert_eq!(*released.upgraded(), current);
    }
}

#[test]
fn the_released_commands_still_resume_and_cancel_a_graph() {
    let (mut cluster, graph) = (Cluster::new(), GraphNo(1));
    cluster.submit("{id: g, nodes: {a: {tool: noop}}}").expect("accepted");
    let mut state_after = |command| {
        cluster.apply_one(command).expect("the graph has not ended");
        cluster.state.graph(graph).expect("it exists").state()
    };
    assert_eq!(state_after(Command::PauseGraph { graph }), GraphState::Paused);
    assert_eq!(state_after(Command::ResumeGraph { graph }), GraphState::Running);
    assert_eq!(state_after(Command::CancelGraph { graph }), GraphState::Cancelled);
}

/// Version 3 stores these commands inside its groups `Restore` (2), `Files` (4) and `Flow` (8).
#[test]
fn commands_that_left_their_group_keep_their_bytes() {
    let graph = GraphNo(40);
    let cases: [(Command, &[u8]); 7] = [
        (Command::Resume { graph, deadlines: Some(PassedDeadlines::Waive) }, &[2, 0, 40, 1]),
        (Command::Restore(RestoreCommand::PreviousLease { ttl: Span(40) }), &[2, 1, 40]),
        (Command::Backup(BackupCommand::Begin { taken_at: WallTime(40) }), &[4, 6, 40]),
        (Command::Backup(BackupCommand::Keep { index: LogIndex(40) }), &[4, 7, 40]),
        (Command::Backup(BackupCommand::Forget { before: LogIndex(40) }), &[4, 8, 40]),
        (ArchiveCommand::Expire(Elapsed(40)).into(), &[4, 9, 1, 40]),
        (Command::Cancel { graph, cleanup: Some(false) }, &[8, 3, 40, 0]),
    ];
    for (command, stored) in cases {
        let bytes = [&[1, 3, 0, 1, 2, 3, 1], stored].concat();
        assert_eq!(entry(&command).encode(), bytes, "{command:?}");
        assert_eq!(Entry::decode(&bytes), Ok(entry(&command)));
    }
}
