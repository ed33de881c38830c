//! An in-process cluster and the helpers that tests use to drive it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Elapsed, Epoch, FeatureLevel, LogIndex, MemberId, Name, WallTime};
use antfarm_replication::{
    Change, ChangeError, Changed, ConfirmedLeadership, Member, Pending, RepairConfig, Replica, ReplicaConfig,
    SilenceLimit, StartError,
};
use antfarm_scheduler::{Entry, State};
use antfarm_storage::{MemoryDisk, MemoryEngine};

use crate::switch::Switch;
use crate::virtual_time::{Runtime, VirtualTime};

/// The timeout for every wait in a test.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_mins(1);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A member's storage, which survives a crash of its process.
#[derive(Clone)]
pub(crate) struct Storage {
    pub(crate) engine: Arc<MemoryEngine>,
    pub(crate) disk: MemoryDisk,
}

impl Storage {
    pub(crate) fn empty() -> Self {
        Self { engine: Arc::new(MemoryEngine::new()), disk: MemoryDisk::new() }
    }

    /// Simulates a crash, and returns the storage with only its durable data.
    pub(crate) fn crashed(&self) -> Self {
        self.disk.crash();
        Self { engine: Arc::new(self.engine.restart()), disk: self.disk.clone() }
    }
}

/// A test cluster whose members are connected by a [`Switch`] and keep their storage in memory.
pub(crate) struct Cluster {
    env: Env,
    pub(crate) switch: Switch,
    pub(crate) replicas: BTreeMap<u64, Replica>,
    pub(crate) storages: BTreeMap<u64, Storage>,
    pub(crate) members: u64,
    pub(crate) configure: fn(&mut ReplicaConfig),
    pub(crate) repair: RepairConfig,
    pub(crate) silence: SilenceLimit,
}

pub(crate) fn address(id: u64) -> String {
    format!("member-{id}:1")
}

pub(crate) fn members(count: u64) -> BTreeMap<MemberId, Member> {
    (1..=count).map(|id| (MemberId(id), member(id))).collect()
}

pub(crate) fn member(id: u64) -> Member {
    Member { raft: address(id), http: format!("member-{id}:2") }
}

pub(crate) fn name(text: &str) -> Name {
    Name::new(text).expect("tests use valid names")
}

impl Cluster {
    /// Creates a cluster without starting any member.
    pub(crate) fn new(members: u64) -> Self {
        Self {
            env: Env::new(VirtualTime::new()),
            switch: Switch::default(),
            replicas: BTreeMap::new(),
            storages: (1..=members).map(|id| (id, Storage::empty())).collect(),
            members,
            configure: |_| (),
            repair: RepairConfig::default(),
            silence: SilenceLimit::Fixed,
        }
    }

    /// Starts all members and waits for a leader.
    pub(crate) async fn running(members: u64) -> Self {
        let mut cluster = Self::new(members);
        cluster.start_all().await;
        cluster.leader().await;
        cluster
    }

    pub(crate) async fn start_all(&mut self) {
        for id in 1..=self.members {
            self.start(id).await.expect("a member starts");
        }
    }

    /// The configuration of member `id`. Ids above the initial members are configured to join.
    pub(crate) fn config(&self, id: u64) -> ReplicaConfig {
        let mut config = ReplicaConfig::new(name("ants"), MemberId(id), address(id), members(self.members));
        if id > self.members {
            config.initial_members.clear();
            config.join = (1..=self.members).map(address).collect();
        }
        (self.configure)(&mut config);
        config
    }

    pub(crate) async fn start(&mut self, id: u64) -> Result<(), StartError> {
        let storage = self.storages.entry(id).or_insert_with(Storage::empty).clone();
        let replica = self.start_replica(self.config(id), storage).await?;
        self.replicas.insert(id, replica);
        Ok(())
    }

    /// Starts a replica on the cluster's network without adding it to `replicas`.
    pub(crate) async fn start_replica(&self, config: ReplicaConfig, storage: Storage) -> Result<Replica, StartError> {
        let (env, net) = (self.env.clone(), self.switch.at(&config.raft_listen));
        let Storage { engine, disk } = storage;
        let start = Replica::start_with_options::<Runtime>(
            (config, self.repair, self.silence),
            env,
            net,
            engine,
            Arc::new(disk),
            Path::new("/snapshots"),
            FeatureLevel::LATEST,
        );
        Runtime::scope(self.env.random(), start).await
    }

