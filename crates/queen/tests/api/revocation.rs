//! A revoked forager loses its sessions at once, and its attempts when its lease expires.

use std::time::Duration;

use antfarm_api::ForagerState;
use antfarm_protocol::{Hello, QueenMessage};
use tokio::time::{Instant, timeout};

use crate::cluster::{Cluster, WAIT_TIMEOUT, tick};
use crate::forager::{Forager, hello};

async fn assert_revoked(forager: &mut Forager) {
    let refused = forager.refused().await;
    assert!(!refused.retry && refused.reason.contains("revoked"), "{refused:?}");
    forager.closed().await;
}

#[tokio::test(start_paused = true)]
async fn a_revoked_forager_loses_its_sessions_at_once_and_its_attempts_when_its_lease_expires() {
    let cluster = Cluster::of(3, &[]).await;
    let (mut at_leader, incarnation) = Forager::registered(&cluster, hello("f")).await;
    let mut at_follower = Forager::connect_to(&cluster, cluster.followers().await[0]).await;
    at_follower.send(hello("f")).await;
    cluster.submit("g").await;
    at_leader.receive_until(|message| matches!(message, QueenMessage::Assign(_)).then_some(())).await;
    let lease = at_leader.heartbeat().await.0.lease_ms.expect("it has a lease");
    let (client, lease_ends) = (cluster.client(), Instant::now() + Duration::from_millis(lease));

    client.revoke_forager("f").await.expect("it is a name");
    assert_revoked(&mut at_leader).await;
    assert_revoked(&mut at_follower).await;
    assert_eq!(client.show_forager("f").await.expect("it is registered").state(), ForagerState::Revoked);
    for queen in 1..=3 {
        let mut again = Forager::connect_to(&cluster, queen).await;
        again.send(Hello { incarnation: Some(incarnation), ..hello("f") }).await;
        assert_revoked(&mut again).await;
    }

    let closed = async {
        while client.list_attempts("g", "a").await.expect("it exists").attempts[0].state != "lost" {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(WAIT_TIMEOUT, closed).await.expect("the attempt is closed");
    assert!(Instant::now() >= lease_ends, "the attempt was closed while its lease lasted");
}

#[tokio::test(start_paused = true)]
async fn a_forager_name_can_be_revoked_before_it_registers_without_affecting_other_foragers() {
    let mut cluster = Cluster::of(1, &[]).await;
    let revoked = cluster.client().revoke_forager("f").await.expect("it is a name");
    cluster.cut_power().await;
    assert_eq!(cluster.client().revoked_foragers().await, Ok(vec![revoked]));
    let (mut other, _) = Forager::registered(&cluster, hello("g")).await;
    let mut forager = Forager::connect(&cluster).await;
    forager.send(hello("f")).await;
    assert_revoked(&mut forager).await;
    tick().await;
    assert!(other.heartbeat().await.0.lease_ms.is_some());
}
