//! Tests that a follower catches up from a snapshot when the entries that it needs are purged.

use std::time::Duration;

use antfarm_replication::Gap;

use crate::harness::{Cluster, TEST_TIMEOUT, address, eventually, propose};

#[tokio::test(start_paused = true)]
async fn a_follower_that_was_down_catches_up_by_snapshot() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| {
        config.snapshot_floor_bytes = 1024;
        config.entries_kept = 10;
    };
    cluster.start_all().await;
    let (leader, _) = cluster.leader().await;
    cluster.assert_converges(cluster.commit().await).await;
    let behind = (1..=3).find(|id| *id != leader).expect("there are others");
    cluster.crash(behind).await;
    let (leader, leadership) = cluster.leader().await;
    let mut last = leadership.index;
    for _ in 0..20 {
        let mut pending = Vec::new();
        for _ in 0..100 {
            pending.push(propose(&cluster.replicas[&leader], leadership.epoch).await);
        }
        for proposal in pending {
            last = proposal.await.expect("it commits").position.index;
        }
    }
    eventually("the log is purged beyond what the follower has", async || {
        (cluster.replicas[&leader].status().purged_index.0 > 1000).then_some(())
    })
    .await;
    cluster.start(behind).await.expect("it comes back");
    let mut outcomes = cluster.replicas[&behind].outcomes();
    let installed = tokio::time::timeout(TEST_TIMEOUT, async {
        loop {
            if let Err(gap) = outcomes.next().await {
                return gap;
            }
        }
    });
    assert!(matches!(installed.await, Ok(Gap::Installed(index)) if index.0 > 1000), "readers are told");
    cluster.assert_converges(last).await;
    eventually("its status names the snapshot that it was given", async || {
        (cluster.replicas[&behind].status().snapshot_index.0 > 1000).then_some(())
    })
    .await;
    cluster.crash(behind).await;
    cluster.start(behind).await.expect("it starts from the snapshot that it was given");
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn a_leader_keeps_a_longer_but_bounded_log_while_a_follower_installs_its_snapshot() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| (config.snapshot_floor_bytes, config.entries_kept) = (4_096, 10);
    cluster.start_all().await;
    cluster.assert_converges(cluster.commit().await).await;
    let (leader, _) = cluster.leader().await;
    let behind = (1..=3).find(|id| *id != leader).expect("there are others");
    cluster.crash(behind).await;
    let replica = cluster.replicas[&leader].clone();
    while replica.status().purged_index.0 == 0 {
        cluster.commit().await;
    }
    let first = replica.status().snapshot_index.0;

    // The follower's replies are delayed, so that the transfer takes a while.
    cluster.start(behind).await.expect("it comes back");
    eventually("it has the snapshot", async || {
        cluster.switch.stall(&address(behind), Duration::from_millis(800));
        (cluster.replicas[&behind].status().snapshot_index.0 == first).then_some(())
    })
    .await;
    while cluster.commit().await.0 < 4 * first {}
    assert_eq!(replica.status().snapshot_index.0, first, "the follower still needs the entries after it");
    while cluster.commit().await.0 < 6 * first {}
    eventually("the next snapshot", async || (replica.status().snapshot_index.0 > first).then_some(())).await;
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}
