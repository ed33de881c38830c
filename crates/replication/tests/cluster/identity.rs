//! Tests that members that lost their data, and members of other clusters, are refused.

use antfarm_model::MemberId;
use antfarm_replication::{Failure, ReplicaConfig, StartError};

use crate::harness::{Cluster, Storage, TEST_TIMEOUT, address, eventually, members, name};

#[tokio::test(start_paused = true)]
async fn a_member_that_lost_its_disk_is_refused_with_advice_to_rejoin_under_a_new_id() {
    let mut cluster = Cluster::running(3).await;
    let index = cluster.commit().await;
    cluster.assert_converges(index).await;
    let (leader, _) = cluster.leader().await;
    let wiped = (1..=3).find(|id| *id != leader).expect("there are others");
    cluster.crash(wiped).await;
    cluster.storages.insert(wiped, Storage::empty());
    cluster.start(wiped).await.expect("an empty member starts");
    let failure = tokio::time::timeout(TEST_TIMEOUT, cluster.replicas[&wiped].failed()).await;
    let Ok(Failure::Refused { reason, .. }) = failure else { panic!("it must be refused: {failure:?}") };
    assert_eq!(
        reason,
        format!("member {wiped} came back with another disk; remove it and add it under a new member id")
    );
    let status = cluster.replicas[&wiped].status();
    assert!(!status.initialised && status.last_index.0 == 0, "it got nothing and gave nothing: {status:?}");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_wiped_member_does_not_count_towards_a_quorum() {
    let mut cluster = Cluster::running(3).await;
    let index = cluster.commit().await;
    cluster.assert_converges(index).await;
    for id in [2, 3] {
        cluster.crash(id).await;
    }
    cluster.storages.insert(2, Storage::empty());
    cluster.start(2).await.expect("an empty member starts");
    tokio::time::timeout(TEST_TIMEOUT, cluster.replicas[&2].failed()).await.expect("it is refused");
    assert!(cluster.replicas[&1].confirm_leadership().await.is_err(), "one of three is no quorum");
    cluster.start(3).await.expect("a member comes back");
    cluster.leader_among(|id| id != 2).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_of_another_cluster_is_refused() {
    let cluster = Cluster::running(3).await;
    let mut all = members(4);
    all.retain(|id, _| *id == MemberId(1) || *id == MemberId(4));
    let config = ReplicaConfig::new(name("bees"), MemberId(4), address(4), all);
    let replica = cluster.start_replica(config, Storage::empty()).await.expect("it starts");
    let failure = tokio::time::timeout(TEST_TIMEOUT, replica.failed()).await;
    let Ok(Failure::Refused { member, reason }) = failure else { panic!("it must be refused: {failure:?}") };
    assert_eq!((member, reason.as_str()), (MemberId(1), "it belongs to cluster bees, this one to ants"));
    replica.shutdown().await;
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_refuses_the_data_directory_of_another_cluster_or_member() {
    let mut cluster = Cluster::running(1).await;
    cluster.crash(1).await;
    cluster.configure = |config| config.cluster = name("bees");
    assert!(matches!(cluster.start(1).await, Err(StartError::OtherCluster { .. })));
    cluster.configure = |config| config.member = MemberId(2);
    assert!(matches!(cluster.start(1).await, Err(StartError::OtherMember { .. })));
    cluster.configure = |_| ();
    cluster.start(1).await.expect("with its own names it starts");
    eventually("it leads", async || cluster.replicas[&1].confirm_leadership().await.ok()).await;
    cluster.shutdown().await;
}
