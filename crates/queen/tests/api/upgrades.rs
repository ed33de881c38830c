//! The feature level rises only on request, and only when every member supports it.

use antfarm_model::FeatureLevel;

use crate::cluster::{Cluster, http, raft, refused};

const OLD: FeatureLevel = FeatureLevel::V1;
const NEW: FeatureLevel = FeatureLevel::V2;

async fn level(cluster: &Cluster) -> u16 {
    cluster.client_of(&[cluster.leader().await]).cluster_status().await.expect("it responds").feature_level
}

async fn assert_refused(cluster: &Cluster, reason: &str) {
    let problem = refused(cluster.client().upgrade().await).expect_err("a member is in the way");
    assert!(problem.status == 409 && problem.detail.contains(reason), "{problem}");
    assert_eq!(level(cluster).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_starts_at_the_highest_common_level() {
    for (levels, expected) in [(&[NEW][..], 2), (&[NEW; 3], 2), (&[OLD, NEW, NEW], 1), (&[NEW, NEW, OLD], 1)] {
        assert_eq!(level(&Cluster::with_levels(levels, &[]).await).await, expected, "{levels:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_or_unreachable_member_blocks_the_upgrade_even_as_a_learner() {
    let mut cluster = Cluster::with_levels(&[NEW, NEW, OLD], &[]).await;
    let versions = cluster.client().cluster_status().await.expect("it responds").versions;
    assert_eq!(versions.iter().map(|member| member.max_feature_level).collect::<Vec<_>>(), [2, 2, 1]);
    assert_refused(&cluster, "queen 3 supports only feature level 1").await;
    cluster.stop(3).await;
    assert_refused(&cluster, "queen 3 is unreachable").await;
    cluster.start(3).await;

    let learner = cluster.join().await;
    cluster.client().add_member(4, &http(learner), &raft(learner)).await.expect("it is new");
    cluster.stop(learner).await;
    cluster.start_with_level(learner, OLD).await;
    assert_refused(&cluster, "queen 4 supports only feature level 1").await;
    cluster.client().remove_member(4, false).await.expect("it has no vote");

    for previous in [1, 2] {
        let upgraded = cluster.client().upgrade().await.expect("every member supports level 2");
        assert_eq!((upgraded.previous_feature_level, upgraded.feature_level), (previous, 2));
    }
    cluster.cut_power().await;
    cluster.submit("after").await;
    assert_eq!(level(&cluster).await, 2);
}

#[tokio::test(start_paused = true)]
async fn an_old_build_stops_at_a_newer_entry_or_snapshot() {
    for graphs in [0, 100] {
        let mut cluster = Cluster::of(3, &[("storage.snapshot_floor", "1KiB"), ("storage.entries_kept", "16")]).await;
        for number in 0..graphs {
            cluster.submit(&format!("g{number}")).await;
        }
        let old = cluster.join().await;
        cluster.stop(old).await;
        cluster.start_with_level(old, OLD).await;
        cluster.client().add_member(4, &http(old), &raft(old)).await.expect("it is new");
        let failure = cluster.failed(old).await;
        assert!(failure.contains("format version 2") && failure.contains("run a newer version"), "{failure}");
        cluster.submit("the-others-continue").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_gets_its_unique_id_with_level_2_and_keeps_it() {
    let uid = async |cluster: &Cluster| cluster.client().cluster_status().await.expect("it responds").cluster_uid;
    let mut cluster = Cluster::with_levels(&[OLD], &[]).await;
    cluster.cut_power().await;
    cluster.submit("before").await;
    assert_eq!(uid(&cluster).await, None);
    cluster.client().upgrade().await.expect("the queen supports level 2");
    let upgraded = uid(&cluster).await.expect("the upgrade sets it");
    assert_ne!(upgraded, uid(&Cluster::of(1, &[]).await).await.expect("bootstrap sets it"));
    cluster.cut_power().await;
    cluster.submit("after").await;
    assert_eq!(uid(&cluster).await, Some(upgraded));
}
