//! Automatic backups under failovers and store faults, and the end of an abandoned download.

use std::io::Cursor;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use antfarm_api::requests::{BackupOutputs, CheckFilesRequest};
use antfarm_api::{AlarmName, ProblemType, view};
use antfarm_model::{FeatureLevel, GraphNo, LogIndex, Name, Namespace, ObjectKey};
use antfarm_protocol::Accept;
use antfarm_replication::backup;
use antfarm_store::{Backend, BackendError, BackupId, BackupReceipt, Children, MemoryBackend};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::time::sleep;

use crate::alarms::{alarms, wait_until_cleared, wait_until_raised};
use crate::cluster::{Cluster, http, raft};
use crate::metrics::metric;
use crate::producer::{LONG_LEASE, Producer, assert_refused, bytes, get, one_file, store, submit, wait_for};

const EVERY: Duration = Duration::from_secs(5);

async fn start(queens: usize, backend: &MemoryBackend, keep: &str) -> Cluster {
    let settings = [("store.url", "file:///injected"), ("backup.every", "5s"), ("backup.keep", keep)];
    Cluster::with_store(queens, backend, &[&settings[..], &LONG_LEASE[..]].concat()).await
}

async fn verified(cluster: &Cluster, backend: &MemoryBackend) -> Vec<BackupId> {
    store(cluster, backend).verified_backups().await.expect("it is available").into_iter().map(|(id, _)| id).collect()
}

async fn next_backup(cluster: &Cluster, backend: &MemoryBackend) -> BackupId {
    let before = verified(cluster, backend).await;
    wait_for(async || verified(cluster, backend).await.into_iter().find(|id| !before.contains(id))).await
}

fn count(backend: &MemoryBackend, part: &str) -> usize {
    backend.keys().iter().filter(|key| key.contains(part)).count()
}

#[tokio::test(start_paused = true)]
async fn backups_continue_after_a_failover_and_only_the_newest_are_kept() {
    let backend = MemoryBackend::default();
    let mut cluster = start(3, &backend, "2").await;
    next_backup(&cluster, &backend).await;
    cluster.stop(cluster.leader().await).await;
    cluster.submit("late").await;
    let kept = [next_backup(&cluster, &backend).await, next_backup(&cluster, &backend).await];
    wait_for(async || (verified(&cluster, &backend).await == kept).then_some(())).await;

    let (list, queen) = (cluster.client().list_backups().await.expect("a list"), cluster.leader().await);
    assert_eq!(list.newest().map(|it| (it.index, it.graphs)), Some((kept[1].index.0, Some(1))));
    assert_eq!(metric(&cluster, queen, "antfarm_backups").await, Some(2));
    assert_eq!(metric(&cluster, queen, "antfarm_backup_age_seconds").await, Some(0));
    let file = bytes(get(&cluster, queen, &format!("/v1/cluster/backups/{}", kept[1].index.0)).await).await;
    let (_, state) = backup::unpack_and_load(Cursor::new(file.expect("it is kept"))).expect("it loads");
    assert_eq!(state.graph_count(), 1);
    assert_refused(get(&cluster, queen, "/v1/cluster/backups/x").await, "not-found", "no such backup").await;
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_shrank_to_one_queen_keeps_its_last_confirmed_backup_and_prunes_the_later_ones() {
    let backend = MemoryBackend::default();
    let cluster = start(1, &backend, "2").await;
    let (first, store) = (next_backup(&cluster, &backend).await, store(&cluster, &backend));
    let mut receipt = store.receipt(first).await.expect("it is available").expect("it is verified");
    assert!(!std::mem::replace(&mut receipt.confirmed, true), "a single queen has no witness");
    store.put_receipt(first, &receipt).await.expect("it is available");
    sleep(5 * EVERY).await;
    let kept = [first, next_backup(&cluster, &backend).await, next_backup(&cluster, &backend).await];
    wait_for(async || (verified(&cluster, &backend).await == kept).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn unconfirmed_backups_that_pile_up_raise_an_alarm_until_a_new_one_is_confirmed() {
    let backend = MemoryBackend::default();
    let mut cluster = start(1, &backend, "2").await;
    let witness = cluster.join().await;
    cluster.client_of(&[1]).add_member(witness as u64, &http(witness), &raft(witness)).await.expect("it is new");
    sleep(EVERY).await;
    let confirmed = next_backup(&cluster, &backend).await;
    cluster.stop(witness).await;
    sleep(6 * EVERY).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::BackupOverdue, None).await;
    assert!(alarm.message.contains("until a second queen confirms"), "{alarm:?}");
    assert_eq!(verified(&cluster, &backend).await[0], confirmed);

    cluster.start(witness).await;
    wait_for(async || (verified(&cluster, &backend).await.len() == 2).then_some(())).await;
    wait_for(async || alarms(&cluster, 1).await.iter().all(|it| it.name != alarm.name).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn files_of_a_graph_that_is_open_in_a_kept_backup_survive_its_retry_its_removal_and_a_failover() {
    let backend = MemoryBackend::default();
    let mut cluster = start(3, &backend, "5").await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out}, b: {tool: echo, outputs: out}}}").await;
    let attempts = producer.assignments(2).await;
    producer.forager.send(Accept { attempts: attempts.clone() }).await; // or the second is sent again meanwhile
    producer.succeed(&cluster, attempts[0], one_file).await;
    let backup = next_backup(&cluster, &backend).await;
    producer.succeed(&cluster, attempts[1], one_file).await;
    let leader = cluster.leader().await;
    let retried = crate::bundles::post(&cluster, leader, "/v1/graphs/g/retry", r#"{"run": 1, "from": "a"}"#).await;
    assert_eq!(retried.status(), 200);
    let again = producer.assignments(1).await[0];
    producer.succeed(&cluster, again, one_file).await;
    sleep(EVERY).await;
    cluster.client().delete_graph("g").await.expect("it has finished");
    cluster.stop(leader).await;
    sleep(EVERY).await;
    assert!(verified(&cluster, &backend).await.contains(&backup));
    assert_eq!(count(&backend, "/listing"), 3);

    sleep(5 * EVERY).await;
    assert_eq!(count(&backend, "/files/"), 0, "the backup is no longer kept");
}

#[tokio::test(start_paused = true)]
async fn the_first_backup_of_a_new_cluster_counts_a_forager_that_joins_later() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[("store.url", "file:///injected"), ("backup.every", "1h")]).await;
    let index_with = async |foragers| {
        let list = cluster.client().list_backups().await.expect("a list");
        list.newest().filter(|newest| newest.foragers == Some(foragers)).map(|newest| newest.index)
    };
    let first = wait_for(async || index_with(0).await).await;
    let _forager = Producer::connect(&cluster, &backend).await;
    assert_eq!(wait_for(async || index_with(1).await).await, first);
}

