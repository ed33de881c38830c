//! Only one process holds a forager name at a time, and a session belongs to one incarnation.

use antfarm_model::Incarnation;
use antfarm_protocol::{Assign, AttemptRef, Hello, QueenMessage};
use tokio::time::Instant;

use crate::cluster::{Cluster, WAIT_TIMEOUT, tick};
use crate::forager::{Forager, hello};

/// Lease settings for tests that wait for a lease to expire.
const SHORT_LEASE: [(&str, &str); 2] = [("lease.ttl", "600ms"), ("lease.heartbeat", "200ms")];

async fn assigned(forager: &mut Forager) -> Assign {
    forager.receive_until(|message| if let QueenMessage::Assign(assign) = message { Some(assign) } else { None }).await
}

/// Asserts that a session was detached: it gets no lease or work, and receives a welcome that prompts a new hello.
async fn assert_detached(forager: &mut Forager) {
    let (ack, before) = forager.heartbeat().await;
    assert_eq!((ack.incarnation, ack.lease_ms), (None, None));
    let work = before.iter().find(|message| matches!(message, QueenMessage::Assign(_) | QueenMessage::Cancel(_)));
    assert_eq!(work, None);
    let QueenMessage::Welcome(welcome) = forager.next().await else { panic!("expected a welcome") };
    assert!(welcome.leading && welcome.incarnation.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_second_process_can_take_a_foragers_name_only_after_that_foragers_lease_expires() {
    let cluster = Cluster::of(1, &SHORT_LEASE).await;
    let (mut first, incarnation) = Forager::registered(&cluster, hello("f")).await;
    let mut second = Forager::connect(&cluster).await;
    for former in [None, Some(Incarnation(0))] {
        second.send(Hello { former, ..hello("f") }).await;
        let refused = second.refused().await;
        assert!(refused.retry && refused.reason.contains("wait until its lease expires"), "{}", refused.reason);
    }
    let (ack, _) = first.heartbeat().await;
    assert_eq!(ack.incarnation, Some(incarnation));
    // The first process stops sending heartbeats. The second keeps retrying, as real foragers do.
    let began = Instant::now();
    loop {
        second.send(hello("f")).await;
        if let Ok(next) = second.registration_result().await {
            assert!(next > incarnation);
            break;
        }
        assert!(began.elapsed() < WAIT_TIMEOUT, "the name never becomes free");
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    assert!(began.elapsed() >= std::time::Duration::from_millis(550), "it was free after {:?}", began.elapsed());
    // The second process holds the name, so the first is refused.
    first.send(Hello { incarnation: Some(incarnation), ..hello("f") }).await;
    first.refused().await;
}

#[tokio::test(start_paused = true)]
async fn a_process_that_inherits_the_forager_journal_takes_over_at_once_and_detaches_the_old_session() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut first, incarnation) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    let assign = assigned(&mut first).await;
    assert_eq!(assign.incarnation, incarnation);
    let journal = Hello { former: Some(incarnation), ..hello("f") };
    let (mut second, next) = Forager::registered(&cluster, journal).await;
    assert!(next > incarnation);
    let again = assigned(&mut second).await;
    assert_eq!((again.attempt, again.incarnation), (assign.attempt, next));
    assert_detached(&mut first).await;
    first.send(Hello { incarnation: Some(incarnation), running: vec![assign.attempt], ..hello("f") }).await;
    assert!(first.refused().await.retry);
    let (ack, _) = second.heartbeat().await;
    assert_eq!(ack.incarnation, Some(next));
}

#[tokio::test(start_paused = true)]
async fn a_superseded_session_is_detached_even_if_its_successor_has_disconnected() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut first, incarnation) = Forager::registered(&cluster, hello("f")).await;
    first.heartbeat().await;
    let mut second = Forager::connect(&cluster).await;
    second.send(Hello { former: Some(incarnation), ..hello("f") }).await;
    drop(second);
    let began = Instant::now();
    while first.heartbeat().await.0.lease_ms.is_some() {
        assert!(began.elapsed() < WAIT_TIMEOUT, "the registration is never committed");
        tick().await;
    }
    first.next().await; // skip the welcome
    assert_detached(&mut first).await;
}

#[tokio::test(start_paused = true)]
async fn a_forager_that_missed_the_welcome_message_keeps_its_incarnation_when_it_reconnects() {
    let cluster = Cluster::of(1, &[]).await;
    let same_process = || Hello { process: Some(7), ..hello("f") };
    let (first, incarnation) = Forager::registered(&cluster, same_process()).await;
    drop(first);
    let (mut again, same) = Forager::registered(&cluster, same_process()).await;
    assert_eq!(same, incarnation);
    cluster.submit("g").await;
    assert_eq!(assigned(&mut again).await.incarnation, incarnation);
    let mut other = Forager::connect(&cluster).await;
    other.send(Hello { process: Some(8), ..hello("f") }).await;
    assert!(other.refused().await.retry);
}

#[tokio::test(start_paused = true)]
async fn attempts_that_a_forager_reports_as_unstarted_are_resent_if_open_and_cancelled_if_unknown() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, incarnation) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    let assign = assigned(&mut forager).await;
    let unknown = AttemptRef { fence: antfarm_model::Fence(assign.attempt.fence.0 + 1_000), ..assign.attempt };
    let unstarted = vec![assign.attempt, unknown];
    let mut again = Forager::connect(&cluster).await;
    again.send(Hello { incarnation: Some(incarnation), unstarted, ..hello("f") }).await;
    assert_eq!(again.incarnation().await, incarnation);
    let QueenMessage::Cancel(cancel) = again.next().await else { panic!("a cancellation must follow the welcome") };
    assert_eq!((cancel.attempt, cancel.incarnation), (unknown, incarnation));
    assert_eq!(assigned(&mut again).await, assign);
}

#[tokio::test(start_paused = true)]
async fn a_duplicate_registration_from_a_closed_connection_leaves_the_forager_ready() {
    let cluster = Cluster::of(1, &SHORT_LEASE).await;
    let (mut live, mut duplicate) = (Forager::connect(&cluster).await, Forager::connect(&cluster).await);
    tick().await;
    let hello = Hello { process: Some(7), ..hello("f") };
    live.send(hello.clone()).await;
    duplicate.send(hello).await;
    drop(duplicate);
    live.incarnation().await;
    for _ in 0..200 {
        live.heartbeat().await;
        tick().await;
    }
    assert_eq!(cluster.client().show_forager("f").await.expect("it is registered").state, "ready");
}
