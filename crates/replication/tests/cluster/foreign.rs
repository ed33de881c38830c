//! Tests that replicas of another cluster with the same name are refused, with and without unique ids.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{FeatureLevel, MemberId};
use antfarm_replication::{Change, Replica, ReplicaConfig};
use antfarm_scheduler::{Command, Entry};

use crate::harness::{Cluster, Storage, add, address, entry, eventually, member, name, remove};

/// Pairs of unique cluster ids: that of the cluster under test, and that of the other cluster's replica.
const UIDS: [(Option<u64>, Option<u64>); 4] = [(None, None), (Some(1), None), (None, Some(2)), (Some(1), Some(2))];

/// Long enough for several handshakes after a refusal.
const HANDSHAKE_RETRY_PERIOD: Duration = Duration::from_secs(5);

async fn set_uid(leader: &Replica, uid: Option<u64>) {
    let leadership = eventually("it leads", async || leader.confirm_leadership().await.ok()).await;
    let raise = |uid| vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, Command::SetClusterUid([uid; 2])];
    let entry = Entry { commands: uid.map_or_default(raise), ..entry(leadership.epoch) };
    leader.propose(&entry).await.expect("it is queued").await.expect("it commits");
}

async fn cluster_with(uid: Option<u64>) -> (Cluster, Replica) {
    let cluster = Cluster::running(3).await;
    let leader = cluster.replicas[&cluster.leader().await.0].clone();
    set_uid(&leader, uid).await;
    (cluster, leader)
}

/// Starts a separate single-member cluster at the address of member 4.
async fn foreign(cluster: &Cluster, id: u64, uid: Option<u64>) -> Replica {
    let config =
        ReplicaConfig::new(name("ants"), MemberId(id), address(4), BTreeMap::from([(MemberId(id), member(4))]));
    let replica = cluster.start_replica(config, Storage::empty()).await.expect("it starts");
    set_uid(&replica, uid).await;
    replica
}

#[tokio::test(start_paused = true)]
async fn a_replica_with_another_clusters_data_is_refused_but_can_join_once_wiped() {
    for (ours, theirs) in UIDS {
        let (mut cluster, leader) = cluster_with(ours).await;
        for id in [1, 2, 4] {
            let foreign = foreign(&cluster, id, theirs).await;
            let error = leader.check_not_foreign(&address(4)).await.expect_err("it is foreign").to_string();
            assert!(error.contains("another cluster") && error.contains("empty data directory"), "{error}");
            foreign.shutdown().await;
        }
        cluster.grow(4).await;
        leader.check_not_foreign(&address(4)).await.expect("adding a member again is safe");
        cluster.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn two_clusters_that_add_each_others_members_do_not_replicate_to_each_other() {
    for (ours, theirs) in UIDS {
        let (cluster, leader) = cluster_with(ours).await;
        let foreign = foreign(&cluster, 4, theirs).await;
        let before = foreign.status();
        cluster.change(add(4)).await.expect("nothing checks here");
        tokio::time::sleep(HANDSHAKE_RETRY_PERIOD).await;
        assert_eq!((foreign.status().term, foreign.status().members.len()), (before.term, 1));
        assert_eq!(leader.status().members[&MemberId(4)].matched_index, None, "{ours:?}, {theirs:?}");

        // Member 4 of the other cluster must not conclude that it was removed.
        cluster.change(remove(4)).await.expect("it has no vote");
        let id = MemberId(1);
        foreign.change_membership(&Change::Add { id, member: member(1) }).await.expect("nothing checks here");
        tokio::time::sleep(HANDSHAKE_RETRY_PERIOD).await;
        assert!(!foreign.has_failed(), "{ours:?}, {theirs:?}");
        assert_eq!(foreign.status().members[&id].matched_index, None);
        cluster.assert_converges(cluster.commit().await).await;
        foreign.shutdown().await;
        cluster.shutdown().await;
    }
}
