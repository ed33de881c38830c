//! Outages of the leader or the network must not fail healthy work or penalize foragers.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{FeatureLevel, ForagerNo};
use antfarm_protocol::{
    AttemptRef, Cancelled, Hello, JsonText, Outcome, QueenMessage, Reject, RejectReason, TaskResult,
};
use serde_json::json;
use tokio::time::sleep;

use crate::clocks::Clocks;
use crate::cluster::{Cluster, WAIT_TIMEOUT, refused, tick};
use crate::forager::{Forager, hello};

fn assigned(message: QueenMessage) -> Option<AttemptRef> {
    if let QueenMessage::Assign(assign) = message { Some(assign.attempt) } else { None }
}

/// The test holds the state lock to block `apply`. That also blocks the leader task on the only worker thread.
#[test]
fn leases_are_renewed_while_apply_is_blocked() {
    let runtime = |workers| {
        tokio::runtime::Builder::new_multi_thread().worker_threads(workers).enable_all().build().expect("a runtime")
    };
    let (main, consensus) = (runtime(1), runtime(3));
    let env = consensus.block_on(async { Env::new(Clocks::new()) });
    main.block_on(async {
        let mut cluster = Cluster::of(1, &[("scheduler.tick", "10ms")]).await;
        cluster.stop(1).await;
        cluster.set_consensus(env);
        cluster.start(1).await;
        let cluster = Arc::new(cluster);
        let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
        forager.heartbeat().await;

        let ((release, released), (lock, locked)) = (mpsc::channel(), mpsc::channel());
        let (reader, submitter) = (cluster.clone(), cluster.clone());
        let holder = std::thread::spawn(move || {
            reader.queen(1).read(|state| {
                lock.send(state.applied().index).expect("the test waits");
                released.recv_timeout(WAIT_TIMEOUT).is_ok()
            })
        });
        let applied = locked.recv().expect("it holds the lock");
        let submission = tokio::spawn(async move { submitter.submit("g").await });
        let mut renewals = 0;
        while renewals < 30 {
            assert!(forager.heartbeat().await.0.lease_ms.is_some());
            renewals += u32::from(cluster.queen(1).status().last_index > applied);
            tick().await;
        }
        assert!(!submission.is_finished(), "the heartbeats waited for apply");
        release.send(()).expect("it still holds the lock");
        assert!(holder.join().expect("it does not panic"));
        submission.await.expect("apply continues");
    });
}

#[tokio::test(start_paused = true)]
async fn a_forager_recorded_as_silent_gets_no_lease_until_that_record_is_cleared() {
    let cluster = Cluster::of(1, &[]).await;
    let is_marked = || cluster.queen(1).read(|state| state.silent_since(ForagerNo(0)).is_some());
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    assert!(forager.heartbeat().await.0.lease_ms.is_some());
    sleep(Duration::from_secs(4)).await;
    assert!(is_marked());
    assert_eq!(forager.heartbeat().await.0.lease_ms, None);
    forager.incarnation().await;
    assert!(!is_marked() && forager.heartbeat().await.0.lease_ms.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_leader_keeps_committing_elapsed_time_during_a_long_wait_for_a_rate_limit() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let mut echo = client.tool_definition("echo").await.expect("it is built in");
    echo.rate = Some("1/min".into());
    client.define_tool(&echo).await.expect("it is valid");
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    let attempt = forager.receive_until(assigned).await;
    forager.send(TaskResult { attempt, outcome: Outcome::Succeeded { result: JsonText::null() } }).await;
    for _ in 0..40 {
        sleep(Duration::from_secs(1)).await;
        forager.heartbeat().await;
    }
    let left = cluster.queen(1).read(|state| Some(state.next_permit_after(state.elapsed())?.since(state.elapsed())));
    assert!(left.is_some_and(|left| (15_000..25_000).contains(&left.0)), "{left:?}");
}

#[tokio::test(start_paused = true)]
async fn interruptions_caused_by_a_lease_outage_do_not_count_toward_the_poison_limit() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, incarnation) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    for after_outage in [true, true, true, false, false, false] {
        let attempt = forager.receive_until(assigned).await;
        if after_outage {
            let hello = Hello { incarnation: Some(incarnation), ended: vec![attempt], ..hello("f") };
            (forager, _) = Forager::registered(&cluster, hello).await;
        }
        tick().await;
        forager.send(TaskResult { attempt, outcome: Outcome::Interrupted }).await;
    }
    sleep(Duration::from_secs(1)).await;
    assert_eq!(cluster.client().show_graph("g").await.expect("it exists").state, "failed");
}

#[tokio::test(start_paused = true)]
async fn a_rejection_is_not_counted_against_a_forager_whose_slots_are_still_held_by_closed_attempts() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    let closed = forager.receive_until(assigned).await;
    sleep(Duration::from_secs(11)).await;
    (forager, _) = Forager::registered(&cluster, Hello { running: vec![closed], ..hello("f") }).await;
    let attempt = forager.receive_until(assigned).await;
    forager.send(Reject { attempt, reason: RejectReason::NoSlot }).await;
    sleep(Duration::from_secs(1)).await;
    let view = cluster.client().show_forager("f").await.expect("it is registered");
    assert_eq!((view.rejects, view.open_attempts.io), (0, 0));
    forager.send(Cancelled { attempt: closed, started: true }).await;
    forager.receive_until(assigned).await;
}

#[tokio::test(start_paused = true)]
async fn a_tool_with_a_disconnect_grace_period_is_refused_below_feature_level_2() {
    let mut cluster = Cluster::with_levels(&[FeatureLevel::V1], &[]).await;
    cluster.stop(1).await;
    cluster.start(1).await;
    let client = cluster.client();
    let tool = serde_json::from_value(json!({"name": "t", "cost_class": "io", "disconnect_grace": "5m"}))
        .expect("it is valid");
    let problem = refused(client.define_tool(&tool).await).expect_err("the level is 1");
    assert!(problem.detail.contains("cluster upgrade"), "{problem}");
    client.upgrade().await.expect("the queen is new");
    client.define_tool(&tool).await.expect("the level is 2");
    assert_eq!(client.tool_definition("t").await.expect("it exists"), tool);
}
