//! An operator's decision on an unknown outcome takes effect once, and is stored with its author and reason.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Command, Ending, FailureKind, InstanceState, Refusal, RejectReason, Reply, Verdict,
    VerdictKind,
};
use expect_test::expect;

use crate::cluster::{Cluster, cancelled, interrupted};
use crate::references::graphs;

const NEW: Result<Reply, Refusal> = Ok(Reply::Decided { new: true });
const AGAIN: Result<Reply, Refusal> = Ok(Reply::Decided { new: false });

fn retry(assume_ended: bool) -> Verdict {
    Verdict::Retry { assume_ended }
}

fn succeed(result: &str) -> Verdict {
    Verdict::Succeed { result: result.into() }
}

/// A way to end an attempt.
type EndAttempt = fn(&mut Cluster, ForagerNo, AttemptId);

/// A test cluster with a started attempt of the irrevocable tool `pay`. `node` holds further fields of its node.
fn cluster(node: &str) -> (Cluster, ForagerNo, AttemptId) {
    let mut cluster = Cluster::new();
    cluster.now.wall = antfarm_model::WallTime(1_893_455_999_000);
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    cluster.tool("note", CostClass::Io, EffectClass::Pure);
    let forager = cluster.forager("f", 1, &["pay", "note"]);
    cluster
        .submit(&format!("{{id: g, nodes: {{a: {{tool: pay{node}}}, b: {{tool: note, args: {{$ref: a}}}}}}}}"))
        .expect("accepted");
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.start(forager, attempt);
    (cluster, forager, attempt)
}

/// A test cluster whose `pay` attempt needs a decision because its forager was lost.
fn undecided() -> (Cluster, AttemptId) {
    let (mut cluster, forager, attempt) = cluster("");
    let lose = Command::Lose { forager, incarnation: cluster.incarnation(forager) };
    cluster.apply_one(lose).expect("it is the one that counts");
    cluster.register(Cluster::registration("f", 1, &["pay", "note"])).expect("the name is free");
    (cluster, attempt)
}

#[test]
fn a_started_irrevocable_attempt_that_ends_without_an_exit_status_needs_a_decision() {
    let timed_out = |cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId| {
        cluster.advance_time(Span::from_secs(5));
        cluster.heartbeat(forager);
        cluster.end(forager, attempt, cancelled()).expect("open");
    };
    let expired = |cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId| {
        cluster.advance_time(Span::from_secs(1));
        cluster.end(forager, attempt, cancelled()).expect("open");
    };
    let graph_cancelled = |cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId| {
        cluster.apply_one(Command::Cancel { graph: attempt.instance.graph, cleanup: None }).expect("it runs");
        cluster.end(forager, attempt, cancelled()).expect("open");
    };
    let lost = |cluster: &mut Cluster, forager: ForagerNo, _: AttemptId| {
        cluster.lose(forager);
    };
    let died = |cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId| {
        cluster.end(forager, attempt, interrupted()).expect("open");
    };
    let killed = |cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId| {
        let killed = AttemptOutcome::Failed { kind: FailureKind::Signal, message: "signal 9".into() };
        cluster.end(forager, attempt, killed).expect("open");
    };
    let handed_back = |cluster: &mut Cluster, forager: ForagerNo, attempt: AttemptId| {
        cluster.reject(forager, attempt, RejectReason::Draining);
    };
    let cases: [(&str, EndAttempt, Ending); 7] = [
        (", timeout: 5s", timed_out, Ending::TimedOut),
        (", deadline: 2030-01-01T00:00:00Z", expired, Ending::Cancelled),
        ("", graph_cancelled, Ending::Cancelled),
        ("", lost, Ending::Lost),
        ("", died, Ending::Interrupted),
        ("", killed, Ending::Failed(FailureKind::Signal)),
        ("", handed_back, Ending::Rejected(RejectReason::Draining)),
    ];
    for (node, happens, ending) in cases {
        let (mut cluster, forager, attempt) = cluster(node);
        happens(&mut cluster, forager, attempt);
        let instance = cluster.instance(attempt.instance);
        assert_eq!((instance.state, instance.closed[0].ending), (InstanceState::NeedsDecision, ending));
        cluster.heartbeat_all();
        assert_eq!(cluster.work(), Vec::<String>::new(), "{ending:?}: nothing is repeated by itself");
    }
}

