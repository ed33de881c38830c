//! Tests of disk failures, disk stalls and shutdown.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::Epoch;
use antfarm_replication::{Failure, Gap, Leadership, NotLeading, ProposeError};
use antfarm_storage::StorageError;

use crate::harness::{Cluster, TEST_TIMEOUT, entry, eventually, propose};

#[tokio::test(start_paused = true)]
async fn a_disk_failure_stops_the_leader_and_the_followers_elect_a_new_leader() {
    let cluster = Cluster::running(3).await;
    let (leader, leadership) = cluster.leader().await;
    let error = StorageError::Io {
        path: "/log".into(),
        operation: "syncing",
        source: Arc::new(std::io::Error::other("no more disk")),
    };
    cluster.storages[&leader].engine.fail(&error);
    let pending = cluster.replicas[&leader].propose(&entry(leadership.epoch)).await;
    let failure = tokio::time::timeout(TEST_TIMEOUT, cluster.replicas[&leader].failed()).await;
    let Ok(Failure::Storage(reason)) = failure else { panic!("the replica must stop: {failure:?}") };
    assert!(reason.contains("no more disk"), "{reason}");
    if let Ok(pending) = pending {
        assert_eq!(pending.await, Err(ProposeError::OutcomeUnknown));
    }
    assert_eq!(cluster.replicas[&leader].confirm_leadership().await, Err(NotLeading::Stopped));
    let (_, successor) = cluster.leader_among(|id| id != leader).await;
    assert!(successor.epoch > leadership.epoch);
    cluster.shutdown().await;
}

/// A cluster whose disk stall timeout is two seconds, which is ten maximum election timeouts.
async fn cluster_with_short_stall_timeout() -> Cluster {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| {
        (config.election_timeout_min, config.election_timeout_max) =
            (Duration::from_millis(150), Duration::from_millis(200));
    };
    cluster.start_all().await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_hangs_steps_down_and_catches_up_when_the_disk_recovers() {
    let cluster = cluster_with_short_stall_timeout().await;
    let (leader, leadership) = cluster.leader().await;
    cluster.storages[&leader].engine.hold(true);
    let pending = propose(&cluster.replicas[&leader], leadership.epoch).await;
    let committed = pending.await.expect("the others commit without it").position.index;
    let (_, successor) = cluster.leader_among(|id| id != leader).await;
    assert!(successor.epoch > leadership.epoch && successor.index > committed);
    let seems = *cluster.replicas[&leader].leadership().borrow();
    assert!(matches!(seems, Leadership::Following { .. }), "{seems:?}");

    cluster.storages[&leader].engine.hold(false);
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_leader_steps_down_without_repeated_elections_when_all_disks_hang() {
    let cluster = cluster_with_short_stall_timeout().await;
    let (leader, leadership) = cluster.leader().await;
    let hold = |held| cluster.storages.values().for_each(|storage| storage.engine.hold(held));
    hold(true);
    let pending = propose(&cluster.replicas[&leader], leadership.epoch).await;
    eventually("the others miss their leader for long", async || {
        let mut others = cluster.replicas.iter().filter(|(id, _)| **id != leader);
        others.all(|(_, other)| other.leader_heard() > Some(Duration::from_secs(2))).then_some(())
    })
    .await;
    eventually("the leader steps down", async || {
        let seems = *cluster.replicas[&leader].leadership().borrow();
        matches!(seems, Leadership::Following { .. }).then_some(())
    })
    .await;
    hold(false);
    drop(pending);
    let (_, successor) = cluster.leader().await;
    let terms = successor.epoch.0 - leadership.epoch.0;
    assert!(terms <= 4, "{terms} terms: each of the two asks once while disks hang, and perhaps once more");
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn replica_operations_fail_with_a_stopped_error_after_shutdown() {
    let cluster = Cluster::running(1).await;
    let replica = cluster.replicas[&1].clone();
    let mut outcomes = replica.outcomes();
    cluster.shutdown().await;
    assert_eq!(replica.confirm_leadership().await, Err(NotLeading::Stopped));
    assert_eq!(replica.propose(&entry(Epoch(1))).await.err(), Some(ProposeError::Stopped));
    assert_eq!(outcomes.next().await, Err(Gap::Stopped));
}
