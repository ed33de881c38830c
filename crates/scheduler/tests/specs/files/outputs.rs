//! An instance has exactly the files of the attempt whose result it has. All others are garbage once they close.

use antfarm_model::{Fence, GraphNo, LogIndex, Namespace, NodeNo, ObjectKey, ProtocolLevel, Span};
use antfarm_scheduler::{AttemptOutcome, Attempts, Command, Ending, FailureKind, InstanceState, Instances, Verdict};

use super::{MARKER, add_forager, committed, key, pipeline, stored};
use crate::pipeline::{FORAGER, GRAPH};

#[test]
fn outputs_are_needed_from_the_assignment_until_a_retry_drops_them() {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}, b: {tool: work, outputs: y, inputs: a}}");
    let a = pipeline.attempt("a");
    assert!(pipeline.cluster.state.may_need(&key(a)));
    let first = pipeline.store("a", "1");
    let of_b = key(pipeline.attempt("b"));
    pipeline.fail("b");
    assert_eq!([first, of_b].map(|key| pipeline.cluster.state.may_need(&key)), [true, false]);

    let of_b = pipeline.retry(None).store("b", "2");
    assert_eq!(committed(&pipeline.cluster, a.instance), Some(first), "a retry keeps what succeeded");
    pipeline.retry(Some("a"));
    assert_eq!(committed(&pipeline.cluster, a.instance), None);
    assert_eq!([first, of_b].map(|key| pipeline.cluster.state.may_need(&key)), [false, false]);
    let second = pipeline.store("a", "1");
    assert!(committed(&pipeline.cluster, a.instance) == Some(second) && second != first);
}

#[test]
fn of_two_overlapping_attempts_the_first_result_keeps_its_files() {
    let mut cluster = pipeline("nodes: {a: {tool: note, outputs: x}}").cluster;
    let fast = add_forager(&mut cluster, "fast", ProtocolLevel::V3, Some(MARKER));
    cluster.advance_time(Span(5_000));
    cluster.heartbeat(fast);
    cluster.work();
    let (loser, winner) = (cluster.open(FORAGER)[0], cluster.open(fast)[0]);
    cluster.end(fast, winner, stored(key(winner), "1")).expect("it is open");
    assert!(cluster.state.may_need(&key(loser)), "it may still be uploading");
    cluster.end(FORAGER, loser, stored(key(loser), "2")).expect("it is open");
    assert_eq!(committed(&cluster, winner.instance), Some(key(winner)));
    assert_eq!([winner, loser].map(|attempt| cluster.state.may_need(&key(attempt))), [true, false]);
}

#[test]
fn the_files_of_a_lost_or_cancelled_attempt_are_never_committed() {
    let mut lost = pipeline("nodes: {a: {tool: work, outputs: x}}");
    let mut cancelled = pipeline("nodes: {a: {tool: work, outputs: x}}");
    let attempt = lost.attempt("a");
    lost.cluster.lose(FORAGER);
    cancelled.cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
    for (mut cluster, is_open) in [(lost.cluster, false), (cancelled.cluster, true)] {
        assert_eq!(cluster.state.may_need(&key(attempt)), is_open);
        assert_eq!(cluster.end(FORAGER, attempt, stored(key(attempt), "1")).is_ok(), is_open);
        assert!(committed(&cluster, attempt.instance).is_none() && !cluster.state.may_need(&key(attempt)));
    }
}

#[test]
fn the_files_of_an_undecided_attempt_are_kept_for_its_late_result() {
    let undecided = || {
        let mut pipeline = pipeline("nodes: {a: {tool: pay, outputs: x}}");
        let attempt = pipeline.attempt("a");
        pipeline.cluster.lose(FORAGER);
        assert!(pipeline.cluster.state.may_need(&key(attempt)));
        (pipeline.cluster, attempt)
    };
    let (mut cluster, attempt) = undecided();
    cluster.end(FORAGER, attempt, stored(key(attempt), "1")).expect("nobody has decided");
    assert_eq!(committed(&cluster, attempt.instance), Some(key(attempt)));

    for verdict in [Verdict::Retry { assume_ended: true }, Verdict::Succeed { result: "1".into() }, Verdict::Fail] {
        let (mut cluster, attempt) = undecided();
        cluster.decide(attempt, verdict).expect("it needs a decision");
        assert!(!cluster.state.may_need(&key(attempt)));
        assert!(cluster.end(FORAGER, attempt, stored(key(attempt), "1")).is_err());
        assert_eq!(committed(&cluster, attempt.instance), None);
    }
}