/// A store whose writes go wrong.
struct Faulty(MemoryBackend, Fault);

enum Fault {
    /// Acknowledges a backup, but stores only its first half.
    Truncates,
    IsFull,
}

impl Backend for Faulty {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        match self.1 {
            Fault::Truncates if key.contains(".backup") => self.0.put(key, bytes.slice(..bytes.len() / 2)),
            Fault::Truncates => self.0.put(key, bytes),
            Fault::IsFull => Box::pin(async { Err(BackendError::new("no space left on device")) }),
        }
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        self.0.get(key, range, max_bytes)
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        self.0.list(prefix)
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        self.0.delete(keys)
    }
}

#[tokio::test(start_paused = true)]
async fn backups_that_the_store_damages_displace_nothing_and_raise_a_warning() {
    let backend = MemoryBackend::default();
    let mut cluster = start(1, &backend, "1").await;
    let good = next_backup(&cluster, &backend).await;
    cluster.options(1).set_store_backend(Some(Arc::new(Faulty(backend.clone(), Fault::Truncates))));
    cluster.restart_with(1, |_| {}).await;
    sleep(5 * EVERY).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::BackupOverdue, None).await;
    assert!(!alarm.critical && alarm.message.contains("as it was written"), "{alarm:?}");
    assert!(metric(&cluster, 1, "antfarm_backup_failures_total").await > Some(2));
    assert_eq!(verified(&cluster, &backend).await, [good]);
    assert_eq!(count(&backend, ".backup"), 2, "failed backups do not pile up");

    cluster.options(1).set_store_backend(Some(Arc::new(backend.clone())));
    cluster.restart_with(1, |_| {}).await;
    wait_for(async || (!verified(&cluster, &backend).await.contains(&good)).then_some(())).await;
}

async fn fill_the_store(cluster: &mut Cluster, backend: &MemoryBackend) {
    cluster.options(1).set_store_backend(Some(Arc::new(Faulty(backend.clone(), Fault::IsFull))));
    cluster.restart_with(1, |_| {}).await;
}

