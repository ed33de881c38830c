//! An attempt is identified by `(graph, node, index, fence)`, and only reports about open attempts are accepted.

use antfarm_model::{CostClass, EffectClass, Epoch, Fence, ForagerNo, GraphNo, LogIndex, NodeNo, Span};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Command, Ending, Entry, FailureKind, Instance, InstanceId, Instances, Position, Refusal,
    RejectReason, State,
};

use crate::cluster::Cluster;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 2, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work}, b: {tool: work, after: [a]}}}").expect("accepted");
    cluster
}

#[test]
fn a_result_for_a_closed_attempt_or_with_a_wrong_fence_is_refused() {
    let mut cluster = cluster();
    cluster.work();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let attempt = cluster.open(forager)[0];
    cluster.succeed(forager, attempt, "1").expect("open");
    assert_eq!(cluster.succeed(forager, attempt, "2"), Err(Refusal::UnknownAttempt));
    let wrong = AttemptId { fence: Fence(attempt.fence.0 + 1), ..attempt };
    assert_eq!(cluster.succeed(forager, wrong, "3"), Err(Refusal::UnknownAttempt));
}

#[test]
fn the_fence_is_the_log_index_of_the_assignment() {
    let mut cluster = cluster();
    cluster.work();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    assert_eq!(cluster.open(forager)[0].fence, Fence(cluster.state.applied().index.0));
}

#[test]
fn all_commands_of_an_entry_from_a_stale_epoch_are_refused() {
    let mut cluster = cluster();
    let position = Position { index: LogIndex(cluster.state.applied().index.0 + 1), term: 2 };
    let entry = Entry {
        epoch: Epoch(1),
        wall: cluster.now.wall,
        elapsed: cluster.now.elapsed,
        commands: vec![Command::Cancel { graph: GraphNo(1), cleanup: None }],
    };
    let outcome = cluster.state.apply(position, &entry);
    assert_eq!(outcome.answers, [Err(Refusal::StaleEpoch { decided: Epoch(1), written: Epoch(2) })]);
    assert_eq!(cluster.state.graph_named("g").map(|graph| graph.state().as_str()), Some("running"));
}

#[test]
fn assigning_an_unready_or_unknown_instance_is_refused() {
    let mut cluster = cluster();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let incarnation = cluster.incarnation(forager);
    let assign = |node, start, len| Command::Assign {
        forager,
        incarnation,
        instances: Instances { graph: GraphNo(1), node: NodeNo(node), start, len },
    };
    assert_eq!(cluster.apply_one(assign(1, 0, 1)), Err(Refusal::NotReady));
    assert_eq!(cluster.apply_one(assign(0, 0, 2)), Err(Refusal::UnknownInstance));
    assert_eq!(cluster.apply_one(assign(0, 0, 0)), Err(Refusal::UnknownInstance));
    assert_eq!(cluster.apply_one(assign(0, u32::MAX, 1)), Err(Refusal::UnknownInstance));
    assert_eq!(cluster.apply_one(assign(9, 0, 1)), Err(Refusal::UnknownInstance));
    let twice = cluster.apply(vec![assign(0, 0, 1), assign(0, 0, 1)]);
    assert_eq!((twice[0].is_ok(), &twice[1]), (true, &Err(Refusal::NotReady)));
}

#[test]
fn a_later_cluster_generation_has_higher_epochs_and_fences() {
    let state = State::new(3);
    assert_eq!(state.epoch(5), Epoch((3 << 48) | 5));
    assert!(state.fence(LogIndex(1)) > State::new(2).fence(LogIndex(u64::from(u32::MAX))));
}

