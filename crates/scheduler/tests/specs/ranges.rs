//! An `Attempts` range holds one attempt per instance, and each attempt can be started, ended, cancelled or returned
//! separately.

use antfarm_model::{CostClass, EffectClass, Fence, ForagerNo, GraphNo, NodeNo, Span};
use antfarm_scheduler::{
    AttemptOutcome, Attempts, Command, FailureKind, InstanceState, Instances, Refusal, RejectReason, Reply,
};

use crate::cluster::Cluster;

/// A cluster with ten instances, all assigned by one log entry.
fn cluster() -> (Cluster, ForagerNo, Fence) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let forager = cluster.forager("f", 10, &["work"]);
    cluster.submit("{id: g, on_failure: continue, defaults: {retries: 0}, nodes: {n: {tool: work, array: {count: 10}}, m: {tool: work, after: [n]}}}")
        .expect("accepted");
    assert_eq!(cluster.work(), ["g/n[0..10] to f"]);
    let fence = cluster.open(forager)[0].fence;
    (cluster, forager, fence)
}

fn range(cluster: &Cluster, fence: Fence, start: u32, len: u32) -> Attempts {
    let id = cluster.id("g", "n");
    Attempts { instances: Instances { graph: id.graph, node: id.node, start, len }, fence }
}

fn states(cluster: &Cluster) -> String {
    let graph = cluster.state.graph_named("g").expect("submitted");
    let letter = |index| match graph.instance(cluster.id("g", "n").node, index).map(|one| one.state) {
        Some(InstanceState::Ready) => 'r',
        Some(InstanceState::Assigned) => 'a',
        Some(InstanceState::Running) => 'R',
        Some(InstanceState::Succeeded) => 's',
        Some(InstanceState::Failed) => 'f',
        Some(InstanceState::Cancelled) => 'c',
        _ => '?',
    };
    (0..10).map(letter).collect()
}

#[test]
fn some_attempts_of_a_range_can_start_and_end_while_the_others_stay_assigned() {
    let (mut cluster, forager, fence) = cluster();
    let attempts = range(&cluster, fence, 2, 5);
    assert_eq!(cluster.apply_one(Command::Started { forager, attempts }), Ok(Reply::Done));
    assert_eq!(states(&cluster), "aaRRRRRaaa");
    let (attempts, outcome) = (range(&cluster, fence, 0, 4), AttemptOutcome::Succeeded { result: "1".into() });
    assert_eq!(cluster.apply_one(Command::End { forager, attempts, outcome }), Ok(Reply::Done));
    assert_eq!(states(&cluster), "ssssRRRaaa");
    let attempts = range(&cluster, fence, 4, 2);
    let outcome = AttemptOutcome::Failed { kind: FailureKind::Exit, message: "no".into() };
    assert_eq!(cluster.apply_one(Command::End { forager, attempts, outcome }), Ok(Reply::Done));
    assert_eq!(states(&cluster), "ssssffRaaa");
}

#[test]
fn a_report_on_a_range_skips_its_closed_attempts() {
    let (mut cluster, forager, fence) = cluster();
    let outcome = AttemptOutcome::Succeeded { result: "1".into() };
    let end = |attempts| Command::End { forager, attempts, outcome: outcome.clone() };
    let (first, all) = (range(&cluster, fence, 3, 2), range(&cluster, fence, 0, 10));
    cluster.apply_one(end(first)).expect("open");
    assert_eq!(cluster.apply_one(end(all)), Ok(Reply::Done));
    assert_eq!(states(&cluster), "ssssssssss");
    assert_eq!(cluster.apply_one(end(all)), Err(Refusal::UnknownAttempt), "nothing of it is open");
    assert_eq!(cluster.work(), ["g/m to f"]);
}

#[test]
fn a_range_beyond_the_last_instance_is_refused_entirely() {
    let (mut cluster, forager, fence) = cluster();
    let attempts = range(&cluster, fence, 8, 3);
    for command in [
        Command::Started { forager, attempts },
        Command::Return { forager, attempts },
        Command::Reject { forager, attempts, reason: RejectReason::NoSlot },
        Command::End { forager, attempts, outcome: AttemptOutcome::Interrupted },
    ] {
        assert_eq!(cluster.apply_one(command), Err(Refusal::UnknownInstance));
    }
    assert_eq!(states(&cluster), "aaaaaaaaaa");
}

