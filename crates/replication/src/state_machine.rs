//! openraft's state machine: applies entries to the [`Feed`], replies to proposers and decides when a snapshot is due.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{FeatureLevel, LogIndex, MemberId};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{CodecError, Position};
use antfarm_storage::SnapshotFiles;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};

use crate::bad_entry::{Applying, BadEntry};
use crate::blocking::may_block;
use crate::checkpoints::Checkpoints;
use crate::compaction::Compaction;
use crate::drafts::Drafting;
use crate::durations::Durations;
use crate::feed::Feed;
use crate::garbage::Garbage;
use crate::lineage::Lineage;
use crate::log_store::LogStore;
use crate::membership::Removed;
use crate::memory_watch::MemoryWatch;
use crate::raft_id::RaftId;
use crate::record::invalid;
use crate::repair;
use crate::snapshot::{self, RaftSnapshot, SnapshotBuilder, SnapshotContent};
use crate::types::{EntryOutcome, LogId, Payload, SnapshotMeta, StoredMembership, Types};

/// An operation that delays other entries for longer than this is logged.
const SLOW_OPERATION: Duration = Duration::from_millis(20);

/// The state machine of a replica. A clone shares everything but the position, the membership and `since_snapshot`.
#[derive(Clone)]
pub(crate) struct StateMachine {
    feed: Feed,
    pub(crate) drafting: Drafting,
    files: SnapshotFiles,
    env: Env,
    garbage: Garbage,
    floor_bytes: u64,
    last: Option<LogId>,
    membership: Arc<StoredMembership>,
    removed: Removed,
    lineage: Lineage,
    supported: FeatureLevel,
    /// Bytes of entries applied since the last snapshot was started.
    since_snapshot: u64,
    pub(crate) compaction: Compaction,
    pub(crate) checkpoints: Checkpoints,
    /// How long each snapshot took to write.
    pub(crate) snapshots: Durations,
    /// How long the state machine was blocked by applying each entry and by copying the state for snapshots.
    pub(crate) stalls: Durations,
    log: Option<LogStore>,
    memory: Option<MemoryWatch>,
}

impl StateMachine {
    /// A state machine that has applied nothing. openraft installs the latest snapshot and replays the log.
    pub(crate) fn new(
        feed: Feed,
        files: SnapshotFiles,
        env: Env,
        floor_bytes: u64,
        removed: Removed,
        lineage: Lineage,
        supported: FeatureLevel,
    ) -> Self {
        Self {
            drafting: Drafting::new(env.clone(), feed.clone()),
            compaction: Compaction::new(env.clone(), files.clone()),
            checkpoints: Checkpoints::new(env.clone(), feed.clone()),
            garbage: Garbage::new(env.clone()),
            feed,
            files,
            env,
            floor_bytes,
            last: None,
            membership: Arc::default(),
            removed,
            lineage,
            supported,
            since_snapshot: 0,
            snapshots: Durations::default(),
            stalls: Durations::default(),
            log: None,
            memory: None,
        }
    }

    /// Makes it read large payloads from `log`, and fail before the stored snapshot or the entries up to `last_index`
    /// exhaust the memory.
    pub(crate) fn with_log(self, log: LogStore, last_index: Option<u64>) -> Self {
        Self { log: Some(log), memory: MemoryWatch::new(self.env.clone(), last_index.unwrap_or(0)), ..self }
    }