#[test]
fn a_decision_records_its_author_and_reason_without_changing_how_the_attempt_ended() {
    let (mut cluster, attempt) = undecided();
    assert_eq!(cluster.decide_as(attempt, succeed("17"), "ada", "seen in the bank statement"), NEW);
    let closed = &cluster.instance(attempt.instance).closed[0];
    let decided = closed.decided.as_deref().expect("it was decided");
    assert_eq!(
        (decided.verdict, &*decided.by, &*decided.why),
        (VerdictKind::Succeed, "ada", "seen in the bank statement")
    );
    assert_eq!((decided.at, closed.ending), (cluster.state.wall(), Ending::Lost));
    assert_eq!(cluster.work(), ["g/b to f"]);
}

#[test]
fn a_decision_to_fail_fails_the_graph_and_names_the_operator() {
    let (mut cluster, attempt) = undecided();
    assert_eq!(cluster.decide(attempt, Verdict::Fail), NEW);
    expect![[r"
        graph g failed
          a[0] failed ada decided that it failed: looked at the ledger
          b[0] skipped
    "]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_repeated_decision_succeeds_without_starting_another_attempt() {
    let (mut cluster, attempt) = undecided();
    assert_eq!(cluster.decide(attempt, retry(true)), NEW);
    assert_eq!(cluster.decide(attempt, retry(true)), AGAIN);
    assert_eq!(cluster.work(), ["g/a to f"]);
    assert_eq!(cluster.decide(attempt, retry(true)), AGAIN, "one whose answer was lost is sent again");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let second = cluster.open(forager)[0];
    cluster.end(forager, second, interrupted()).expect("open");
    assert_eq!(cluster.decide(attempt, retry(true)), AGAIN, "it is about the first attempt, not about the second");
    assert_eq!(cluster.work(), Vec::<String>::new());
    assert_eq!(cluster.decide(second, retry(false)), NEW, "its end is proven");
    assert_eq!(cluster.work(), ["g/a to f"]);
}

#[test]
fn a_conflicting_second_decision_is_refused_with_the_first_decisions_author_and_verdict() {
    let (mut cluster, attempt) = undecided();
    assert_eq!(cluster.decide(attempt, succeed("1")), NEW);
    for (verdict, by) in [(Verdict::Fail, "ada"), (retry(true), "ada"), (succeed("2"), "ada"), (succeed("1"), "bob")] {
        let refusal = cluster.decide_as(attempt, verdict, by, "looked at the ledger").expect_err("it is another one");
        let Refusal::AlreadyDecided { by, verdict, .. } = &refusal else { panic!("{refusal}") };
        assert_eq!((&**by, *verdict), ("ada", VerdictKind::Succeed));
        assert!(refusal.to_string().contains("nothing was changed"), "{refusal}");
    }
    assert_eq!(cluster.instance(attempt.instance).result().map(|result| &**result), Some("1"));
}

#[test]
fn a_retry_decision_is_refused_until_the_attempt_is_known_to_have_stopped() {
    let (mut cluster, attempt) = undecided();
    assert_eq!(cluster.decide(attempt, retry(false)), Err(Refusal::EndNotProven));
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.end(forager, attempt, interrupted()).expect("it is awaited: it runs no more");
    assert_eq!(cluster.decide(attempt, retry(false)), NEW);
}

#[test]
fn a_decision_is_refused_if_the_instance_does_not_need_one() {
    let (mut cluster, forager, attempt) = cluster("");
    assert_eq!(cluster.decide(attempt, retry(true)), Err(Refusal::NothingToDecide));
    cluster.succeed(forager, attempt, "1").expect("open");
    assert_eq!(cluster.decide(attempt, Verdict::Fail), Err(Refusal::NothingToDecide));
}

#[test]
fn a_late_result_after_a_decision_is_refused() {
    let (mut cluster, attempt) = undecided();
    assert_eq!(cluster.decide(attempt, Verdict::Fail), NEW);
    let forager = cluster.state.forager_named("f").expect("registered").no;
    assert_eq!(cluster.succeed(forager, attempt, "1"), Err(Refusal::UnknownAttempt));
}