/// Leaves the graphs `a` and `b` open, each with the outputs of one node. Returns those as a backup would have them.
async fn two_open_graphs(cluster: &Cluster, backend: &MemoryBackend) -> Vec<BackupOutputs> {
    let (mut producer, mut outputs) = (Producer::connect(cluster, backend).await, Vec::new());
    for name in ["a", "b"] {
        let nodes =
            serde_json::json!({"make": {"tool": "echo", "outputs": "out"}, "wait": {"approval": {"prompt": "Go on?"}}});
        let graph = serde_json::json!({"id": name, "nodes": nodes});
        cluster.client().submit_graph(graph.to_string(), "application/json").await.expect("it is valid");
        let attempt = producer.assignments(1).await[0];
        producer.succeed(cluster, attempt, one_file).await;
        outputs.push(view!(BackupOutputs {
            name: name.to_owned(),
            open: true,
            namespace: producer.marker.namespace.to_string(),
            graph: attempt.graph.0,
            node: attempt.node.0,
            fence: attempt.fence.0,
            bytes: 4,
        }));
    }
    outputs
}

async fn remove(cluster: &Cluster, graph: &str) {
    cluster.client().cancel_graph(graph, None).await.expect("it exists");
    cluster.client().delete_graph(graph).await.expect("it has finished");
}

#[tokio::test(start_paused = true)]
async fn a_full_store_names_the_files_that_backups_hold_and_a_release_deletes_only_the_previewed_ones() {
    let backend = MemoryBackend::default();
    let mut cluster = start(1, &backend, "3").await;
    let outputs = two_open_graphs(&cluster, &backend).await;
    next_backup(&cluster, &backend).await;
    fill_the_store(&mut cluster, &backend).await;
    let (client, kept) = (cluster.client(), verified(&cluster, &backend).await);
    assert!(client.show_graph("a").await.expect("it exists").held_by_backup);
    remove(&cluster, "a").await;
    sleep(5 * EVERY).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::BackupOverdue, None).await;
    assert!(alarm.message.contains("no space") && alarm.message.contains("cluster release-files"), "{alarm:?}");

    let held = client.held_files().await.expect("the store is readable");
    assert_eq!((&held.graphs[..], held.objects, count(&backend, "/files/")), (&[outputs[0].graph][..], 2, 4));
    assert_eq!(held.needed_until, client.list_backups().await.expect("a list").backups[0].taken_at);
    let refused = client.release_files(&[outputs[0].graph, outputs[1].graph]).await.expect_err("b is open");
    assert!(refused.is_problem(ProblemType::Conflict) && count(&backend, "/files/") == 4, "{refused}");

    remove(&cluster, "b").await;
    assert_eq!(client.release_files(&held.graphs).await.expect("deletions work"), held);
    assert_eq!(client.release_files(&held.graphs).await.expect("it can be repeated").objects, 0);
    assert_eq!(client.held_files().await.expect("the store is readable").graphs, [outputs[1].graph]);
    assert_eq!((count(&backend, "/files/"), verified(&cluster, &backend).await), (2, kept));
}