    fn apply_all(mut self, entries: Vec<EntryResponder<Types>>) -> io::Result<Self> {
        for (entry, responder) in entries {
            self.memory.as_mut().map_or(Ok(()), |memory| memory.check_entry(entry.log_id.index))?;
            let entry = if let Some(log) = &self.log { log.complete(entry)? } else { entry };
            let answer = self.apply_one(entry.log_id, entry.payload)?;
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(self)
    }

    fn apply_one(
        &mut self,
        id: LogId,
        payload: EntryPayload<Payload, crate::types::Membership>,
    ) -> io::Result<EntryOutcome> {
        let position = Position { index: LogIndex(id.index), term: id.leader_id.term };
        self.last = Some(id);
        match payload {
            EntryPayload::Normal(Payload(bytes)) => {
                self.since_snapshot += bytes.len() as u64;
                let began = self.env.monotonic();
                // An entry that cannot be decoded is never skipped: the error stops this replica.
                let applying = Applying::begin(position.index);
                let entry = applying.decode(&bytes, self.supported).map_err(BadEntry::into_advice)?;
                let mut drafts = self.drafting.drafts_for(&entry);
                let waited = self.env.monotonic().saturating_sub(began);
                let (outcome, removed) = self.feed.apply(position, &entry, &mut drafts);
                self.compaction.record(|usage| usage.applied_bytes += bytes.len() as u64);
                self.checkpoints.on_applied(entry.elapsed);
                self.lineage.set_uid(self.feed.read(antfarm_scheduler::State::cluster_uid));
                self.drafting.on_applied(position.index, &entry);
                self.record_stall(
                    began,
                    if waited > SLOW_OPERATION { "decoding a graph" } else { "applying an entry" },
                );
                if !removed.is_empty() {
                    self.garbage.free(removed);
                }
                Ok(Some(outcome))
            }
            EntryPayload::Blank => {
                self.skip(position);
                Ok(None)
            }
            EntryPayload::Membership(membership) => {
                let before =
                    std::mem::replace(&mut self.membership, Arc::new(StoredMembership::new(Some(id), membership)));
                self.skip_membership(position, &before);
                self.publish_identity();
                Ok(None)
            }
        }
    }

    fn skip(&self, position: Position) {
        if position.index > LogIndex(0) {
            self.feed.skip(position);
        }
    }

    /// Records that the operation `by` has blocked other entries since `began`, and logs a long stall.
    fn record_stall(&self, began: Duration, by: &'static str) {
        let took = self.env.monotonic().saturating_sub(began);
        self.stalls.add(took);
        if took > SLOW_OPERATION {
            tracing::info!(
                ms = took.as_millis(),
                cause = by,
                index = self.last.map(|last| last.index),
                "state machine was busy"
            );
        }
    }

    /// Advances past a membership entry. Ignores the entry at index 0 (the initial configuration), which a new `State`
    /// counts as already applied.
    fn skip_membership(&self, position: Position, before: &StoredMembership) {
        if position.index > LogIndex(0) {
            let remains = |id: &u64| self.membership.get_node(id).is_some();
            let gone = before.nodes().map(|(id, _)| *id).filter(|id| !remains(id)).map(MemberId);
            self.feed.skip_membership(
                position,
                gone,
                repair::events(before.membership(), self.membership.membership()),
            );
            let voters: Vec<u64> = self.membership.voter_ids().collect();
            tracing::debug!(index = position.index.0, ?voters, "membership applied");
        }
    }

    /// Copies the members, removed members and cluster ids out of the state, so that handshakes do not wait for the
    /// state lock.
    fn publish_identity(&self) {
        self.feed.read(|state| {
            let members = || self.membership.nodes().map(|(id, _)| RaftId(*id));
            let removed = || state.removed_members().iter().map(|id| RaftId(id.0));
            self.removed.update(removed(), members());
            self.lineage.add_members(members().chain(removed()));
            self.lineage.set_seed(state.restore_seed());
            self.lineage.set_uid(state.cluster_uid());
        });
    }

    /// Whether the log has outgrown the state, so that a snapshot costs no more than the log that it replaces.
    fn snapshot_is_due(&self) -> bool {
        planted(Bug::PurgedAtOnce) || self.since_snapshot > self.compaction.due_bytes(self.floor_bytes)
    }

    fn builder(&mut self) -> SnapshotBuilder {
        self.compaction.on_snapshot_started();
        self.since_snapshot = 0;
        let began = self.env.monotonic();
        let state = may_block(|| self.feed.read(antfarm_scheduler::State::snapshot));
        self.record_stall(began, "the state was copied for a snapshot");
        SnapshotBuilder {
            files: self.files.clone(),
            state: Some(state),
            last: self.last,
            membership: (*self.membership).clone(),
            compaction: self.compaction.clone(),
            env: self.env.clone(),
            times: self.snapshots.clone(),
        }
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotContent;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.last, (*self.membership).clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        // Even a small entry can take long, or wait for a reader, and must not delay a heartbeat or a vote.
        let (machine, entries) = (self.clone(), entries.try_collect().await?);
        *self = self.env.blocking(move || machine.apply_all(entries)).await?;
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotBuilder> {
        (force || self.compaction.is_snapshot_requested() || self.snapshot_is_due()).then(|| self.builder())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        self.builder()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, content: SnapshotContent) -> io::Result<()> {
        let memory = self.memory.clone().filter(|_| matches!(content, SnapshotContent::File(_)));
        let file = match content {
            SnapshotContent::File(file) => file,
            SnapshotContent::Skipped => return Err(io::Error::other("a skipped snapshot cannot be installed")),
            SnapshotContent::Received(writer) => {
                let last = meta.last_log_id.map_or(0, |last| last.index);
                tracing::debug!(last, "installing a snapshot");
                self.env.blocking(move || writer.into_inner().finish()).await.map_err(io::Error::other)?
            }
        };
        self.compaction.set_snapshot(meta, &file);
        let files = self.files.clone();
        let (state, bytes) = self.env.blocking(move || snapshot::read_state(&files, &file, memory)).await?;
        if state.feature_level() > self.supported {
            return Err(invalid(CodecError::UnknownVersion {
                found: state.feature_level().0,
                known: self.supported.0,
            }));
        }
        let applied = state.applied().index;
        let former = may_block(|| self.feed.install(state));
        may_block(|| self.drafting.clear(applied));
        self.garbage.free(former);
        self.last = meta.last_log_id;
        self.membership = Arc::new(meta.last_membership.clone());
        self.publish_identity();
        self.since_snapshot = 0;
        self.compaction.record(|usage| usage.snapshot_bytes = bytes);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        if let Some((meta, file)) = self.compaction.snapshot() {
            return Ok(Some(RaftSnapshot { meta, snapshot: SnapshotContent::File(file) }));
        }
        let Some(file) = may_block(|| self.files.latest()).map_err(io::Error::other)? else { return Ok(None) };
        let (meta, _) = may_block(|| snapshot::open(&self.files, &file))?;
        Ok(Some(RaftSnapshot { meta, snapshot: SnapshotContent::File(file) }))
    }
}
