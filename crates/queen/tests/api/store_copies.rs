//! A copy of the store is told from the live one, and a store that lacks outputs is reported.

use std::sync::Arc;
use std::time::Duration;

use antfarm_api::{AlarmName, StoreStatus};
use antfarm_model::{FeatureLevel, ProtocolLevel, StoreMarker};
use antfarm_protocol::Extension;
use antfarm_scheduler::State;
use antfarm_store::{Backend, MemoryBackend};
use tokio::time::sleep;

use crate::alarms::{alarms, wait_until_raised};
use crate::cluster::Cluster;
use crate::forager::{Forager, hello};
use crate::leader_store::produce;
use crate::producer::{LONG_LEASE, marker, one_file, submit, wait_for};

/// Longer than the intervals between renewals, and between examinations of an incomplete graph.
const INTERVAL: Duration = Duration::from_secs(35);

/// Copies the objects whose keys `select` accepts.
async fn copy(from: &MemoryBackend, to: &MemoryBackend, select: impl Fn(&str) -> bool) {
    for key in from.keys().iter().filter(|key| select(key)) {
        let bytes = from.get(key, None, u64::MAX).await.expect("it is available").expect("it was listed");
        to.put(key, bytes).await.expect("it is available");
    }
}

async fn restart_on(cluster: &mut Cluster, queen: usize, backend: &MemoryBackend) {
    cluster.stop(queen).await;
    cluster.options(queen).set_store_backend(Some(Arc::new(backend.clone())));
    cluster.start(queen).await;
}

async fn named_marker(forager: &mut Forager) -> StoreMarker {
    loop {
        if let Some(Extension::ClusterStore(named)) = forager.frame().await.0 {
            return named.marker;
        }
    }
}

async fn has_mismatch(cluster: &Cluster) -> bool {
    alarms(cluster, 1).await.iter().any(|alarm| alarm.name == AlarmName::StoreMismatch.as_str())
}

#[tokio::test(start_paused = true)]
async fn a_leader_on_an_outdated_copy_writes_nothing_and_the_preview_counts_a_graph_that_it_has_in_part() {
    let (live, other) = (MemoryBackend::default(), MemoryBackend::default());
    let mut cluster = Cluster::with_store(1, &live, &LONG_LEASE).await;
    let (mut producer, _) = produce(&cluster, &live).await;
    submit(&cluster, "{id: two, nodes: {a: {tool: echo, outputs: out}, b: {tool: echo, outputs: out}}}").await;
    let attempts = producer.assignments(2).await;
    producer.succeed(&cluster, attempts[0], one_file).await;
    copy(&live, &other, |_| true).await;
    producer.succeed(&cluster, attempts[1], one_file).await;
    sleep(INTERVAL).await;

    let copied = other.keys();
    restart_on(&mut cluster, 1, &other).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::StoreMismatch, Some(1)).await;
    assert!(alarm.message.contains("is an outdated copy"), "{alarm:?}");
    sleep(INTERVAL).await;
    assert_eq!(other.keys(), copied);
    let lost = async || cluster.client().preview_adoption().await.expect("it responds").lost_graphs;
    assert_eq!(lost().await, 1);
    let refusal = cluster.client().adopt_store().await.expect_err("it is incomplete");
    assert!(refusal.to_string().contains("repeat the copy"), "{refusal}");
    copy(&live, &other, |key| !key.contains("/markers/")).await;
    let block = other.keys().into_iter().find(|key| key.ends_with("/0")).expect("it has outputs");
    other.put(&block, "r".into()).await.expect("it is available");
    assert_eq!(lost().await, 1, "a block is truncated");
    copy(&live, &other, |key| key == block).await;
    assert_eq!(lost().await, 0);
    assert_eq!(cluster.client().adopt_store().await.expect("nobody sees the other").status(), StoreStatus::Same);
}

#[tokio::test(start_paused = true)]
async fn a_current_copy_that_lacks_outputs_raises_an_alarm_until_they_are_copied_or_given_up() {
    for is_given_up in [false, true] {
        let (live, other) = (MemoryBackend::default(), MemoryBackend::default());
        let mut cluster = Cluster::with_store(1, &live, &LONG_LEASE).await;
        let _producer = produce(&cluster, &live).await;
        copy(&live, &other, |key| !key.contains("/graphs/")).await;
        restart_on(&mut cluster, 1, &other).await;
        let alarm = wait_until_raised(&cluster, 1, AlarmName::StoreMismatch, Some(1)).await;
        assert!(alarm.message.contains("that the store lacks: 1 (g)"), "{alarm:?}");
        assert_eq!(cluster.client().store().await.expect("it responds").status(), StoreStatus::Different);

        if is_given_up {
            cluster.client().adopt_store().await.expect("it is writable");
            assert_eq!(cluster.client().check_store().await.expect("it responds").status(), StoreStatus::Same);
        } else {
            copy(&live, &other, |key| key.contains("/graphs/")).await;
        }
        sleep(INTERVAL).await;
        assert!(!has_mismatch(&cluster).await, "given up: {is_given_up}");
        restart_on(&mut cluster, 1, &other).await;
        sleep(INTERVAL).await;
        assert!(!has_mismatch(&cluster).await, "given up: {is_given_up}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_forager_is_named_the_latest_renewal_at_once_and_an_old_one_keeps_working_with_the_first_marker() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let (mut producer, _) = produce(&cluster, &backend).await;
    sleep(INTERVAL).await;
    assert_eq!(named_marker(&mut producer.forager).await, producer.marker);
    submit(&cluster, "{id: next, nodes: {a: {tool: echo, outputs: out}}}").await;
    assert_eq!(producer.assignments(1).await.len(), 1);

    let mut new = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V4).await;
    new.send(hello("new")).await;
    assert_eq!(named_marker(&mut new).await, producer.marker.renewed());
}

#[tokio::test(start_paused = true)]
async fn the_marker_is_renewed_only_after_the_upgrade() {
    let backend = MemoryBackend::default();
    let mut cluster = Cluster::starting_with_store(&[FeatureLevel::V3], &[], None, Some(&backend)).await;
    let first = marker(&cluster).await;
    restart_on(&mut cluster, 1, &backend).await;
    sleep(INTERVAL).await;
    let current = || cluster.queen(1).read(State::store_marker);
    assert_eq!(current(), Some(first));
    cluster.client().upgrade().await.expect("the queen supports the level");
    wait_for(async || current().filter(|marker: &StoreMarker| marker.supersedes(first))).await;
}

#[tokio::test(start_paused = true)]
async fn an_adoption_publishes_the_head_that_a_copy_has_skipped() {
    let (live, other) = (MemoryBackend::default(), MemoryBackend::default());
    let mut cluster = Cluster::with_store(1, &live, &[("retention.finished", "1s")]).await;
    let _producer = produce(&cluster, &live).await;
    let head = wait_for(async || live.keys().into_iter().find(|key| key.ends_with("graphs.head"))).await;
    copy(&live, &other, |key| !key.contains("/markers/") && key != head).await;
    restart_on(&mut cluster, 1, &other).await;
    cluster.client().adopt_store().await.expect("it is complete");
    assert_eq!(other.get(&head, None, u64::MAX).await, live.get(&head, None, u64::MAX).await);
}
