//! Tests that latency-based timeouts add no delay on a fast network, and that recent contact never substitutes for a
//! quorum.
//!
//! `chaos sim --slow` covers slow networks.

use std::time::Duration;

use antfarm_replication::NotLeading;
use tokio::time::{Instant, sleep};

use crate::harness::{Cluster, address};

#[tokio::test(start_paused = true)]
async fn earlier_outages_do_not_slow_down_a_failover() {
    let cluster = Cluster::running(3).await;
    let mut times = Vec::new();
    for _ in 0..5 {
        cluster.assert_converges(cluster.commit().await).await;
        sleep(Duration::from_secs(2)).await;
        let (former, _) = cluster.leader().await;
        for other in (1..=3).filter(|id| *id != former) {
            cluster.switch.cut(&address(former), &address(other));
            cluster.switch.cut(&address(other), &address(former));
        }
        let cut_at = Instant::now();
        cluster.leader_among(|id| id != former).await;
        times.push(cut_at.elapsed());
        cluster.switch.heal();
    }
    let slow = times.iter().filter(|time| **time > Duration::from_millis(610)).count();
    assert!(slow <= 1, "only a split vote takes more than two election timeouts: {times:?}");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_partitioned_leader_refuses_reads_even_if_a_quorum_responded_recently() {
    let cluster = Cluster::running(3).await;
    let (leader, _) = cluster.leader().await;
    for other in (1..=3).filter(|id| *id != leader) {
        cluster.switch.cut(&address(other), &address(leader));
    }
    let (replica, cut_at) = (&cluster.replicas[&leader], Instant::now());
    assert!(!replica.has_lost_quorum());
    assert_eq!(replica.read_index().await, Err(NotLeading::NoQuorum));
    assert!(replica.has_lost_quorum());
    assert!(replica.quorum_acked() >= Some(cut_at.elapsed()));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn failover_stays_fast_when_successive_leaders_crash_and_restart() {
    let mut cluster = Cluster::running(3).await;
    for _ in 0..5 {
        cluster.assert_converges(cluster.commit().await).await;
        let (former, _) = cluster.leader().await;
        let crashed_at = Instant::now();
        cluster.crash(former).await;
        cluster.leader().await;
        assert!(crashed_at.elapsed() <= Duration::from_millis(15), "it took {:?}", crashed_at.elapsed());
        sleep(Duration::from_secs(2)).await;
        cluster.start(former).await.expect("it restarts");
    }
    cluster.shutdown().await;
}