#[test]
fn a_returned_part_of_a_range_is_assigned_again() {
    let (mut cluster, forager, fence) = cluster();
    let attempts = range(&cluster, fence, 6, 4);
    assert_eq!(cluster.apply_one(Command::Return { forager, attempts }), Ok(Reply::Done));
    assert_eq!(states(&cluster), "aaaaaarrrr");
    assert_eq!(cluster.work(), ["g/n[6..10] to f"]);
    assert!(cluster.open(forager)[6].fence > fence);
}

#[test]
fn rejecting_part_of_a_range_counts_as_one_rejection() {
    let (mut cluster, forager, fence) = cluster();
    let attempts = range(&cluster, fence, 0, 4);
    cluster.apply_one(Command::Reject { forager, attempts, reason: RejectReason::NoSlot }).expect("open");
    assert_eq!(states(&cluster), "rrrraaaaaa");
    assert_eq!(cluster.work(), Vec::<String>::new());
    assert_eq!(cluster.advance_and_work(Span(100)), ["g/n[0..4] to f"]);
}

#[test]
fn when_one_array_instance_fails_the_others_continue_and_the_arrays_dependents_are_skipped() {
    let (mut cluster, forager, fence) = cluster();
    let attempts = range(&cluster, fence, 0, 1);
    let outcome = AttemptOutcome::Failed { kind: FailureKind::Exit, message: "no".into() };
    cluster.apply_one(Command::End { forager, attempts, outcome }).expect("open");
    assert_eq!(states(&cluster), "faaaaaaaaa");
    let m = cluster.id("g", "m");
    assert_eq!(cluster.instance(m).state, InstanceState::Skipped);
    let (attempts, outcome) = (range(&cluster, fence, 1, 9), AttemptOutcome::Succeeded { result: "1".into() });
    cluster.apply_one(Command::End { forager, attempts, outcome }).expect("open");
    assert_eq!(cluster.state.graph_named("g").map(|graph| graph.state().as_str()), Some("failed"));
}

#[test]
fn reporting_results_as_a_range_or_one_by_one_gives_the_same_states_even_if_the_graph_fails() {
    let results = |one_by_one: bool| {
        let mut cluster = Cluster::new();
        cluster.tool("work", CostClass::Cpu, EffectClass::Pure);
        let forager = cluster.forager("f", 10, &["work"]);
        cluster
            .submit("{id: g, nodes: {n: {tool: work, array: {count: 3}}, m: {tool: work, args: {$ref: 'n[0]#/x'}}}}")
            .expect("accepted");
        cluster.work();
        let attempts = range(&cluster, cluster.open(forager)[0].fence, 0, 3);
        let each: Vec<Attempts> = if one_by_one { attempts.iter().map(Into::into).collect() } else { vec![attempts] };
        for attempts in each {
            let outcome = AttemptOutcome::Succeeded { result: "null".into() };
            cluster.apply_one(Command::End { forager, attempts, outcome }).expect("open");
        }
        states(&cluster)
    };
    assert_eq!(results(true), "scc???????", "the first result has no /x");
    assert_eq!(results(false), results(true));
}

#[test]
fn equal_reports_on_adjacent_attempts_merge_into_one_command() {
    let end = |start, len, fence, result: &str| Command::End {
        forager: ForagerNo(0),
        attempts: Attempts {
            instances: Instances { graph: GraphNo(1), node: NodeNo(0), start, len },
            fence: Fence(fence),
        },
        outcome: AttemptOutcome::Succeeded { result: result.into() },
    };
    let mut run = end(0, 2, 9, "1");
    assert!(run.join(&end(2, 3, 9, "1")));
    assert_eq!(run, end(0, 5, 9, "1"));
    for other in [end(6, 1, 9, "1"), end(5, 1, 8, "1"), end(5, 1, 9, "2")] {
        assert!(!run.join(&other), "{other:?}");
    }
    let reject = |start| Command::Reject {
        forager: ForagerNo(0),
        attempts: Attempts {
            instances: Instances { graph: GraphNo(1), node: NodeNo(0), start, len: 1 },
            fence: Fence(9),
        },
        reason: RejectReason::NoSlot,
    };
    assert!(!reject(0).join(&reject(1)), "each counts");
}
