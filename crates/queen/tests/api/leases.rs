//! Lease grants and expiry, including when the leader stalls or its machine is suspended.

use std::time::Duration;

use antfarm_protocol::{QueenMessage, Welcome};
use tokio::time::Instant;

use crate::cluster::{Cluster, WAIT_TIMEOUT, read};
use crate::forager::{Forager, hello};

/// The default `lease.ttl`.
const LEASE_MS: u64 = 10_000;

async fn state(cluster: &Cluster) -> String {
    let forager = read(&cluster.client(), "/v1/foragers/f").await.expect("it is registered");
    let states = ["ready", "suspect", "lost"];
    let state = states.into_iter().find(|state| forager.text().contains(&format!("\"state\":\"{state}\"")));
    state.unwrap_or_else(|| panic!("{}", forager.text())).to_owned()
}

/// Milliseconds since the forager's last message, as of the leader's last tick.
async fn heard_ms_ago(cluster: &Cluster) -> u64 {
    let forager = read(&cluster.client(), "/v1/foragers/f").await.expect("it is registered");
    let text = forager.text();
    let ago = text.split("\"heard_ms_ago\":").nth(1).and_then(|rest| rest.split([',', '}']).next());
    ago.and_then(|ago| ago.parse().ok()).unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn only_a_registered_forager_gets_a_lease_for_its_heartbeat() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, incarnation) = Forager::registered(&cluster, hello("f")).await;
    let (ack, _) = forager.heartbeat().await;
    assert_eq!(ack.incarnation, Some(incarnation));
    assert!(ack.lease_ms.is_some_and(|lease| (LEASE_MS - 100..=LEASE_MS).contains(&lease)), "{ack:?}");
    let mut unregistered = Forager::connect(&cluster).await;
    let (ack, _) = unregistered.heartbeat().await;
    assert_eq!((ack.epoch.is_some(), ack.incarnation, ack.lease_ms), (true, None, None));
}

#[tokio::test(start_paused = true)]
async fn a_brief_suspension_of_the_leader_shortens_the_leases_it_grants() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    cluster.clocks.suspend(400);
    let (ack, _) = forager.heartbeat().await;
    assert!(ack.lease_ms.is_some_and(|lease| lease <= LEASE_MS - 400), "{ack:?}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_steps_down_after_its_machine_was_suspended() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    cluster.clocks.suspend(1_000);
    let leading = async |forager: &mut Forager| {
        let extract = |message| if let QueenMessage::Welcome(welcome) = message { Some(welcome) } else { None };
        let Welcome { leading, incarnation, .. } = forager.receive_until(extract).await;
        (leading, incarnation)
    };
    assert_eq!(leading(&mut forager).await, (false, None));
    assert_eq!(leading(&mut forager).await, (true, None), "there is nobody else: it begins anew");
    let (ack, _) = forager.heartbeat().await;
    assert_eq!(ack.lease_ms, None, "and knows nobody");
}

#[tokio::test(start_paused = true)]
async fn a_leader_stall_extends_heartbeat_deadlines() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    forager.heartbeat().await;
    let silent_since = Instant::now();
    cluster.clocks.stall(3 * LEASE_MS);
    // Advance the clock in steps that are too short to count as leader stalls.
    let (step, mut silent_ms) = (500, 0);
    while state(&cluster).await != "lost" {
        let before = heard_ms_ago(&cluster).await;
        cluster.clocks.stall(step);
        silent_ms += step;
        while heard_ms_ago(&cluster).await == before && state(&cluster).await != "lost" {
            assert!(silent_since.elapsed() < WAIT_TIMEOUT, "no tick comes");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    let counted = Duration::from_millis(silent_ms) + silent_since.elapsed();
    assert!(counted >= Duration::from_millis(LEASE_MS), "it was lost after {counted:?}");
}

#[tokio::test(start_paused = true)]
async fn a_silent_forager_is_declared_lost_within_a_second_of_its_lease_expiring() {
    for failover in [false, true] {
        let cluster = Cluster::of(3, &[]).await;
        let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
        forager.heartbeat().await;
        if failover {
            cluster.client().transfer(None).await.expect("a follower takes over");
        }
        let silent_since = Instant::now();
        while state(&cluster).await != "lost" {
            assert!(silent_since.elapsed() <= Duration::from_millis(LEASE_MS + 1_000), "it is not lost yet");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        assert!(silent_since.elapsed() >= Duration::from_millis(LEASE_MS), "lost after {:?}", silent_since.elapsed());
    }
}
