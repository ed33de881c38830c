//! The leader's marker, heartbeat and deletions in the object store, and the alarms about the store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_model::{Fence, GraphNo, Namespace, ObjectKey};
use antfarm_protocol::{Accept, AttemptRef, FailureKind, Outcome, TaskResult};
use antfarm_scheduler::State;
use antfarm_store::{Backend, MemoryBackend};
use tokio::time::sleep;

use crate::alarms::{wait_until_cleared, wait_until_raised};
use crate::bundles::post;
use crate::cluster::Cluster;
use crate::metrics::metric;
use crate::producer::{LONG_LEASE, Producer, committed, marker, one_file, store, submit, wait_for};

const ONE_NODE: &str = "{id: g, nodes: {a: {tool: echo, outputs: out}}}";

/// Longer than the interval between sweeps without a hint.
const SWEEP_INTERVAL: Duration = Duration::from_secs(65);

/// The keys of all graphs' objects, in every namespace.
fn objects(backend: &MemoryBackend) -> Vec<String> {
    backend.keys().into_iter().filter(|key| key.contains("/graphs/")).collect()
}

/// The fences of the attempts that have files in the store.
fn fences(backend: &MemoryBackend) -> BTreeSet<Fence> {
    let fence = |key: &String| key.split_once("/files/")?.1.split('/').next()?.rsplit('-').next()?.parse().ok();
    objects(backend).iter().filter_map(fence).map(Fence).collect()
}

async fn wait_for_fences<const N: usize>(backend: &MemoryBackend, attempts: [AttemptRef; N]) {
    wait_for(async || (fences(backend) == attempts.map(|attempt| attempt.fence).into()).then_some(())).await;
}

/// Runs the graph `g` to its end.
pub(crate) async fn produce(cluster: &Cluster, backend: &MemoryBackend) -> (Producer, AttemptRef) {
    let mut producer = Producer::connect(cluster, backend).await;
    submit(cluster, ONE_NODE).await;
    let attempt = producer.assignments(1).await[0];
    producer.succeed(cluster, attempt, one_file).await;
    (producer, attempt)
}

#[tokio::test(start_paused = true)]
async fn the_marker_is_written_once_the_store_responds_and_each_leader_keeps_it_and_renews_the_heartbeat() {
    let backend = MemoryBackend::default();
    backend.set_available(false);
    let mut cluster = Cluster::with_store(3, &backend, &[]).await;
    let leader = cluster.leader().await;
    for queen in 1..=3 {
        let alarm = wait_until_raised(&cluster, leader, AlarmName::StoreUnreachable, Some(queen)).await;
        assert!(!alarm.critical && alarm.message.contains("memory://store"), "{alarm:?}");
        assert_eq!(metric(&cluster, queen, "antfarm_store_status{status=\"unreachable\"}").await, Some(1));
    }
    assert_eq!(cluster.queen(leader).read(State::store_marker), None);

    backend.set_available(true);
    let (first, store) = (marker(&cluster).await, store(&cluster, &backend));
    wait_until_cleared(&cluster, leader).await;
    let heartbeat = async || store.heartbeat(first.namespace).await.expect("it is available").map(|it| it.wall_ms);
    let written = wait_for(heartbeat).await;
    cluster.stop(leader).await;
    sleep(SWEEP_INTERVAL).await;
    assert!(heartbeat().await >= Some(written + 60_000));
    assert_eq!(marker(&cluster).await, first);
    assert_eq!(backend.keys().len(), 4, "the heartbeat, the first marker and two renewals: {:?}", backend.keys());
}

#[tokio::test(start_paused = true)]
async fn removing_a_graph_deletes_its_files_and_logs_and_later_uploads_but_nothing_else() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let (producer, attempt) = produce(&cluster, &backend).await;
    let key = producer.key(attempt);
    let (inherited, future) =
        (ObjectKey { namespace: Namespace([1, 2]), ..key }, ObjectKey { graph: GraphNo(9), ..key });
    let files = objects(&backend);
    for key in [inherited, future] {
        producer.store.put_log(key, "kept".into()).await.expect("it is available");
    }
    let others: Vec<_> = objects(&backend).into_iter().filter(|key| !files.contains(key)).collect();
    producer.store.put_log(key, "log".into()).await.expect("it is available");
    sleep(SWEEP_INTERVAL).await;
    assert_eq!(objects(&backend).len(), files.len() + 3);

    cluster.client().delete_graph("g").await.expect("it has finished");
    wait_for(async || (objects(&backend) == others).then_some(())).await;
    assert_eq!(metric(&cluster, 1, "antfarm_store_deleted_objects_total").await, Some(files.len() as u64 + 1));

    producer.upload(attempt, one_file).await;
    producer.store.put_log(key, "log".into()).await.expect("it is available");
    sleep(SWEEP_INTERVAL).await;
    assert_eq!(objects(&backend), others);
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_makes_a_deletion_that_was_committed_during_an_outage() {
    let backend = MemoryBackend::default();
    let mut cluster = Cluster::with_store(3, &backend, &LONG_LEASE).await;
    let (_producer, attempt) = produce(&cluster, &backend).await;
    backend.set_available(false);
    cluster.client().delete_graph("g").await.expect("it does not wait for the store");
    let leader = cluster.leader().await;
    wait_until_raised(&cluster, leader, AlarmName::StoreUnreachable, Some(leader)).await;
    cluster.stop(leader).await;
    sleep(SWEEP_INTERVAL).await;
    assert_eq!(fences(&backend), [attempt.fence].into());
    backend.set_available(true);
    wait_for_fences(&backend, []).await;
}

