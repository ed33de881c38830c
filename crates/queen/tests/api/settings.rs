//! Replicated settings follow a majority of the configuration files, and a change never cuts a lease short.

use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_model::{FeatureLevel, Span};
use antfarm_queen::Size;
use tokio::time::{Instant, sleep, timeout};

use crate::alarms::wait_until_raised;
use crate::cluster::{Cluster, WAIT_TIMEOUT, read, tick};
use crate::forager::{Forager, hello};
use crate::producer::wait_for;

async fn wait_for_stored_ttl(cluster: &Cluster, secs: u64) {
    let ttl = || cluster.stored_settings(1).map(|settings| settings.policy.lease_ttl);
    let stored = async {
        while ttl() != Some(Span::from_secs(secs)) {
            tick().await;
        }
    };
    timeout(WAIT_TIMEOUT, stored).await.unwrap_or_else(|_| panic!("the stored lease is {:?}", ttl()));
}

async fn lease_of_new_forager(cluster: &Cluster, name: &str) -> Duration {
    let (mut forager, _) = Forager::registered(cluster, hello(name)).await;
    Duration::from_millis(forager.heartbeat().await.0.lease_ms.expect("a lease"))
}

async fn make_leader(cluster: &Cluster, id: u64) {
    cluster.client().transfer(Some(id)).await.expect("leadership moves");
}

#[tokio::test(start_paused = true)]
async fn shortening_the_lease_ttl_by_rolling_restart_does_not_cut_existing_leases_short() {
    let mut cluster = Cluster::of(3, &[("lease.ttl", "30s")]).await;
    let ends_at = lease_of_new_forager(&cluster, "f").await;
    let ends_at = Instant::now() + ends_at;
    for id in 1..=3 {
        cluster.restart_with(id, |config| config.lease.ttl = Span::from_secs(4)).await;
        cluster.submit(&format!("g{id}")).await;
    }
    wait_for_stored_ttl(&cluster, 4).await;
    assert!(lease_of_new_forager(&cluster, "new").await <= Duration::from_secs(4));
    while !read(&cluster.client(), "/v1/foragers/f").await.expect("registered").text().contains("\"lost\"") {
        assert!(Instant::now() < ends_at + WAIT_TIMEOUT, "the forager is never lost");
        sleep(Duration::from_millis(500)).await;
    }
    assert!(Instant::now() > ends_at, "lost {:?} before its lease ended", ends_at - Instant::now());
}

#[tokio::test(start_paused = true)]
async fn changed_settings_take_effect_only_when_a_majority_of_voters_has_them() {
    let mut cluster = Cluster::of(3, &[]).await;
    cluster.restart_with(1, |config| config.lease.ttl = Span::from_secs(60)).await;
    make_leader(&cluster, 1).await;
    sleep(Duration::from_secs(6)).await;
    assert!(lease_of_new_forager(&cluster, "f").await <= Duration::from_secs(10));
    let status = read(&cluster.client(), "/v1/cluster").await.expect("a queen responds");
    assert!(status.text().contains("lease.ttl is 1m instead of 10s"), "{}", status.text());

    cluster.restart_with(2, |config| config.lease.ttl = Span::from_secs(60)).await;
    wait_for_stored_ttl(&cluster, 60).await;
    assert!(lease_of_new_forager(&cluster, "g").await > Duration::from_secs(50));
}

#[tokio::test(start_paused = true)]
async fn a_queen_configured_with_lower_limits_still_applies_the_clusters_replicated_limits() {
    let mut cluster = Cluster::of(3, &[]).await;
    let lower = |config: &mut antfarm_queen::QueenConfig| {
        let limits = &mut config.limits;
        (limits.graph_bytes, limits.result_bytes, limits.nodes) = (Size(1 << 10), Size(1 << 10), 1);
        (limits.entry_bytes, limits.frame_bytes) = (Size(64 << 10), Size(128 << 10));
    };
    cluster.restart_with(1, lower).await;
    for leader in [1, 2] {
        make_leader(&cluster, leader).await;
        let node = format!(r#"{{"tool": "echo", "args": "{}"}}"#, "x".repeat(100_000));
        let graph = format!(r#"{{"id": "g{leader}", "nodes": {{"a": {node}, "b": {node}}}}}"#);
        cluster.client_of(&[1]).submit_graph(graph, "application/json").await.expect("within the cluster's limits");
    }
}

#[tokio::test(start_paused = true)]
async fn raising_the_feature_level_replicates_the_settings_in_use() {
    let levels = [FeatureLevel::V1, FeatureLevel::LATEST, FeatureLevel::LATEST];
    let mut cluster = Cluster::with_levels(&levels, &[("lease.ttl", "30s")]).await;
    cluster.restart_with(1, |_| {}).await;
    assert_eq!(cluster.stored_settings(2), None);
    cluster.client().upgrade().await.expect("all queens support level 2");
    wait_for_stored_ttl(&cluster, 30).await;
}

async fn wait_for_failed_retention(cluster: &Cluster, expected: &str) {
    let (client, entry) = (cluster.client(), format!(r#""retention.failed":"{expected}""#));
    wait_for(async || read(&client, "/v1/cluster").await.ok().filter(|status| status.text().contains(&entry))).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_keeps_failed_graphs_for_a_week_whenever_its_files_do_not_say_otherwise() {
    let mut cluster = Cluster::of(1, &[]).await;
    wait_for_failed_retention(&cluster, "7d").await;
    for (configured, expected) in [(Some(Span::from_secs(2 * 24 * 3_600)), "2d"), (None, "7d")] {
        cluster.options(1).failed_retention = configured;
        cluster.restart_with(1, |_| {}).await;
        wait_for_failed_retention(&cluster, expected).await;
    }
    cluster.restart_with(1, |config| config.retention.finished = Span::from_secs(5)).await;
    wait_for_failed_retention(&cluster, "5s").await;
}

#[tokio::test(start_paused = true)]
async fn an_upgraded_cluster_keeps_failed_graphs_longer_only_when_a_majority_sets_it() {
    let mut cluster = Cluster::with_levels(&[FeatureLevel::V3, FeatureLevel::LATEST, FeatureLevel::LATEST], &[]).await;
    let set = async |cluster: &mut Cluster, id| {
        cluster.options(id).failed_retention = Some(Span::from_secs(3 * 24 * 3_600));
        cluster.restart_with(id, |_| {}).await;
    };
    set(&mut cluster, 1).await;
    cluster.client().upgrade().await.expect("all queens support level 4");
    make_leader(&cluster, 1).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::SettingsDiffer, Some(1)).await;
    assert!(alarm.message.contains("retention.failed is 3d instead of unset"), "{alarm:?}");
    wait_for_failed_retention(&cluster, "1d").await;
    set(&mut cluster, 2).await;
    wait_for_failed_retention(&cluster, "3d").await;
}
