//! A failed attempt is retried after a backoff, up to its retry limit. A rejected one is reassigned after a delay.

use antfarm_model::{CostClass, EffectClass, Span};
use antfarm_scheduler::{AttemptOutcome, CancelReason, Command, FailureKind, ForagerState, RejectReason};
use expect_test::expect;

use crate::cluster::{Cluster, cancelled, interrupted};
use crate::references::graphs;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 1, &["work"]);
    cluster
}

#[test]
fn the_retry_backoff_doubles_after_each_failure() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 2}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for wait in [1_000, 2_000] {
        assert_eq!(cluster.work(), ["g/a to f"]);
        let attempt = cluster.open(forager)[0];
        cluster.fail(forager, attempt).expect("open");
        cluster.advance_time(Span(wait - 1));
        cluster.heartbeat(forager);
        assert_eq!(cluster.work(), Vec::<String>::new());
        cluster.advance_time(Span(1));
    }
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.fail(forager, attempt).expect("open");
    expect![[r#"
        graph g failed
          a[0] failed exit code 1
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn an_attempt_that_exceeds_its_timeout_is_cancelled_and_counts_as_a_failure() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 0, timeout: 5s}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.advance_time(Span::from_secs(60));
    assert_eq!(
        cluster.state.forager(forager).and_then(|f| f.attempt(&attempt)).and_then(|a| a.cancel),
        None,
        "it has not started"
    );
    cluster.start(forager, attempt);
    cluster.advance_time(Span::from_secs(5));
    let cancel = cluster.state.forager(forager).and_then(|f| f.attempt(&attempt)).and_then(|a| a.cancel);
    assert_eq!(cancel, Some(CancelReason::Timeout));
    cluster.end(forager, attempt, cancelled()).expect("open");
    expect![[r#"
        graph g failed
          a[0] failed it ran longer than its time-out of 5s and was cancelled
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_result_that_arrives_after_a_timeout_cancellation_is_accepted() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, timeout: 5s}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.start(forager, attempt);
    cluster.advance_time(Span::from_secs(5));
    cluster.succeed(forager, attempt, "1").expect("open");
    assert_eq!(cluster.state.graph_named("g").expect("submitted").state().as_str(), "succeeded");
}

#[test]
fn too_many_rejections_quarantine_the_forager_for_a_while() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for _ in 0..8 {
        cluster.heartbeat(forager);
        assert_eq!(cluster.work(), ["g/a to f"]);
        let attempts = cluster.open(forager)[0].into();
        cluster.apply_one(Command::Reject { forager, attempts, reason: RejectReason::NoSlot }).expect("open");
        assert_eq!(cluster.work(), Vec::<String>::new(), "no hot loop");
        cluster.advance_time(Span::from_secs(10));
    }
    assert_eq!(cluster.state.forager(forager).map(antfarm_scheduler::Forager::state), Some(ForagerState::Quarantined));
    cluster.advance_time(Span::from_secs(30));
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), ["g/a to f"]);
}

#[test]
fn an_unknown_tool_rejection_removes_the_tool_from_the_forager() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.work();
    let attempts = cluster.open(forager)[0].into();
    cluster.apply_one(Command::Reject { forager, attempts, reason: RejectReason::UnknownTool }).expect("open");
    cluster.advance_time(Span::from_secs(10));
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), Vec::<String>::new());
}

#[test]
fn an_instance_that_its_forager_gives_back_is_reassigned_at_once() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.work();
    let attempts = cluster.open(forager)[0].into();
    cluster.apply_one(Command::Return { forager, attempts }).expect("open");
    assert_eq!(cluster.work(), ["g/a to f"]);
}

