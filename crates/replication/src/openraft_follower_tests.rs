//! Tests the behavior of an openraft follower that the transport and the election timer rely on or work around.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::{FeatureLevel, MemberId, Name};
use antfarm_scheduler::State;
use antfarm_storage::{MemoryDisk, MemoryEngine, SnapshotFiles};
use futures_util::{FutureExt as _, stream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::storage::{RaftSnapshotBuilder as _, RaftStateMachine as _};
use openraft::{EntryPayload, OptionalSend, Raft, RaftNetworkFactory, RaftNetworkV2};
use tokio::sync::oneshot;

use crate::blocking::SlowDrop;
use crate::feed::Feed;
use crate::lineage::Lineage;
use crate::log_store::LogStore;
use crate::member::RaftMember;
use crate::membership::Removed;
use crate::runtime::Hooks;
use crate::snapshot::{self, RaftSnapshot, SnapshotContent};
use crate::state_machine::StateMachine;
use crate::types::{Membership, RaftEntry, Types, Vote, log_id};
use crate::{ReplicaConfig, SystemRuntime};

#[tokio::test(start_paused = true)]
async fn a_second_snapshot_may_arrive_while_the_first_is_installed() {
    let (raft, files) = follower().await;
    let (first, second) = (snapshot_at(50, &files).await, snapshot_at(80, &files).await);
    let (release, released) = oneshot::channel::<()>();
    raft.external_state_machine_request(|_| released.map(drop).boxed()).await.expect("it runs");
    assert!(is_pending(raft.install_full_snapshot(leader(), first)).await);
    for prev_log_id in [None, Some(log_id(1, 55)), Some(log_id(1, 60))] {
        let heartbeat = AppendEntriesRequest { vote: leader(), prev_log_id, entries: Vec::new(), leader_commit: None };
        assert!(is_pending(raft.append_entries(heartbeat)).await, "`Handler::append` need not respond early any more");
    }
    let mut second = std::pin::pin!(raft.install_full_snapshot(leader(), second));
    assert!(is_pending(&mut second).await);
    drop(release);
    second.await.expect("it installs");
    let applied = raft.with_state_machine(|machine| machine.applied_state().boxed()).await.expect("it runs");
    assert_eq!(applied.expect("it is in memory").0, Some(log_id(1, 80)));
}

/// The leader takes the response as an acknowledgement of all entries that the snapshot covers.
#[tokio::test(start_paused = true)]
async fn an_unneeded_snapshot_is_acknowledged_only_when_the_entries_that_it_covers_are_durable() {
    let engine = Arc::new(MemoryEngine::new());
    let (raft, files) = follower_on(engine.clone()).await;
    let append = |entries, commit| AppendEntriesRequest {
        vote: leader(),
        prev_log_id: Some(log_id(1, 100)),
        entries,
        leader_commit: Some(log_id(1, commit)),
    };
    raft.append_entries(append(Vec::new(), 100)).await.expect("it runs").expect("it has that entry");
    engine.hold(true);
    assert!(is_pending(raft.append_entries(append(entries(110).skip(101).collect(), 110))).await);
    let committed = raft.with_raft_state(|state| state.local_committed().copied()).await.expect("it runs");
    assert_eq!(committed, Some(log_id(1, 110)), "it needs no snapshot below that");
    let snapshot = snapshot_at(105, &files).await;
    let mut response = std::pin::pin!(raft.install_full_snapshot(leader(), snapshot));
    assert!(is_pending(&mut response).await, "the entries from 101 on are only in memory");
    engine.hold(false);
    response.await.expect("it responds");
}

#[tokio::test(start_paused = true)]
async fn openraft_never_campaigns_by_itself() {
    let (raft, _) = follower().await;
    let alone = Membership::from(BTreeMap::from([(2, RaftMember::default())]));
    let entries = vec![RaftEntry { log_id: log_id(2, 101), payload: EntryPayload::Membership(alone) }];
    let append =
        AppendEntriesRequest { vote: leader(), prev_log_id: Some(log_id(1, 100)), entries, leader_commit: None };
    raft.append_entries(append).await.expect("it runs").expect("the entry follows its log");
    tokio::time::sleep(Duration::from_hours(24)).await;
    assert_eq!(raft.with_raft_state(|state| *state.vote_ref()).await.expect("it runs"), leader());
}

/// Whether `future` is still pending once every task is idle, which is when the paused clock advances.
async fn is_pending(future: impl Future) -> bool {
    tokio::time::timeout(Duration::from_millis(1), future).await.is_err()
}

fn leader() -> Vote {
    Vote::new_committed(2, 3)
}

fn env() -> Env {
    Env::new(SystemEnvironment::current())
}

fn entries(last: u64) -> impl Iterator<Item = RaftEntry> {
    (0..=last).map(|index| RaftEntry { log_id: log_id(1, index), payload: EntryPayload::Blank })
}

fn machine() -> (StateMachine, SnapshotFiles) {
    let files = SnapshotFiles::open(Arc::new(MemoryDisk::new()), Path::new("/snapshots")).expect("it is in memory");
    let (feed, level) = (Feed::new(State::new(0), 16), FeatureLevel::LATEST);
    (StateMachine::new(feed, files.clone(), env(), u64::MAX, Removed::default(), Lineage::default(), level), files)
}

/// A follower with 100 uncommitted entries from the previous leader.
async fn follower() -> (Raft<Types, StateMachine>, SnapshotFiles) {
    follower_on(Arc::new(MemoryEngine::new())).await
}

async fn follower_on(engine: Arc<MemoryEngine>) -> (Raft<Types, StateMachine>, SnapshotFiles) {
    let config = ReplicaConfig::new(Name::new("ants").expect("it is a name"), MemberId(2), String::new(), [].into());
    let config = Arc::new(config.to_openraft().expect("the defaults are valid"));
    let log = LogStore::open(engine, env(), 1 << 20).expect("it is empty");
    let (machine, files) = machine();
    let start = async {
        let raft = Raft::<Types, _>::build(2, config, NoNetwork, log, machine).await.expect("it is empty");
        raft.run();
        raft
    };
    let raft = Hooks::of::<SystemRuntime>().scope(start).await;
    let (vote, entries) = (Vote::new_committed(1, 1), entries(100).collect());
    let append = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
    assert_eq!(raft.append_entries(append).await.expect("it runs"), Ok(Some(log_id(1, 100))));
    (raft, files)
}

/// The leader's snapshot, as received into the follower's files.
async fn snapshot_at(index: u64, into: &SnapshotFiles) -> RaftSnapshot {
    let (mut machine, files) = machine();
    machine.apply(stream::iter(entries(index).map(|entry| Ok((entry, None))))).await.expect("they are blank");
    machine.get_snapshot_builder().await.build_snapshot().await.expect("it is in memory");
    let file = files.latest().expect("it is in memory").expect("it was just written");
    let (meta, mut reader) = snapshot::open(&files, &file).expect("it was just written");
    let mut writer = snapshot::begin(into, &meta).expect("it is in memory");
    while let Some(chunk) = reader.next_chunk().expect("it was just written") {
        writer.write(&chunk).expect("it is in memory");
    }
    RaftSnapshot { meta, snapshot: SnapshotContent::Received(SlowDrop::new(writer)) }
}

/// A stub network, because a follower sends no requests.
struct NoNetwork;

impl RaftNetworkFactory<Types> for NoNetwork {
    type Network = Self;

    async fn new_client(&mut self, _: u64, _: &RaftMember) -> Self {
        Self
    }
}

impl RaftNetworkV2<Types> for NoNetwork {
    type SnapshotData = SnapshotContent;

    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        unreachable!("it never leads")
    }

    async fn vote(&mut self, _: VoteRequest<Types>, _: RPCOption) -> Result<VoteResponse<Types>, RPCError<Types>> {
        unreachable!("it never campaigns")
    }

    async fn full_snapshot(
        &mut self,
        _: Vote,
        _: RaftSnapshot,
        _: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("it never leads")
    }
}