#[tokio::test(start_paused = true)]
async fn a_lower_number_of_kept_backups_frees_a_full_store() {
    let backend = MemoryBackend::default();
    let mut cluster = start(1, &backend, "3").await;
    wait_for(async || (verified(&cluster, &backend).await.len() == 3).then_some(())).await;
    let newest = verified(&cluster, &backend).await[2];
    cluster.options(1).backup_keep = Some(1);
    fill_the_store(&mut cluster, &backend).await;
    wait_for(async || (verified(&cluster, &backend).await == [newest]).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn absent_outputs_are_missing_only_while_the_backup_or_the_cluster_keeps_them() {
    let backend = MemoryBackend::default();
    let cluster = start(1, &backend, "3").await;
    let mut outputs = two_open_graphs(&cluster, &backend).await;
    let (client, index) = (cluster.client(), next_backup(&cluster, &backend).await.index.0);
    let check = async |index, outputs: &[BackupOutputs]| {
        let checked = client.check_backup_files(index, &view!(CheckFilesRequest { outputs: outputs.to_vec() })).await;
        checked.map(|checked| (checked.missing.concat(), checked.removed)).map_err(|error| error.exit_code())
    };
    assert_eq!(check(index, &outputs).await, Ok((String::new(), 0)));

    remove(&cluster, "a").await;
    let blocks: Vec<_> = backend.keys().into_iter().filter(|key| key.ends_with("/0")).collect();
    backend.delete(&blocks).await.expect("it is available");
    assert_eq!(check(index, &outputs).await, Ok(("ab".to_owned(), 0)));
    assert_eq!(check(0, &outputs).await, Ok(("b".to_owned(), 1)), "that backup is not kept");
    (outputs[0].open, outputs[1].open) = (false, false);
    assert_eq!(check(index, &outputs).await, Ok(("b".to_owned(), 1)));
    assert_eq!(check(index, &vec![outputs[0].clone(); 1_001]).await, Err(4));
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn a_failover_at_any_step_of_a_backup_leaves_a_verified_one() {
    let backend = MemoryBackend::default();
    let mut cluster = start(3, &backend, "1").await;
    next_backup(&cluster, &backend).await;
    let step = Duration::from_millis(100);
    backend.set_delay(step);
    for steps in 0..8 {
        let leader = cluster.leader().await;
        wait_for(async || cluster.queen(leader).read(|state| state.backups().pending.clone())).await;
        sleep(steps * step).await;
        cluster.stop(leader).await;
        assert!(!verified(&cluster, &backend).await.is_empty(), "after {steps} steps");
        cluster.start(leader).await;
        next_backup(&cluster, &backend).await;
    }
    wait_for(async || (count(&backend, "/backups/") == 2).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn another_clusters_backup_and_its_files_survive_new_backups_and_a_forced_prune() {
    let backend = MemoryBackend::default();
    let cluster = start(1, &backend, "1").await;
    let (store, namespace) = (store(&cluster, &backend), Namespace([1, 2]));
    let (id, name) = (BackupId { namespace, index: LogIndex(1) }, Name::new("old").expect("a name"));
    let receipt =
        BackupReceipt { cluster: name, wall_ms: 1, graphs: 2, open_graphs: 1, foragers: None, pinned: vec![7] };
    store.put_backup(id, "state".into()).await.expect("it is available");
    store.put_backup_receipt(id, &receipt).await.expect("it is available");
    for graph in [7, 8].map(GraphNo) {
        let key =
            ObjectKey { namespace, graph, node: antfarm_model::NodeNo(0), index: 0, fence: antfarm_model::Fence(1) };
        store.put_log(key, "log".into()).await.expect("it is available");
    }
    sleep(3 * EVERY).await;
    let pruned = cluster.client().prune_store(&namespace.to_string(), true).await.expect("it is another cluster");
    assert_eq!((pruned.objects, pruned.kept_objects, count(&backend, "/graphs/7/")), (1, 3, 1));
    assert!(verified(&cluster, &backend).await.contains(&id));
    assert_refused(get(&cluster, 1, "/v1/cluster/backups/1").await, "not-found", "no such backup").await;
}

#[tokio::test(start_paused = true)]
async fn backups_wait_for_the_upgrade_and_the_alarm_names_it() {
    let (backend, settings) = (MemoryBackend::default(), [("store.url", "file:///injected"), ("backup.every", "1h")]);
    let mut cluster = Cluster::starting_with_store(&[FeatureLevel::V2], &settings, None, Some(&backend)).await;
    sleep(3 * EVERY).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::BackupOverdue, None).await;
    assert!(alarm.message.contains("antfarm cluster upgrade"), "{alarm:?}");
    cluster.restart_with(1, |_| {}).await;
    cluster.client().upgrade().await.expect("the queen is new");
    let first = wait_for(async || verified(&cluster, &backend).await.pop()).await;
    wait_until_cleared(&cluster, 1).await;

    store(&cluster, &backend).delete_backup(first).await.expect("it is available");
    sleep(Duration::from_secs(65)).await;
    assert_eq!(verified(&cluster, &backend).await.len(), 1, "a lost backup is replaced early");
}

#[tokio::test(start_paused = true)]
async fn a_backup_download_that_the_queen_abandons_ends_as_an_error() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    for number in 0..12 {
        let nodes = serde_json::json!({"a": {"tool": "echo", "args": {"text": "x".repeat(400_000)}}});
        let graph = serde_json::json!({"id": format!("g{number}"), "nodes": nodes});
        client.submit_graph(graph.to_string(), "application/json").await.expect("it is valid");
    }
    for (stall_s, is_complete) in [(0, true), (61, false)] {
        let body = get(&cluster, 1, "/v1/cluster/backup").await.into_body();
        sleep(Duration::from_secs(stall_s)).await;
        assert_eq!(axum::body::to_bytes(body, usize::MAX).await.is_ok(), is_complete);
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_that_takes_the_working_memory_delays_automatic_backups_and_the_alarm_says_so() {
    let backend = MemoryBackend::default();
    let mut cluster = start(1, &backend, "1").await;
    cluster.clocks.memory_bytes = Some(128 << 20); // 8 MiB for large operations
    cluster.restart_with(1, |_| ()).await;
    for number in 0..10 {
        let nodes = serde_json::json!({"a": {"tool": "echo", "args": "x".repeat(400_000)}});
        let graph = serde_json::json!({"id": format!("g{number}"), "nodes": nodes});
        cluster.client().submit_graph(graph.to_string(), "application/json").await.expect("it is valid");
    }
    next_backup(&cluster, &backend).await;
    let download = get(&cluster, 1, "/v1/cluster/backup").await;
    sleep(5 * EVERY).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::BackupOverdue, None).await;
    assert!(alarm.message.contains("take the leader's working memory"), "{alarm:?}");

    drop(download);
    next_backup(&cluster, &backend).await;
}