#[test]
fn one_entry_opens_at_most_one_attempt_of_an_instance() {
    let mut cluster = cluster();
    let one = cluster.state.forager_named("f").expect("registered").no;
    let two = cluster.forager("two", 1, &["work"]);
    let (first, second) = (cluster.incarnation(one), cluster.incarnation(two));
    let instances = Instances { graph: GraphNo(1), node: NodeNo(0), start: 0, len: 1 };
    let answers = cluster.apply(vec![
        Command::Assign { forager: one, incarnation: first, instances },
        Command::Lose { forager: one, incarnation: first },
        Command::Assign { forager: two, incarnation: second, instances },
    ]);
    assert_eq!(answers[2], Err(Refusal::NotReady));
}

#[test]
fn a_closed_attempt_records_its_forager_epoch_times_and_ending() {
    let mut cluster = cluster();
    cluster.elect();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.heartbeat(forager);
    cluster.work();
    let attempt = cluster.open(forager)[0];
    let assigned_at = cluster.now.wall;
    cluster.advance_time(Span(10));
    let started_at = cluster.now.wall;
    cluster.start(forager, attempt);
    cluster.advance_time(Span(20));
    cluster.fail(forager, attempt).expect("open");
    let closed = &cluster.instance(attempt.instance).closed[0];
    assert_eq!((closed.fence, closed.forager, closed.epoch), (attempt.fence, forager, Epoch(2)));
    assert_eq!((closed.times.assigned_at, closed.times.started_at), (assigned_at, Some(started_at)));
    assert_eq!((closed.closed_at, closed.ending), (cluster.now.wall, Ending::Failed(FailureKind::Exit)));
    assert_eq!(closed.message.as_deref(), Some("exit code 1"));
}

#[test]
fn attempt_history_keeps_the_newest_attempts_and_counts_older_ones_by_outcome() {
    let mut cluster = cluster();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for number in 0..Instance::MAX_CLOSED + 5 {
        cluster.work();
        let attempt = cluster.open(forager)[0];
        if number == 1 {
            cluster.reject(forager, attempt, RejectReason::NoSlot);
            cluster.advance_time(Span(100));
        } else {
            cluster.apply_one(Command::Return { forager, attempts: attempt.into() }).expect("open");
        }
    }
    let instance = cluster.instance(cluster.id("g", "a"));
    assert_eq!((instance.attempts as usize, instance.closed.len()), (Instance::MAX_CLOSED + 5, Instance::MAX_CLOSED));
    let older: Vec<_> = instance.older.as_deref().map_or_default(|older| older.endings().collect());
    assert_eq!(older, [(Ending::Rejected(RejectReason::NoSlot), 1), (Ending::Returned, 4)]);
}

#[test]
fn reports_about_unknown_attempts_are_refused_and_change_nothing() {
    let mut cluster = cluster();
    cluster.work();
    let (one, two) = (cluster.open(ForagerNo(0))[0], cluster.forager("two", 1, &["work"]));
    let records = |cluster: &Cluster| cluster.state.snapshot().records().skip(1).collect::<Vec<_>>();
    let before = records(&cluster);
    let other = |graph: u64, node: u32, index: u32, fence: u64| AttemptId {
        instance: InstanceId { graph: GraphNo(graph), node: NodeNo(node), index },
        fence: Fence(fence),
    };
    let max = other(u64::MAX, u32::MAX, u32::MAX, u64::MAX);
    let unknown = [max, other(1, 9, 0, 1), other(1, 0, 7, 1), other(1, 1, 0, one.fence.0), other(1, 0, 0, 1)];
    for attempt in unknown {
        for forager in [ForagerNo(0), two, ForagerNo(u32::MAX)] {
            let attempts = attempt.into();
            for command in [
                Command::Started { forager, attempts },
                Command::Return { forager, attempts },
                Command::Reject { forager, attempts, reason: RejectReason::NoSlot },
                Command::End { forager, attempts, outcome: AttemptOutcome::Interrupted },
            ] {
                cluster.apply_one(command.clone()).expect_err(&format!("{command:?}"));
            }
        }
    }
    cluster
        .apply_one(Command::Started { forager: two, attempts: one.into() })
        .expect_err("it is open at another forager");
    assert_eq!(records(&cluster), before);
}
