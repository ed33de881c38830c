//! Tests replicas on real threads, clocks, sockets and disks, where an election can happen at any time.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use antfarm_env::{Env, Listener, Net, Network, Stream, SystemEnvironment, TcpNetwork};
use antfarm_model::{LogIndex, MemberId};
use antfarm_replication::{Member, Replica, ReplicaConfig, SystemRuntime};
use antfarm_storage::{QueuedEngine, SledEngine, SystemDisk};
use futures_util::future::try_join_all;

use crate::harness::{Cluster, eventually, name, propose};
use crate::switch::Pending;

/// TCP with the listener bound in advance, so that no other process can take its port.
struct Bound(Mutex<Option<Box<dyn Listener>>>);

impl Network for Bound {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        TcpNetwork.connect(address)
    }

    fn listen<'a>(&'a self, _: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async { Ok(self.0.lock().expect("not poisoned").take().expect("a replica listens once")) })
    }
}

/// Starts `count` members with their data under `folder`.
async fn on_sled(folder: &Path, count: u64) -> Cluster {
    let mut engines = Vec::new();
    for id in 1..=count {
        let log = folder.join(format!("log-{id}"));
        engines.push(Arc::new(eventually("the database is free", async || SledEngine::open(&log).ok()).await));
    }
    on_engines(folder, &engines, |config| (config.snapshot_floor_bytes, config.entries_kept) = (1024, 10)).await
}

/// Starts one member on each engine, with its snapshots under `folder`.
pub(crate) async fn on_engines(
    folder: &Path,
    engines: &[Arc<QueuedEngine>],
    configure: fn(&mut ReplicaConfig),
) -> Cluster {
    let (mut members, mut nets) = (BTreeMap::new(), Vec::new());
    for id in 1..=engines.len() as u64 {
        let listener = TcpNetwork.listen("127.0.0.1:0").await.expect("a free port");
        members.insert(MemberId(id), Member { raft: listener.local_address(), http: listener.local_address() });
        nets.push(Net::new(Bound(Mutex::new(Some(listener)))));
    }
    let mut cluster = Cluster::new(0);
    for (((id, member), net), engine) in members.iter().zip(nets).zip(engines) {
        let mut config = ReplicaConfig::new(name("ants"), *id, member.raft.clone(), members.clone());
        configure(&mut config);
        let (engine, snapshots) = (engine.clone(), folder.join(format!("snapshots-{id}")));
        let env = Env::new(SystemEnvironment::current());
        let replica = Replica::start::<SystemRuntime>(config, env, net, engine, Arc::new(SystemDisk), &snapshots);
        cluster.replicas.insert(id.0, replica.await.expect("the member starts"));
    }
    cluster
}

/// Commits 20 pipelined batches, repeating any that an election interrupts. Returns the last index.
async fn commit_batches(cluster: &Cluster, batch_entries: usize) -> LogIndex {
    let mut last = LogIndex(0);
    for _ in 0..20 {
        last = eventually("a batch commits", async || {
            let (leader, leadership) = cluster.leader().await;
            let mut pending = Vec::new();
            for _ in 0..batch_entries {
                pending.push(propose(&cluster.replicas[&leader], leadership.epoch).await);
            }
            Some(try_join_all(pending).await.ok()?.last()?.position.index)
        })
        .await;
    }
    last
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_on_sled_and_tcp_reach_the_same_state() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = on_sled(folder.path(), 3).await;
    cluster.assert_converges(commit_batches(&cluster, 10).await).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_replica_recovers_from_its_snapshot_and_log_on_disk() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = on_sled(folder.path(), 1).await;
    let (_, leadership) = cluster.leader().await;
    let last = commit_batches(&cluster, 100).await;
    let purged = eventually("the log is purged behind a snapshot", async || {
        Some(cluster.replicas[&1].status().purged_index).filter(|purged| purged.0 > 0)
    })
    .await;
    cluster.shutdown().await;

    let cluster = on_sled(folder.path(), 1).await;
    let applied = cluster.replicas[&1].read(|state| state.applied().index);
    assert!(applied >= purged, "the snapshot is loaded at once");
    let (_, reopened) = cluster.leader().await;
    assert!(reopened.index > last && reopened.epoch > leadership.epoch);
    cluster.shutdown().await;
}