#[test]
fn a_success_without_exactly_the_attempts_own_outputs_is_a_permanent_failure() {
    let graph = || pipeline("nodes: {a: {tool: work, outputs: x, retries: 5, array: {count: 2}}, b: {tool: work}}");
    let (a, b) = (graph().attempt("a[0]"), graph().attempt("b"));
    let own = key(a);
    let wrong_keys = [
        ObjectKey { namespace: Namespace([5, 7]), ..own },
        ObjectKey { graph: GraphNo(2), ..own },
        ObjectKey { node: NodeNo(1), ..own },
        ObjectKey { index: 1, ..own },
        ObjectKey { fence: Fence(own.fence.0 - 1), ..own },
    ];
    let both = Attempts { instances: Instances { len: 2, ..Instances::one(a.instance) }, fence: a.fence };
    let others = [
        (a.into(), AttemptOutcome::Succeeded { result: "1".into() }),
        (both, stored(own, "1")),
        (b.into(), stored(key(b), "1")),
    ];
    for (attempts, outcome) in wrong_keys.map(|key| (a.into(), stored(key, "1"))).into_iter().chain(others) {
        let mut cluster = graph().cluster;
        cluster.apply_one(Command::End { forager: FORAGER, attempts, outcome: outcome.clone() }).expect("it is open");
        let instance = cluster.instance(attempts.instances.iter().next().expect("there is one"));
        assert_eq!((instance.state, instance.outputs()), (InstanceState::Failed, None), "{outcome:?}");
        assert_eq!(instance.closed[0].ending, Ending::Failed(FailureKind::BadResult));
    }
}

#[test]
fn a_masked_result_with_outputs_is_recorded_as_masked() {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}}");
    let attempt = pipeline.attempt("a");
    let outputs = Box::new(*stored(key(attempt), "1").outputs().expect("it has outputs"));
    let outcome = AttemptOutcome::SucceededWithOutputs { result: "1".into(), masked: true, outputs };
    pipeline.cluster.end(FORAGER, attempt, outcome).expect("it is open");
    pipeline.settle();
    let instance = pipeline.cluster.instance(attempt.instance);
    assert!(instance.has_masked_result() && instance.outputs().is_some());
    assert_eq!((instance.closed[0].ending, pipeline.graph().masked_results()), (Ending::SucceededMasked, 1));
}

#[test]
fn a_retry_that_forgets_a_for_each_list_frees_the_files_of_its_items() {
    let mut pipeline = pipeline("nodes: {list: {tool: work}, each: {tool: work, for_each: {$ref: list}, outputs: x}}");
    pipeline.succeed("list", "[1,2]");
    let keys = ["each[0]", "each[1]"].map(|name| pipeline.store(name, "1"));
    assert!(keys.iter().all(|key| pipeline.cluster.state.may_need(key)));
    pipeline.retry(Some("list"));
    assert!(!keys.iter().any(|key| pipeline.cluster.state.may_need(key)));
    pipeline.succeed("list", "[2,1]");
    assert!(!keys.iter().any(|key| pipeline.cluster.state.may_need(key)));
}

#[test]
fn a_lagging_replica_keeps_what_it_does_not_know_yet() {
    let pipeline = pipeline("nodes: {a: {tool: work, outputs: x}}");
    let state = &pipeline.cluster.state;
    let [now, next] = [0, 1].map(|ahead| state.fence(LogIndex(state.applied().index.0 + ahead)));
    let of = |graph, fence| ObjectKey { graph: GraphNo(graph), fence, index: 7, ..key(pipeline.attempt("a")) };
    assert!(state.may_need(&of(1, next)) && state.may_need(&of(2, next)) && !state.is_graph_gone(GraphNo(2)));
    assert!(!state.may_need(&of(1, now)) && !state.may_need(&of(2, now)));
    assert!(state.may_need(&ObjectKey { namespace: Namespace([1, 1]), ..of(1, now) }), "another cluster owns it");
}

#[test]
fn removing_a_graph_frees_its_files() {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}}");
    let key = pipeline.store("a", "1");
    assert!(!pipeline.cluster.state.is_graph_gone(GRAPH));
    pipeline.cluster.apply_one(Command::RemoveGraph { graph: GRAPH, dedupe_window: Span(1) }).expect("it has ended");
    assert!(pipeline.cluster.state.is_graph_gone(GRAPH) && !pipeline.cluster.state.may_need(&key));
}
