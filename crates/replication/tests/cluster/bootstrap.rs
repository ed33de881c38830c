//! Tests of cluster bootstrap.

use antfarm_model::MemberId;

use crate::harness::{Cluster, eventually};

#[tokio::test(start_paused = true)]
async fn a_cluster_bootstraps_only_when_all_initial_members_are_running() {
    let mut cluster = Cluster::new(3);
    cluster.start(1).await.expect("a member starts");
    cluster.start(2).await.expect("a member starts");
    eventually("the two have met", async || {
        let clocks = cluster.replicas[&1].status();
        (clocks.members.is_empty() && has_recorded_disk(&cluster, 1, 2)).then_some(())
    })
    .await;
    assert!(cluster.replicas.values().all(|replica| !replica.status().initialised));
    cluster.start(3).await.expect("a member starts");
    let (_, leadership) = cluster.leader().await;
    cluster.assert_converges(leadership.index).await;
    assert!(cluster.replicas.values().all(|replica| replica.status().initialised));
    cluster.shutdown().await;
}

/// Whether `member` has recorded the disk id of `other`.
fn has_recorded_disk(cluster: &Cluster, member: u64, other: u64) -> bool {
    use antfarm_storage::{Fact, LogEngine};
    cluster.storages[&member].engine.fact(Fact::PeerDisk(other)).is_some()
}

#[tokio::test(start_paused = true)]
async fn a_cluster_does_not_bootstrap_if_its_members_disagree_on_the_initial_membership() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| {
        if config.member == MemberId(3) {
            config.initial_members.remove(&MemberId(1));
        }
    };
    cluster.start_all().await;
    eventually("all have met", async || {
        [(1, 2), (1, 3), (2, 3)].into_iter().all(|(one, other)| has_recorded_disk(&cluster, one, other)).then_some(())
    })
    .await;
    assert!(cluster.replicas.values().all(|replica| !replica.status().initialised));
    cluster.shutdown().await;
}