    /// Crashes a member. Its storage keeps only what was durable.
    pub(crate) async fn crash(&mut self, id: u64) {
        let replica = self.replicas.remove(&id).expect("the member runs");
        let crashed = self.storages[&id].crashed();
        replica.shutdown().await;
        self.storages.insert(id, crashed);
    }

    pub(crate) async fn shutdown(mut self) {
        while let Some((_, replica)) = self.replicas.pop_first() {
            replica.shutdown().await;
        }
    }

    /// Waits for a leader and confirms its leadership.
    pub(crate) async fn leader(&self) -> (u64, ConfirmedLeadership) {
        self.leader_among(|_| true).await
    }

    pub(crate) async fn leader_among(&self, eligible: impl Fn(u64) -> bool) -> (u64, ConfirmedLeadership) {
        eventually("a member leads", async || {
            for (id, replica) in self.replicas.iter().filter(|(id, _)| eligible(**id)) {
                if let Ok(leadership) = replica.confirm_leadership().await {
                    return Some((*id, leadership));
                }
            }
            None
        })
        .await
    }

    /// Commits an empty entry through the leader and returns its index.
    pub(crate) async fn commit(&self) -> LogIndex {
        let (id, leadership) = self.leader().await;
        let pending = propose(&self.replicas[&id], leadership.epoch).await;
        pending.await.expect("the entry commits").position.index
    }

    /// Sends a membership change to the current leader, retrying on `NotLeader`.
    pub(crate) async fn change(&self, change: Change) -> Result<Changed, ChangeError> {
        eventually("the membership changes", async || {
            let (leader, _) = self.leader().await;
            match self.replicas[&leader].change_membership(&change).await {
                Err(ChangeError::NotLeader { .. }) => None,
                answer => Some(answer),
            }
        })
        .await
    }

    /// Starts replica `id`, adds it as a learner and promotes it to a voter.
    pub(crate) async fn grow(&mut self, id: u64) {
        self.start(id).await.expect("it starts");
        self.change(add(id)).await.expect("it is added");
        self.change(promote(id)).await.expect("it catches up and votes");
    }

    /// The voters and the learners, according to the leader.
    pub(crate) async fn configuration(&self) -> (Vec<u64>, Vec<u64>) {
        let (leader, _) = self.leader().await;
        let members = self.replicas[&leader].status().members;
        let ids = |voter| members.iter().filter(|(_, member)| member.voter == voter).map(|(id, _)| id.0).collect();
        (ids(true), ids(false))
    }

    /// Waits until all running members have applied the same position, at least `index`, and asserts equal states.
    pub(crate) async fn assert_converges(&self, index: LogIndex) {
        let mut snapshots = eventually("all members have applied the same", async || {
            let snapshots: Vec<_> = self.replicas.values().map(|replica| replica.read(State::snapshot)).collect();
            let position = snapshots.first()?.position();
            let same = snapshots.iter().all(|snapshot| snapshot.position() == position);
            (same && position.index >= index).then_some(snapshots)
        })
        .await;
        let digest = snapshots.pop().expect("a member runs").digest();
        assert!(snapshots.iter().all(|snapshot| snapshot.digest() == digest), "all replicas have the same state");
    }
}

pub(crate) fn add(id: u64) -> Change {
    Change::Add { id: MemberId(id), member: member(id) }
}

pub(crate) fn promote(id: u64) -> Change {
    Change::Promote { id: MemberId(id) }
}

pub(crate) fn remove(id: u64) -> Change {
    Change::Remove { id: MemberId(id), forced: false }
}

pub(crate) fn entry(epoch: Epoch) -> Entry {
    Entry { epoch, wall: WallTime(1), elapsed: Elapsed(1), commands: Vec::new() }
}

pub(crate) async fn propose(replica: &Replica, epoch: Epoch) -> Pending {
    replica.propose(&entry(epoch)).await.expect("the entry stands in line")
}

/// Calls `poll` repeatedly until it returns `Some`. Panics after `TEST_TIMEOUT`.
pub(crate) async fn eventually<T>(what: &str, poll: impl AsyncFn() -> Option<T>) -> T {
    let polling = async {
        loop {
            if let Some(answer) = poll().await {
                return answer;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let answer = tokio::time::timeout(TEST_TIMEOUT, polling).await;
    answer.unwrap_or_else(|_| panic!("it never happened that {what}"))
}
