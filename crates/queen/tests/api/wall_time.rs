//! Cluster time follows the voters' wall clocks. Clocks that disagree are tested in the simulator.

use std::time::Duration;

use antfarm_env::Environment as _;
use antfarm_model::{FeatureLevel, WallTime};

use crate::cluster::Cluster;

const YEAR_MS: u64 = 365 * 86_400_000;

/// Waits for the leader to correct its clock, then returns the difference between cluster time and the wall clocks in
/// seconds.
async fn error_secs(cluster: &Cluster, graph: &str) -> u64 {
    tokio::time::sleep(Duration::from_secs(3)).await;
    let submitted_at: WallTime = cluster.submit(graph).await.submitted_at.parse().expect("it is a time");
    submitted_at.0.abs_diff(cluster.clocks.wall_ms()) / 1_000
}

#[tokio::test(start_paused = true)]
async fn cluster_time_follows_the_clocks_a_year_forward_and_back_without_removing_finished_graphs() {
    let mut cluster = Cluster::of(3, &[]).await;
    cluster.submit("ended").await;
    cluster.client().cancel_graph("ended", None).await.expect("it runs");
    cluster.stop(cluster.followers().await[0]).await;
    let term = cluster.client().show_cluster().await.expect("it responds").term;
    for (graph, error_ms) in [("ahead", YEAR_MS), ("back", 0)] {
        cluster.clocks.set_wall_error(error_ms);
        assert_eq!(error_secs(&cluster, graph).await, 0, "{graph}");
    }
    assert_eq!(cluster.client().show_cluster().await.expect("it responds").term, term);
    cluster.client().show_graph("ended").await.expect("retention counts elapsed time");
}

#[tokio::test(start_paused = true)]
async fn after_the_clock_is_set_back_a_new_leader_rewinds_cluster_time_before_its_first_write() {
    let mut cluster = Cluster::of(1, &[]).await;
    cluster.clocks.set_wall_error(YEAR_MS);
    assert_eq!(error_secs(&cluster, "ahead").await, 0);
    cluster.clocks.set_wall_error(0);
    cluster.cut_power().await;
    let submitted_at: WallTime = cluster.submit("back").await.submitted_at.parse().expect("it is a time");
    assert!(submitted_at.0 <= cluster.clocks.wall_ms() + 1);
}

#[tokio::test(start_paused = true)]
async fn cluster_time_cannot_move_back_until_the_cluster_is_upgraded_from_feature_level_1() {
    let mut cluster = Cluster::with_levels(&[FeatureLevel::V1], &[]).await;
    cluster.stop(1).await;
    cluster.start(1).await;
    cluster.submit("today").await;
    cluster.clocks.set_wall_error(YEAR_MS);
    assert_eq!(error_secs(&cluster, "ahead").await, 0);
    cluster.clocks.set_wall_error(0);
    assert!(error_secs(&cluster, "held").await > YEAR_MS / 1_000 - 10);
    cluster.client().upgrade().await.expect("the queen supports level 2");
    assert_eq!(error_secs(&cluster, "back").await, 0);
}
