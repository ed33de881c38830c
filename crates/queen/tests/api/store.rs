//! The store's status, adopting a replaced store, and pruning the objects of other clusters.

use std::sync::Arc;

use antfarm_api::StoreStatus;
use antfarm_api::views::{InheritedView, NamespaceView, StoreView};
use antfarm_env::Env;
use antfarm_model::{Fence, GraphNo, Namespace, NodeNo, ObjectKey, StoreMarker};
use antfarm_store::{Heartbeat, MemoryBackend};
use axum::body::Body;
use axum::http::{Request, Response};

use crate::cluster::Cluster;
use crate::producer::{Producer, assert_refused, get, json, marker, send, store, wait_for};

const OTHER: Namespace = Namespace([1, 2]);

async fn status(cluster: &Cluster, queen: usize) -> StoreView {
    json(get(cluster, queen, "/v1/store").await).await.expect("it has a leader")
}

async fn prune(cluster: &Cluster, queen: usize, namespace: Namespace, body: &'static str) -> Response<Body> {
    send(cluster, queen, Request::post(format!("/v1/store/inherited/{namespace}/prune")), body).await
}

/// Writes another cluster's marker, a heartbeat of this age, and 10 bytes for each of the graphs 1 and 2.
async fn write_other_cluster(cluster: &Cluster, backend: &MemoryBackend, age_ms: u64) {
    let (store, now_ms) = (store(cluster, backend), Env::new(cluster.clocks.without_stalls()).wall_ms());
    store.write_marker(StoreMarker { namespace: OTHER, id: 1 }).await.expect("it is available");
    let heartbeat = Heartbeat { wall_ms: now_ms - age_ms, inherited: Vec::new() };
    store.write_heartbeat(OTHER, &heartbeat).await.expect("it is available");
    for graph in [GraphNo(1), GraphNo(2)] {
        let key = ObjectKey { namespace: OTHER, graph, node: NodeNo(0), index: 0, fence: Fence(1) };
        store.put_log(key, "0123456789".into()).await.expect("it is available");
    }
}

fn other_keys(backend: &MemoryBackend) -> Vec<String> {
    backend.keys().into_iter().filter(|key| key.starts_with(&OTHER.to_string())).collect()
}