#[tokio::test(start_paused = true)]
async fn a_closed_attempt_loses_its_files_but_not_its_log_and_its_late_result_changes_nothing() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out, retries: 1}}}").await;
    let stale = producer.assignments(1).await[0];
    producer.upload(stale, one_file).await;
    producer.store.put_log(producer.key(stale), "log".into()).await.expect("it is available");
    let outcome = Outcome::Failed { kind: FailureKind::NotStarted, message: "no space left on device".into() };
    producer.forager.send(TaskResult { attempt: stale, outcome }).await;

    let current = producer.assignments(1).await[0];
    producer.forager.send(Accept { attempts: vec![current] }).await;
    let outputs = producer.upload(current, one_file).await;
    wait_for_fences(&backend, [current]).await;
    sleep(SWEEP_INTERVAL).await;
    assert_eq!(fences(&backend), [current.fence].into(), "an open attempt keeps its upload");
    producer.report_outputs(current, outputs).await;
    wait_for(async || committed(&cluster, current).await).await;
    sleep(SWEEP_INTERVAL).await;

    let late = producer.upload(stale, one_file).await;
    producer.report_outputs(stale, late).await;
    wait_for_fences(&backend, [current]).await;
    assert_eq!(committed(&cluster, current).await, Some(outputs));
    assert!(producer.store.log(producer.key(stale)).await.expect("it is available").is_some());
}

#[tokio::test(start_paused = true)]
async fn running_a_node_again_deletes_its_previous_files() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let (mut producer, _) = produce(&cluster, &backend).await;
    sleep(SWEEP_INTERVAL).await;
    assert_eq!(post(&cluster, 1, "/v1/graphs/g/retry", r#"{"run": 1, "from": "a"}"#).await.status(), 200);
    let again = producer.assignments(1).await[0];
    producer.succeed(&cluster, again, one_file).await;
    wait_for_fences(&backend, [again]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn a_new_leader_finds_an_abandoned_upload_that_no_forager_reported() {
    let backend = MemoryBackend::default();
    let mut cluster = Cluster::with_store(3, &backend, &LONG_LEASE).await;
    let (producer, attempt) = produce(&cluster, &backend).await;
    sleep(SWEEP_INTERVAL).await;
    producer.upload(AttemptRef { fence: Fence(attempt.fence.0 - 1), ..attempt }, one_file).await;
    assert_eq!(fences(&backend).len(), 2);
    cluster.stop(cluster.leader().await).await;
    wait_for_fences(&backend, [attempt]).await;

    // This one was still under way during the new leader's first sweep.
    producer.upload(AttemptRef { fence: Fence(attempt.fence.0 - 1), ..attempt }, one_file).await;
    sleep(SWEEP_INTERVAL).await;
    assert_eq!(fences(&backend), [attempt.fence].into());
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_another_store_or_none_raises_an_alarm_and_changes_no_store() {
    let (backend, other) = (MemoryBackend::default(), MemoryBackend::default());
    let mut cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let (producer, attempt) = produce(&cluster, &backend).await;
    store(&cluster, &other).put_log(producer.key(attempt), "a copy".into()).await.expect("it is available");
    let before = (objects(&backend), other.keys());
    backend.set_available(false);
    cluster.client().delete_graph("g").await.expect("it has finished");
    for (replacement, cause) in [(Some(&other), "does not have the cluster's marker"), (None, "store.url is not set")] {
        cluster.stop(1).await;
        cluster.options(1).set_store_backend(replacement.map(|it| Arc::new(it.clone()) as Arc<dyn Backend>));
        backend.set_available(true);
        cluster.start(1).await;
        let alarm = wait_until_raised(&cluster, 1, AlarmName::StoreMismatch, Some(1)).await;
        assert!(alarm.message.contains(cause), "{alarm:?}");
        sleep(SWEEP_INTERVAL).await;
        assert_eq!((objects(&backend), other.keys()), before);
        assert_eq!(marker(&cluster).await, producer.marker);
    }
}