#[test]
fn a_node_fails_as_poison_after_three_forager_crashes_in_a_row() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 9}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for _ in 0..3 {
        cluster.work();
        let attempt = cluster.open(forager)[0];
        cluster.start(forager, attempt);
        cluster.end(forager, attempt, interrupted()).expect("open");
    }
    expect![[r#"
        graph g failed
          a[0] failed poison: 3 foragers in a row were lost or died while it ran
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn an_irrevocable_tool_is_retried_only_after_exit_status_75() {
    let mut cluster = Cluster::new();
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    let forager = cluster.forager("f", 1, &["pay"]);
    cluster.submit("{id: g, nodes: {a: {tool: pay, retries: 5}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(forager)[0];
    let temporary = AttemptOutcome::Failed { kind: FailureKind::Temporary, message: "try later".into() };
    cluster.end(forager, attempt, temporary).expect("open");
    cluster.advance_time(Span::from_secs(1));
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), ["g/a to f"]);
    let attempt = cluster.open(forager)[0];
    cluster.fail(forager, attempt).expect("open");
    assert_eq!(cluster.state.graph_named("g").expect("submitted").state().as_str(), "failed");
}

#[test]
fn program_failures_and_forager_losses_are_counted_separately() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 2}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let counts = |cluster: &Cluster| {
        let instance = cluster.instance(cluster.id("g", "a"));
        (instance.failures, instance.losses)
    };
    let next = |cluster: &mut Cluster| {
        cluster.advance_time(Span::from_secs(60));
        cluster.heartbeat(forager);
        cluster.work();
        let attempt = cluster.open(forager)[0];
        cluster.start(forager, attempt);
        attempt
    };
    for (dies, expected) in
        [(true, (0, 1)), (true, (0, 2)), (false, (1, 0)), (true, (1, 1)), (true, (1, 2)), (false, (2, 0))]
    {
        let attempt = next(&mut cluster);
        if dies {
            cluster.end(forager, attempt, interrupted()).expect("open");
        } else {
            cluster.fail(forager, attempt).expect("open");
        }
        assert_eq!(counts(&cluster), expected);
    }
    let attempt = next(&mut cluster);
    cluster.fail(forager, attempt).expect("open");
    assert_eq!(
        cluster.state.graph_named("g").expect("submitted").state().as_str(),
        "failed",
        "two retries were allowed"
    );
}

#[test]
fn a_loss_counts_once_even_if_it_is_also_reported_as_an_interruption() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.start(forager, attempt);
    let incarnation = cluster.incarnation(forager);
    let interrupted = Command::End { forager, attempts: attempt.into(), outcome: interrupted() };
    cluster.apply(vec![
        Command::Suspect { forager, incarnation },
        Command::Lose { forager, incarnation },
        Command::Lose { forager, incarnation },
        interrupted.clone(),
    ]);
    cluster.apply_one(interrupted).expect_err("it is closed");
    assert_eq!(cluster.instance(attempt.instance).losses, 1);
}

#[test]
fn losing_an_unstarted_attempt_does_not_count_as_poison() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for _ in 0..5 {
        cluster.heartbeat(forager);
        assert_eq!(cluster.work(), ["g/a to f"]);
        let lose = Command::Lose { forager, incarnation: cluster.incarnation(forager) };
        cluster.apply_one(lose).expect("it is the one that counts");
        cluster.register(Cluster::registration("f", 1, &["work"])).expect("the name is free");
    }
    assert_eq!(cluster.instance(cluster.id("g", "a")).losses, 0);
}

#[test]
fn a_timed_out_attempt_is_retried_only_after_its_end_is_reported() {
    let mut cluster = cluster();
    cluster.forager("other", 1, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 1, timeout: 5s}}}").expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster.work();
    let attempt = cluster.open(forager)[0];
    cluster.start(forager, attempt);
    for _ in 0..10 {
        cluster.advance_time(Span::from_secs(60));
        cluster.heartbeat_all();
        assert_eq!(cluster.work(), Vec::<String>::new(), "it was told to end, and has not said that it did");
    }
    cluster.end(forager, attempt, cancelled()).expect("open");
    cluster.advance_time(Span::from_secs(1));
    cluster.heartbeat_all();
    assert_eq!(cluster.work(), ["g/a to other"]);
}

#[test]
fn a_retry_goes_to_the_forager_where_the_instance_failed_least() {
    let mut cluster = cluster();
    cluster.forager("second", 1, &["work"]);
    cluster.forager("third", 1, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 9}}}").expect("accepted");
    for name in ["f", "second", "third", "f", "second"] {
        assert_eq!(cluster.work(), [format!("g/a to {name}")]);
        let forager = cluster.state.forager_named(name).expect("registered").no;
        cluster.fail(forager, cluster.open(forager)[0]).expect("open");
        cluster.advance_time(Span::from_secs(60));
        cluster.heartbeat_all();
    }
}
