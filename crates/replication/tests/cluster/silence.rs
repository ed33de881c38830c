//! Tests of the adaptive silence limit. All times are virtual.

use std::time::Duration;

use antfarm_replication::SilenceLimit;
use tokio::time::sleep;

use crate::harness::{Cluster, address};

async fn started(silence: SilenceLimit) -> Cluster {
    let mut cluster = Cluster::new(3);
    cluster.silence = silence;
    cluster.start_all().await;
    cluster.leader().await;
    cluster
}

/// Waits `quiet_s` seconds, stalls the leader just after a heartbeat, and returns whether that replaces it.
async fn is_replaced(cluster: &Cluster, quiet_s: u64, stall_ms: u64) -> bool {
    sleep(Duration::from_secs(quiet_s)).await;
    let ((leader, before), stall) = (cluster.leader().await, Duration::from_millis(stall_ms));
    cluster.switch.stall(&address(leader), stall);
    sleep(stall + Duration::from_millis(100)).await;
    cluster.leader().await.1.epoch != before.epoch
}

#[tokio::test(start_paused = true)]
async fn steady_heartbeats_shorten_only_an_adaptive_limit_and_only_once_they_are_measured() {
    for (silence, quiet_s, stall_ms, expected) in [
        (SilenceLimit::Adaptive, 2, 130, false),
        (SilenceLimit::Adaptive, 2, 155, true),
        (SilenceLimit::Adaptive, 0, 240, false),
        (SilenceLimit::Fixed, 2, 240, false),
    ] {
        let cluster = started(silence).await;
        assert_eq!(is_replaced(&cluster, quiet_s, stall_ms).await, expected, "{silence:?}, {quiet_s} s, {stall_ms} ms");
        cluster.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn late_heartbeats_raise_the_limit_to_the_fixed_one_until_they_are_forgotten() {
    let cluster = started(SilenceLimit::Adaptive).await;
    assert!(!is_replaced(&cluster, 2, 100).await);
    assert!(!is_replaced(&cluster, 25, 240).await);
    assert!(is_replaced(&cluster, 2, 265).await);
    assert!(is_replaced(&cluster, 65, 155).await);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn repeated_stalls_below_the_fixed_limit_cause_one_election_only() {
    let cluster = started(SilenceLimit::Adaptive).await;
    assert!(is_replaced(&cluster, 2, 200).await);
    for _ in 0..8 {
        assert!(!is_replaced(&cluster, 10, 200).await);
    }
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_count_as_jitter() {
    let cluster = started(SilenceLimit::Adaptive).await;
    assert!(is_replaced(&cluster, 2, 600).await);
    assert!(is_replaced(&cluster, 2, 155).await);
    cluster.shutdown().await;
}
