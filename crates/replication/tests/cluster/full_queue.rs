//! A leader whose disk hangs, or whose files are deleted, while its log's write queue is full.
//!
//! A full queue blocks the thread that appends, so these tests need real threads and clocks.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use antfarm_model::Epoch;
use antfarm_replication::health::Flaw;
use antfarm_replication::{Leadership, Replica, ReplicaConfig};
use antfarm_scheduler::{Command, Entry};
use antfarm_storage::{LogEngine as _, MemoryDisk, QueuedEngine, SegmentEngine, SledEngine};
use tokio::time::timeout;

use crate::harness::{Cluster, TEST_TIMEOUT, entry, eventually};
use crate::system::on_engines;

/// A queen with 384 MiB has a queue of 12 MiB, which twelve entries can fill. This is the same on a smaller scale.
const QUEUE_BYTES: usize = 256 << 10;
const ENTRY_BYTES: usize = QUEUE_BYTES / 4;

async fn small_queens(folder: &Path, engines: &[Arc<QueuedEngine>]) -> Cluster {
    for engine in engines {
        engine.limit_memory(QUEUE_BYTES);
    }
    let short_stall_limit = |config: &mut ReplicaConfig| {
        (config.election_timeout_min, config.election_timeout_max) =
            (Duration::from_millis(300), Duration::from_millis(400));
    };
    on_engines(folder, engines, short_stall_limit).await
}

/// Proposes twice what the queue holds. Whether the entries commit depends on when the leader is replaced.
async fn overfill(leader: &Replica, epoch: Epoch) {
    for upload in 0..8 {
        let commands = vec![Command::Upload { upload, part: 0, bytes: vec![7; ENTRY_BYTES].into(), parts: 2 }];
        drop(leader.propose(&Entry { commands, ..entry(epoch) }).await);
    }
}

fn is_full(engine: &QueuedEngine) -> bool {
    engine.queue().length >= QUEUE_BYTES
}

/// Waits until `former` has stepped down and another member commits an entry.
async fn assert_replaced(cluster: &Cluster, former: u64) {
    let leadership = cluster.replicas[&former].leadership();
    let follows = async || matches!(*leadership.borrow(), Leadership::Following { .. }).then_some(());
    eventually("the leader steps down", follows).await;
    eventually("another member commits", async || {
        let (id, leadership) = cluster.leader_among(|id| id != former).await;
        cluster.replicas[&id].propose(&entry(leadership.epoch)).await.ok()?.await.ok()
    })
    .await;
}

/// An engine whose writer does nothing while `hanging` is `id`.
fn engine_that_can_hang(id: u64, hanging: Arc<AtomicU64>) -> Arc<QueuedEngine> {
    let engine = SegmentEngine::open_by_hand(Arc::new(MemoryDisk::new()), Path::new("/log"), 1 << 20);
    let engine = Arc::new(engine.expect("it is empty"));
    let weak = Arc::downgrade(&engine);
    let write_unless_closed = async move || {
        let Some(engine) = weak.upgrade() else { return Some(()) };
        if hanging.load(Ordering::Relaxed) != id {
            engine.write_queued();
        }
        None
    };
    // The writer needs a runtime of its own, because a full queue blocks the test's only worker.
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        runtime.block_on(eventually("the engine is closed", write_unless_closed));
    });
    engine
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_leader_whose_disk_hangs_with_a_full_queue_is_replaced_and_catches_up_later() {
    let (folder, hanging) = (tempfile::tempdir().expect("a folder"), Arc::new(AtomicU64::new(0)));
    let engines = [1, 2, 3].map(|id| engine_that_can_hang(id, hanging.clone()));
    let cluster = small_queens(folder.path(), &engines).await;
    let (leader, leadership) = cluster.leader().await;
    let engine = &engines[usize::try_from(leader - 1).expect("it is small")];

    hanging.store(leader, Ordering::Relaxed);
    overfill(&cluster.replicas[&leader], leadership.epoch).await;
    eventually("the queue is full", async || is_full(engine).then_some(())).await;
    assert_replaced(&cluster, leader).await;

    hanging.store(0, Ordering::Relaxed);
    let (id, leadership) = cluster.leader().await;
    cluster.assert_converges(leadership.index).await;
    assert!(!cluster.replicas[&leader].has_failed() && !cluster.replicas[&id].has_failed());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_leader_that_loses_its_files_with_a_full_queue_is_replaced_and_keeps_responding() {
    let folder = tempfile::tempdir().expect("a folder");
    let log = |id: u64| folder.path().join(format!("log-{id}"));
    let engines = [1, 2, 3].map(|id| Arc::new(SledEngine::open(&log(id)).expect("it is empty")));
    let cluster = small_queens(folder.path(), &engines).await;
    let (leader, leadership) = cluster.leader().await;
    let (replica, engine) = (&cluster.replicas[&leader], &engines[usize::try_from(leader - 1).expect("it is small")]);

    std::fs::remove_dir_all(log(leader)).expect("the test owns the files");
    overfill(replica, leadership.epoch).await;
    eventually("the queue is full", async || is_full(engine).then_some(())).await;
    eventually("the loss is found", async || replica.health().finding(Flaw::LostFiles)).await;
    assert_replaced(&cluster, leader).await;

    // A watchdog would restart a queen that does not respond, although its memory may hold the last copy of the state.
    timeout(TEST_TIMEOUT, replica.responds()).await.expect("Raft is not blocked");
    assert!(!replica.has_failed(), "{}", replica.failed().await);
    assert!(replica.read(|state| state.applied().index) >= leadership.index);
    timeout(TEST_TIMEOUT, cluster.shutdown()).await.expect("it can be stopped");
}
