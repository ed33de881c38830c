//! The effect class determines what happens to an attempt whose outcome is unknown.

use antfarm_model::{CostClass, EffectClass, Fence, ForagerNo, GraphNo, NodeNo, Span};
use antfarm_scheduler::{
    AttemptOutcome, CancelReason, Command, Decision, FailureKind, InstanceId, Refusal, Reply, Verdict,
};
use expect_test::expect;

use crate::cluster::Cluster;
use crate::references::graphs;

fn cluster(effects: EffectClass) -> (Cluster, ForagerNo, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, effects);
    let one = cluster.forager("one", 1, &["work"]);
    let two = cluster.forager("two", 1, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/a to one"]);
    (cluster, one, two)
}

/// Advances time by `span` with heartbeats only from `two`, then applies the leader's decisions.
fn silence(cluster: &mut Cluster, two: ForagerNo, span: Span) -> Vec<String> {
    cluster.advance_time(span);
    cluster.heartbeat(two);
    cluster.work()
}

#[test]
fn a_pure_attempt_is_reissued_when_its_forager_is_suspect_and_the_first_result_wins() {
    let (mut cluster, one, two) = cluster(EffectClass::Pure);
    let first = cluster.open(one)[0];
    assert_eq!(silence(&mut cluster, two, Span(3_001)), ["suspect", "g/a to two"]);
    let second = cluster.open(two)[0];
    assert!(second.fence > first.fence);
    cluster.succeed(one, first, "1").expect("the first attempt is still open");
    let cancel = cluster.state.forager(two).and_then(|f| f.attempt(&second)).and_then(|attempt| attempt.cancel);
    assert_eq!(cancel, Some(CancelReason::Superseded));
    assert_eq!(cluster.succeed(two, second, "2"), Ok(Reply::Done));
    expect![[r#"
        graph g succeeded
          a[0] succeeded 1
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_guarded_attempt_is_reissued_only_when_its_forager_is_lost() {
    let (mut cluster, one, two) = cluster(EffectClass::Guarded);
    let first = cluster.open(one)[0];
    assert_eq!(silence(&mut cluster, two, Span(3_001)), ["suspect"]);
    assert_eq!(silence(&mut cluster, two, Span(7_099)), Vec::<String>::new(), "lease and drift are not over");
    assert_eq!(silence(&mut cluster, two, Span(1)), ["lose", "g/a to two"]);
    assert_eq!(cluster.succeed(one, first, "1"), Err(Refusal::UnknownAttempt), "a late result is not taken");
    let second = cluster.open(two)[0];
    cluster.succeed(two, second, "2").expect("open");
}

#[test]
fn a_new_leader_waits_a_full_lease_after_its_election_before_declaring_a_forager_lost() {
    let (mut cluster, _, two) = cluster(EffectClass::Guarded);
    cluster.advance_time(Span(9_000));
    cluster.elect();
    cluster.heartbeat(two);
    assert_eq!(silence(&mut cluster, two, Span(10_100)), ["suspect"]);
    assert_eq!(silence(&mut cluster, two, Span(1)), ["lose", "g/a to two"]);
}

#[test]
fn a_forager_that_announces_its_exit_keeps_a_pure_attempt_until_it_is_lost() {
    let (mut cluster, one, two) = cluster(EffectClass::Pure);
    let contact = cluster.liveness.contacts.get_mut(&one).expect("it is connected");
    (contact.draining, contact.broken_at) = (true, Some(contact.heard_at));
    assert_eq!(silence(&mut cluster, two, Span(10_100)), Vec::<String>::new());
    assert_eq!(silence(&mut cluster, two, Span(1)), ["lose", "g/a to two"]);
}

#[test]
fn a_draining_forager_that_falls_silent_on_an_open_connection_is_suspect() {
    let (mut cluster, one, two) = cluster(EffectClass::Pure);
    cluster.liveness.contacts.get_mut(&one).expect("it is connected").draining = true;
    assert_eq!(silence(&mut cluster, two, Span(3_001)), ["suspect", "g/a to two"]);
}

#[test]
fn a_suspect_forager_is_no_longer_suspect_after_its_next_heartbeat() {
    let (mut cluster, one, two) = cluster(EffectClass::Guarded);
    assert_eq!(silence(&mut cluster, two, Span(3_001)), ["suspect"]);
    cluster.heartbeat(one);
    assert_eq!(cluster.work(), ["trust"]);
    let attempt = cluster.open(one)[0];
    cluster.succeed(one, attempt, "1").expect("open");
}

#[test]
fn an_irrevocable_attempt_of_a_lost_forager_needs_a_decision() {
    let (mut cluster, one, two) = cluster(EffectClass::Irrevocable);
    let first = cluster.open(one)[0];
    silence(&mut cluster, two, Span(10_101));
    assert_eq!(silence(&mut cluster, two, Span(1)), Vec::<String>::new());
    expect![[r#"
        graph g running
          a[0] needs_decision its forager was lost while it may have run
    "#]]
    .assert_eq(&graphs(&cluster));
    let decision = |fence, verdict| {
        let instance = InstanceId { graph: GraphNo(1), node: NodeNo(0), index: 0 };
        Command::Decide(Decision { instance, fence, verdict, by: "ada".into(), why: "looked at the ledger".into() })
    };
    let retry = |assume_ended| Verdict::Retry { assume_ended };
    assert_eq!(cluster.apply_one(decision(Fence(1), retry(true))), Err(Refusal::WrongFence));
    assert_eq!(cluster.apply_one(decision(first.fence, retry(false))), Err(Refusal::EndNotProven));
    assert_eq!(cluster.apply_one(decision(first.fence, retry(true))), Ok(Reply::Decided { new: true }));
    assert_eq!(
        cluster.apply_one(decision(first.fence, retry(true))),
        Ok(Reply::Decided { new: false }),
        "a repeated decision authorises nothing"
    );
    assert_eq!(cluster.work(), ["g/a to two"]);
    assert_eq!(cluster.apply_one(decision(first.fence, retry(true))), Ok(Reply::Decided { new: false }));
    assert_eq!((cluster.open(two).len(), cluster.work()), (1, Vec::new()));
}

#[test]
fn a_late_result_of_a_lost_irrevocable_attempt_is_accepted() {
    let (mut cluster, one, two) = cluster(EffectClass::Irrevocable);
    let first = cluster.open(one)[0];
    silence(&mut cluster, two, Span(10_101));
    cluster.succeed(one, first, "\"paid\"").expect("nobody has decided yet");
    expect![[r#"
        graph g succeeded
          a[0] succeeded "paid"
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_duplicate_lose_command_counts_only_once_towards_the_poison_limit() {
    let (mut cluster, one, two) = cluster(EffectClass::Guarded);
    let first = cluster.open(one)[0];
    cluster.start(one, first);
    let lose = Command::Lose { forager: one, incarnation: cluster.incarnation(one) };
    cluster.apply(vec![lose.clone(), lose]);
    assert_eq!(cluster.state.instance(first.instance).map(|(_, instance)| instance.losses), Some(1));
    cluster.heartbeat(two);
    assert_eq!(cluster.work(), ["g/a to two"]);
}

#[test]
fn a_retry_decision_after_the_deadline_expires_the_instance() {
    let mut cluster = Cluster::new();
    cluster.now.wall = antfarm_model::WallTime(1_893_455_999_000);
    cluster.tool("work", CostClass::Cpu, EffectClass::Irrevocable);
    let one = cluster.forager("one", 1, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.advance_time(Span(1_000));
    cluster.end(one, attempt, crate::cluster::cancelled()).expect("open");
    let decision = Decision {
        instance: attempt.instance,
        fence: attempt.fence,
        verdict: Verdict::Retry { assume_ended: false },
        by: "ada".into(),
        why: "a test".into(),
    };
    cluster.apply_one(Command::Decide(decision)).expect("its end is proven");
    expect![[r#"
        graph g expired
          a[0] expired it was cancelled after it may have taken effect
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn an_irrevocable_program_killed_by_a_signal_needs_a_decision() {
    let (mut cluster, one, _) = cluster(EffectClass::Irrevocable);
    let attempt = cluster.open(one)[0];
    let killed = AttemptOutcome::Failed { kind: FailureKind::Signal, message: "signal 9".into() };
    cluster.end(one, attempt, killed).expect("open");
    expect![[r#"
        graph g running
          a[0] needs_decision signal 9
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_pure_instance_on_two_suspect_foragers_gets_a_third_attempt_when_one_forager_is_lost() {
    let (mut cluster, one, two) = cluster(EffectClass::Pure);
    let three = cluster.forager("three", 1, &["work"]);
    cluster.advance_time(Span(3_001));
    cluster.heartbeat(two);
    cluster.heartbeat(three);
    assert_eq!(cluster.work(), ["suspect", "g/a to two"]);
    let suspect = |cluster: &Cluster, forager| Command::Suspect { forager, incarnation: cluster.incarnation(forager) };
    let command = suspect(&cluster, two);
    cluster.apply_one(command).expect("it is the one that counts");
    assert_eq!(cluster.state.forager(one).map(|forager| forager.suspect), Some(true));
    let lose = Command::Lose { forager: one, incarnation: cluster.incarnation(one) };
    cluster.apply_one(lose).expect("it is the one that counts");
    cluster.liveness.contacts.remove(&two);
    assert_eq!(cluster.work(), ["g/a to three"]);
}

#[test]
fn a_pure_attempt_is_not_duplicated_if_its_forager_returns_in_time() {
    let (mut cluster, one, two) = cluster(EffectClass::Pure);
    cluster.liveness.contacts.remove(&two);
    assert_eq!(cluster.advance_and_work(Span(3_001)), ["suspect", "suspect"]);
    cluster.heartbeat_all();
    assert_eq!(cluster.work(), ["trust", "trust"]);
    let attempt = cluster.open(one)[0];
    cluster.fail(one, attempt).expect("open");
    assert_eq!(cluster.state.instance(attempt.instance).map(|(_, instance)| instance.failures), Some(1));
}

#[test]
fn a_long_running_attempt_is_never_duplicated() {
    for effects in [EffectClass::Pure, EffectClass::Idempotent, EffectClass::Guarded, EffectClass::Irrevocable] {
        let mut cluster = Cluster::new();
        cluster.tool("work", CostClass::Cpu, effects);
        let one = cluster.forager("one", 1, &["work"]);
        cluster.forager("two", 1, &["work"]);
        cluster.submit("{id: g, nodes: {a: {tool: work, timeout: 10h}}}").expect("accepted");
        cluster.work();
        for minute in 0..50 {
            if minute == 10 {
                let attempt = cluster.open(one)[0];
                cluster.start(one, attempt);
            }
            if minute % 15 == 0 {
                cluster.elect();
            }
            cluster.advance_time(Span::from_secs(60));
            cluster.heartbeat_all();
            assert_eq!(cluster.work(), Vec::<String>::new(), "{effects}: minute {minute}");
        }
        let attempt = cluster.open(one)[0];
        cluster.succeed(one, attempt, "1").expect("open");
        assert_eq!(cluster.instance(attempt.instance).attempts, 1);
    }
}

#[test]
fn a_pinned_attempt_is_not_duplicated_while_its_forager_is_suspect() {
    for effects in [EffectClass::Pure, EffectClass::Guarded] {
        let mut cluster = Cluster::new();
        cluster.tool("work", CostClass::Cpu, effects);
        let one = cluster.forager("one", 2, &["work"]);
        cluster.submit("{id: g, nodes: {a: {tool: work, pin: one}}}").expect("accepted");
        cluster.work();
        let attempt = cluster.open(one)[0];
        cluster.start(one, attempt);
        assert_eq!(cluster.advance_and_work(Span(9_000)), ["suspect"], "{effects}");
        cluster.heartbeat(one);
        assert_eq!(cluster.work(), ["trust"], "{effects}");
        assert_eq!(cluster.open(one), [attempt]);
        cluster.succeed(one, attempt, "1").expect("open");
        assert_eq!(cluster.instance(attempt.instance).attempts, 1, "{effects}");
    }
}

#[test]
fn an_idempotent_attempt_is_reissued_when_its_forager_is_suspect() {
    let (mut cluster, one, two) = cluster(EffectClass::Idempotent);
    let first = cluster.open(one)[0];
    assert_eq!(silence(&mut cluster, two, Span(3_001)), ["suspect", "g/a to two"]);
    let second = cluster.open(two)[0];
    cluster.succeed(two, second, "2").expect("open");
    let cancel = cluster.state.forager(one).and_then(|f| f.attempt(&first)).and_then(|attempt| attempt.cancel);
    assert_eq!(cancel, Some(CancelReason::Superseded));
    assert_eq!(cluster.succeed(one, first, "1"), Ok(Reply::Done), "its end closes it");
    assert_eq!(cluster.instance(first.instance).result().map(|result| &**result), Some("2"), "the first result won");
}

#[test]
fn work_of_a_forager_that_died_during_an_election_is_reassigned_after_its_lease() {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let dead = cluster.forager("dead", 100, &["work"]);
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100}}}}").expect("accepted");
    cluster.work();
    cluster.elect();
    let alive = cluster.forager("alive", 100, &["work"]);
    cluster.advance_time(Span(10_100));
    cluster.heartbeat(alive);
    assert_eq!(cluster.work(), ["suspect"]);
    cluster.advance_time(Span(1));
    assert_eq!(cluster.work(), ["lose", "g/n[0..100] to alive"]);
    assert_eq!(cluster.open(dead), []);
}
