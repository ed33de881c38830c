//! Once a program has succeeded, its upload has no timeout, but can still be cancelled.

use antfarm_model::{ForagerNo, Span};
use antfarm_scheduler::{AttemptId, CancelReason, Command, FilesCommand, InstanceState, Refusal, Reply};
use expect_test::expect;

use super::{TOOLS, committed, key, pipeline, reload, stored};
use crate::cluster::Cluster;
use crate::pipeline::{FORAGER, GRAPH};

const TIMEOUT: Span = Span(2_000);

fn assigned(tool: &str) -> (Cluster, AttemptId) {
    let pipeline = pipeline(&format!("nodes: {{a: {{tool: {tool}, outputs: x, timeout: 2s, deadline: +1h}}}}"));
    let attempt = pipeline.attempt("a");
    (pipeline.cluster, attempt)
}

fn upload(cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId) -> Result<Reply, Refusal> {
    cluster.apply_one(FilesCommand::Uploading { forager, attempt }.into())
}

fn cancel_reason(cluster: &Cluster, attempt: AttemptId) -> Option<CancelReason> {
    cluster.state.forager(FORAGER).and_then(|forager| forager.attempt(&attempt)).expect("it is open").cancel
}

#[test]
fn an_upload_starts_the_attempt_and_never_times_out_even_across_snapshots_and_restarts() {
    let (mut cluster, attempt) = assigned("work");
    assert_eq!(upload(&mut cluster, FORAGER, attempt), Ok(Reply::Done));
    assert_eq!(cluster.instance(attempt.instance).state, InstanceState::Running);
    cluster.advance_time(TIMEOUT);
    cluster.forager_again("f", 100, &TOOLS);
    cluster.start(FORAGER, attempt);
    reload(&mut cluster);
    cluster.advance_time(TIMEOUT);
    assert!(cluster.state.is_uploading_outputs(&attempt) && cancel_reason(&cluster, attempt).is_none());
    expect![[r"
        uploading: its program succeeded, and forager f is storing its outputs (fencing token 9)
          → it succeeds when its outputs are stored; the timeout has stopped
    "]]
    .assert_eq(&cluster.explain("g", "a"));
    cluster.end(FORAGER, attempt, stored(key(attempt), "1")).expect("it is open");
    assert!(committed(&cluster, attempt.instance).is_some() && !cluster.state.is_uploading_outputs(&attempt));
}

#[test]
fn an_upload_that_is_reported_late_withdraws_the_timeout_but_no_other_cancellation() {
    let cancel: fn(&mut Cluster) = |cluster| drop(cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }));
    let expire: fn(&mut Cluster) = |cluster| cluster.advance_time(Span::from_secs(3_600));
    let cases = [(cancel, Some(CancelReason::GraphStopped)), (expire, Some(CancelReason::Deadline)), (|_| {}, None)];
    for (tool, (meanwhile, expected)) in ["work", "pay"].into_iter().flat_map(|tool| cases.map(|case| (tool, case))) {
        let (mut cluster, attempt) = assigned(tool);
        cluster.start(FORAGER, attempt);
        cluster.advance_time(TIMEOUT);
        meanwhile(&mut cluster);
        assert_eq!(cancel_reason(&cluster, attempt), Some(CancelReason::Timeout));
        upload(&mut cluster, FORAGER, attempt).expect("it is open");
        reload(&mut cluster);
        cluster.advance_time(Span(1));
        assert_eq!(cancel_reason(&cluster, attempt), expected, "{tool}");
    }
}

#[test]
fn cancelling_a_graph_cancels_its_uploads() {
    let (mut cluster, attempt) = assigned("work");
    upload(&mut cluster, FORAGER, attempt).expect("it is open");
    cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
    upload(&mut cluster, FORAGER, attempt).expect("a repeated report changes nothing");
    assert_eq!(cancel_reason(&cluster, attempt), Some(CancelReason::GraphStopped));
}

#[test]
fn an_upload_is_refused_unless_the_forager_holds_an_attempt_with_outputs() {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}, b: {tool: work}}");
    let (a, b) = (pipeline.attempt("a"), pipeline.attempt("b"));
    let cluster = &mut pipeline.cluster;
    let other = cluster.forager("other", 1, &TOOLS);
    assert_eq!(upload(cluster, other, a), Err(Refusal::UnknownAttempt));
    assert_eq!(upload(cluster, FORAGER, b), Err(Refusal::UnknownAttempt));
    upload(cluster, FORAGER, a).expect("it is open");
    cluster.lose(FORAGER);
    assert_eq!(upload(cluster, FORAGER, a), Err(Refusal::UnknownAttempt));
    assert!(!cluster.state.is_uploading_outputs(&a));
}

#[test]
fn an_uploading_attempt_that_may_overlap_is_repeated_only_once_its_forager_is_lost() {
    for (is_uploading, expected) in [(false, InstanceState::Ready), (true, InstanceState::Running)] {
        let (mut cluster, attempt) = assigned("note");
        if is_uploading {
            upload(&mut cluster, FORAGER, attempt).expect("it is open");
        }
        let incarnation = cluster.incarnation(FORAGER);
        cluster.apply_one(Command::Suspect { forager: FORAGER, incarnation }).expect("it is registered");
        assert_eq!(cluster.instance(attempt.instance).state, expected);
        cluster.lose(FORAGER);
        assert_eq!(cluster.instance(attempt.instance).state, InstanceState::Ready);
    }
}

#[test]
fn explain_says_that_the_upload_of_a_silent_forager_is_repeated_only_after_the_lease() {
    let (mut cluster, attempt) = assigned("note");
    upload(&mut cluster, FORAGER, attempt).expect("it is open");
    cluster.elect();
    expect![[r"
        forager_silent: its program succeeded, but forager f stopped responding while storing its outputs
          → it continues if the forager returns; otherwise it is retried when the lease expires, in 11 s
    "]]
    .assert_eq(&cluster.explain("g", "a"));
}