#[tokio::test(start_paused = true)]
async fn every_queen_shows_the_store_of_the_leader_and_the_foragers() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(3, &backend, &[("limits.bundle_bytes", "1MiB")]).await;
    let producer = Producer::connect(&cluster, &backend).await;
    for queen in 1..=3 {
        let is_settled = |view: &StoreView| view.status() == StoreStatus::Same && !view.foragers.is_empty();
        let view = wait_for(async || Some(status(&cluster, queen).await).filter(is_settled)).await;
        assert_eq!((view.url.as_deref(), view.bundle_limit_bytes), (Some("memory://store"), 1 << 20));
        assert_eq!(view.namespace, Some(producer.marker.namespace.to_string()));
        assert_eq!((view.foragers[0].name.as_str(), view.foragers[0].status()), ("f", StoreStatus::Same));
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_store_the_status_says_so_and_changes_name_the_setting() {
    let cluster = Cluster::of(1, &[]).await;
    let view = status(&cluster, 1).await;
    assert_eq!((view.status(), view.url), (StoreStatus::Unconfigured, None));
    assert_refused(send(&cluster, 1, Request::post("/v1/store/adopt"), "").await, "no-store", "store.url").await;
    assert_refused(prune(&cluster, 1, OTHER, "").await, "no-store", "store.url").await;
}

#[tokio::test(start_paused = true)]
async fn a_replaced_store_cannot_be_pruned_until_it_is_adopted_and_a_repeated_adoption_changes_nothing() {
    let mut cluster = Cluster::with_store(1, &MemoryBackend::default(), &[]).await;
    let (first, replacement) = (marker(&cluster).await, MemoryBackend::default());
    write_other_cluster(&cluster, &replacement, 3_600_000).await;
    cluster.stop(1).await;
    cluster.options(1).set_store_backend(Some(Arc::new(replacement.clone())));
    cluster.start(1).await;
    wait_for(async || (cluster.client().store().await.ok()?.status() == StoreStatus::Different).then_some(())).await;
    assert_refused(prune(&cluster, 1, OTHER, "").await, "store-unavailable", "antfarm store adopt").await;

    let mut markers = Vec::new();
    for _ in 0..2 {
        let request = Request::post("/v1/store/adopt").header("idempotency-key", "k");
        let view: StoreView = json(send(&cluster, 1, request, "").await).await.expect("it is adopted");
        assert_eq!(view.status(), StoreStatus::Same);
        markers.push(marker(&cluster).await);
    }
    assert!(markers[0] != first && markers[0] == markers[1], "{first:?}, then {markers:?}");
    assert_eq!(prune(&cluster, 1, OTHER, "").await.status(), 200);
    assert_eq!(other_keys(&replacement), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_prune_deletes_what_its_preview_counts_and_keeps_the_graphs_in_the_state() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(3, &backend, &[]).await;
    let (own, follower) = (marker(&cluster).await, cluster.followers().await[0]);
    assert_eq!(cluster.submit("g").await.number, 1);
    write_other_cluster(&cluster, &backend, 11 * 60_000).await;

    let preview: InheritedView = json(get(&cluster, follower, "/v1/store/inherited").await).await.expect("it responds");
    let [preview] = <[NamespaceView; 1]>::try_from(preview.namespaces).expect("only the other cluster");
    assert_eq!((preview.objects, preview.kept_objects, preview.kept_bytes, preview.active), (3, 1, 10, false));
    assert_eq!(other_keys(&backend).len(), 4);
    assert_eq!(json(prune(&cluster, follower, OTHER, "").await).await, Ok(preview));
    let left = other_keys(&backend);
    assert!(left.len() == 1 && left[0].contains("/graphs/1/"), "{left:?}");

    assert_refused(prune(&cluster, follower, own.namespace, r#"{"force": true}"#).await, "conflict", "this cluster")
        .await;
    assert!(store(&cluster, &backend).has_marker(own).await.expect("it is available"));
}

#[tokio::test(start_paused = true)]
async fn the_objects_of_an_active_cluster_are_pruned_only_by_force() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    marker(&cluster).await;
    write_other_cluster(&cluster, &backend, 9 * 60_000).await;
    assert_refused(prune(&cluster, 1, OTHER, "").await, "confirmation-required", "--force").await;
    assert_eq!(other_keys(&backend).len(), 4);
    assert_eq!(prune(&cluster, 1, OTHER, r#"{"force": true}"#).await.status(), 200);
    assert_eq!(other_keys(&backend), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_objects_that_an_active_cluster_has_inherited_are_not_pruned() {
    let (backend, restored) = (MemoryBackend::default(), Namespace([3, 4]));
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    marker(&cluster).await;
    write_other_cluster(&cluster, &backend, 3_600_000).await;
    let (store, now_ms) = (store(&cluster, &backend), Env::new(cluster.clocks.without_stalls()).wall_ms());
    let heartbeat = |wall_ms| Heartbeat { wall_ms, inherited: vec![OTHER] };
    store.write_heartbeat(restored, &heartbeat(now_ms)).await.expect("it is available");
    assert_refused(prune(&cluster, 1, OTHER, "").await, "confirmation-required", &restored.to_string()).await;
    assert_eq!(other_keys(&backend).len(), 4);

    store.write_heartbeat(restored, &heartbeat(now_ms - 11 * 60_000)).await.expect("it is available");
    assert_eq!(prune(&cluster, 1, OTHER, "").await.status(), 200);
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_quorum_prunes_nothing_and_no_queen_previews_from_stale_state() {
    let backend = MemoryBackend::default();
    let mut cluster = Cluster::with_store(3, &backend, &[]).await;
    marker(&cluster).await;
    write_other_cluster(&cluster, &backend, 3_600_000).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    assert_eq!(get(&cluster, followers[0], "/v1/store/inherited?consistency=stale").await.status(), 503);
    for follower in followers {
        cluster.stop(follower).await;
    }
    assert_eq!(prune(&cluster, leader, OTHER, r#"{"force": true}"#).await.status(), 503);
    assert_eq!(other_keys(&backend).len(), 4);
}

#[tokio::test(start_paused = true)]
async fn checks_of_a_working_store_write_to_it_at_most_once_a_second() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    let (namespace, store) = (marker(&cluster).await.namespace, store(&cluster, &backend));
    let mut written = Vec::new();
    for pause_ms in [5_000, 100, 100, 1_000] {
        tokio::time::sleep(std::time::Duration::from_millis(pause_ms)).await;
        assert_eq!(cluster.client().check_store().await.expect("it responds").status(), StoreStatus::Same);
        written.push(store.heartbeat(namespace).await.expect("it is available"));
    }
    written.dedup();
    assert_eq!(written.len(), 2, "{written:?}");
}
