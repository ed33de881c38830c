//! The public handle to a replica: propose, read and watch. It is cheap to clone and exposes no openraft type.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, Net};
use antfarm_model::{Epoch, FeatureLevel, LogIndex, MemberId, WallTime};
use antfarm_scheduler::{ClusterUid, Entry, Outcome, State};
use antfarm_storage::{Disk, LogEngine, QueueLength};
use openraft::AsyncRuntime;
use tokio::sync::watch;

use crate::checkpoints::Checkpoints;
use crate::compaction::Compaction;
use crate::config::ReplicaConfig;
use crate::core::{Core, Proposal};
use crate::disk_watch::DiskWatch;
use crate::error::{ChangeError, Failure, NotLeading, ProposeError, StartError, TransferError};
use crate::failover::ElectionCause;
use crate::feed::{Feed, Outcomes};
use crate::health::Health;
use crate::levels::SupportedLevels;
use crate::member::Member;
use crate::membership::{Change, Changed, raft_id};
use crate::regressions::LogRegression;
use crate::repair::{Redundancy, RepairConfig, Waiting};
use crate::runtime::Hooks;
use crate::scrub::{Scrubbed, Scrubber};
use crate::status::{Leadership, ReplicaStatus};
use crate::timing::{Latency, SilenceLimit};
use crate::transport::{ForeignQueen, check_not_foreign};

/// A running replica, shared by all clones. It runs until [`Replica::shutdown`] or a failure ([`Replica::failed`]).
#[derive(Clone)]
pub struct Replica {
    pub(crate) core: Arc<dyn Core>,
    pub(crate) feed: Feed,
    pub(crate) compaction: Compaction,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) disk_watch: DiskWatch,
    pub(crate) scrubber: Arc<Scrubber>,
}

/// A confirmed leadership: a quorum acknowledged the term, and all entries of earlier terms are applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConfirmedLeadership {
    /// The epoch to propose in and to send to foragers.
    pub epoch: Epoch,
    /// All entries up to this index, including the leader's first one, are committed and applied.
    pub index: LogIndex,
    /// Why this leader was elected.
    pub cause: ElectionCause,
}

/// A proposal in flight. Dropping it does not cancel the proposal.
pub struct Pending(Proposal);

impl Replica {
    /// Starts a replica: loads the latest snapshot, replays the log, listens for peers.
    ///
    /// Returns once the log is applied at least up to the stored commit index. The cluster may have no leader or not
    /// exist yet: it is initialised in the background, once all initial members report that they are empty.
    /// `snapshots` is the snapshot directory on `disk`. `R` spawns the consensus tasks and supplies their random
    /// numbers; timers and channels are always tokio's.
    ///
    /// The replica supports feature levels up to `max_level`. Only upgrade tests pass less than the latest level.
    pub async fn start_with_max_level<R: AsyncRuntime>(
        config: ReplicaConfig,
        env: Env,
        net: Net,
        engine: Arc<dyn LogEngine>,
        disk: Arc<dyn Disk>,
        snapshots: &Path,
        max_level: FeatureLevel,
    ) -> Result<Self, StartError> {
        let config = (config, RepairConfig::default(), SilenceLimit::Fixed);
        Self::start_with_options::<R>(config, env, net, engine, disk, snapshots, max_level).await
    }

    /// [`Replica::start_with_max_level`], with the settings for self-repair, spares and silence detection.
    #[doc(hidden)]
    pub async fn start_with_options<R: AsyncRuntime>(
        (config, repair, silence): (ReplicaConfig, RepairConfig, SilenceLimit),
        env: Env,
        net: Net,
        engine: Arc<dyn LogEngine>,
        disk: Arc<dyn Disk>,
        snapshots: &Path,
        max_level: FeatureLevel,
    ) -> Result<Self, StartError> {
        crate::start::start(Hooks::of::<R>(), (config, repair, silence, max_level), env, net, engine, disk, snapshots)
            .await
    }

    /// Calls `f` with the replicated state. `f` must return quickly, because no entry can be applied meanwhile.
    pub fn read<T>(&self, f: impl FnOnce(&State) -> T) -> T {
        self.feed.read(f)
    }

    /// Watches the index of the last applied entry.
    pub fn applied(&self) -> watch::Receiver<LogIndex> {
        self.feed.applied()
    }

    /// Subscribes to the outcomes of later entries, which are the same on all replicas. A slow reader gets a `Gap`.
    pub fn outcomes(&self) -> Outcomes {
        self.feed.outcomes()
    }

    /// The last entry with commands that this process has applied. Its outcome is published, or is about to be.
    #[doc(hidden)]
    pub fn last_with_commands(&self) -> LogIndex {
        self.feed.last_with_commands()
    }

    /// Watches the presumed leader. This is only a hint; [`confirm_leadership`](Self::confirm_leadership) confirms
    /// leadership.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.core.leadership()
    }

    /// Watches the members of the latest configuration that this replica has received.
    pub fn members(&self) -> watch::Receiver<BTreeMap<MemberId, Member>> {
        self.core.members()
    }

    /// Confirms leadership with a quorum read, waits until all earlier entries are applied, and returns the epoch.
    #[doc(hidden)]
    pub async fn confirm_leadership(&self) -> Result<ConfirmedLeadership, NotLeading> {
        self.core.confirm_leadership().await
    }

    /// Waits until the state contains everything that was committed before this call. This is a linearizable read on
    /// the leader; it uses a round of heartbeats and relies on no clock.
    pub async fn read_index(&self) -> Result<LogIndex, NotLeading> {
        Ok(self.core.confirm_leadership().await?.index)
    }

    /// Proposes an entry, and returns once it is queued. Entries are appended in the order in which these calls return.
    ///
    /// The log accepts the entry only in the term of its `epoch`. Waits while too many proposals are in flight.
    pub async fn propose(&self, entry: &Entry) -> Result<Pending, ProposeError> {
        self.core.propose(entry).await.map(Pending)
    }

    /// Waits until this replica has compiled a fully uploaded graph into a draft, then up to a second for the other
    /// reachable voters to do so. Applying the submission then only has to insert the draft. Returns at once if there
    /// is nothing to wait for.
    pub async fn drafted(&self, upload: u64) {
        self.core.drafted(upload).await;
    }

    /// Returns when the Raft task has handled a local request.
    #[doc(hidden)]
    pub async fn responds(&self) {
        self.core.responds().await;
    }

    /// The time since a quorum last acknowledged this leader, counted from when the acknowledged message was sent.
    /// `None` if this member is not the leader.
    pub fn quorum_acked(&self) -> Option<Duration> {
        self.core.quorum_acked()
    }

    /// The time since this member, as a follower, last accepted a message from a leader. `None` if it never has.
    pub fn leader_heard(&self) -> Option<Duration> {
        self.core.context().leader_contact.ago()
    }

    /// Whether this member is the presumed leader, but no quorum has responded for a second plus measured latency. Use
    /// this only to decide when to stop waiting; leases must use [`Replica::quorum_acked`].
    pub fn has_lost_quorum(&self) -> bool {
        let leads = matches!(*self.leadership().borrow(), Leadership::Leading { .. });
        leads && !self.core.context().timing.has_quorum()
    }

    /// The measured latency, to be added to timeouts that wait for other members.
    pub fn latency(&self) -> Latency {
        self.core.context().timing.latency()
    }

    /// How long a leader may currently be silent before this replica reports it as failed.
    #[doc(hidden)]
    pub fn silence_limit(&self) -> Duration {
        self.core.context().timing.silence_timeouts().limit()
    }

    /// A timer for a short request to `member` that starts now. Resolves after `base` plus three round trips. While the
    /// member keeps sending on its Raft connections, the timer is extended by up to about 4 s.
    pub async fn peer_timeout(&self, member: MemberId, base: Duration) {
        self.core.context().timing.peer_timeout(raft_id(self.core.membership().membership(), member), base).await;
    }

    /// The current status, for display and metrics.
    pub fn status(&self) -> ReplicaStatus {
        self.core.status()
    }

    /// Reports the replica's disk usage and compacts its log on request.
    pub fn compaction(&self) -> &Compaction {
        &self.compaction
    }

    /// Digests of this replica's state, for comparison with other replicas.
    pub fn checkpoints(&self) -> &Checkpoints {
        &self.checkpoints
    }

    /// The checks that decide whether this member is fit to lead, and the health of all members.
    #[doc(hidden)]
    pub fn health(&self) -> &Health {
        &self.core.context().health
    }

    /// Verifies the log and the latest snapshot at full speed, and rewrites the snapshot if it is damaged.
    #[doc(hidden)]
    pub async fn scrub(&self) -> Scrubbed {
        self.scrubber.scrub_now().await
    }

    /// Records that the cluster seems to have started empty by accident, unless an operator has accepted it.
    #[doc(hidden)]
    pub fn require_acceptance(&self) {
        self.health().raise_acceptance(self.core.engine(), crate::health::Acceptance::Needed);
    }

    /// Records that an operator wants this cluster. Returns once that is on this member's disk.
    #[doc(hidden)]
    pub async fn accept(&self) -> Result<(), antfarm_storage::StorageError> {
        self.health().accept(self.core.engine()).await
    }

    /// The damage for which this process last rewrote its snapshot, and when, on the monotonic clock.
    #[doc(hidden)]
    pub fn rewritten_snapshot(&self) -> Option<(String, Duration)> {
        self.scrubber.rewritten()
    }

    /// When this member took a voter's place in a repair, and whose. After a lost disk, that is its own id.
    #[doc(hidden)]
    pub fn repaired(&self) -> Option<(WallTime, MemberId)> {
        crate::repair::stored_repair(self.core.engine())
    }

    /// How long pending log writes have waited without any of them becoming durable.
    pub fn disk_stalled_for(&self) -> Duration {
        self.disk_watch.stalled_for()
    }

    /// The lengths of the proposal queue, the fullest peer queue and the log engine's write queue.
    pub fn queues(&self) -> [QueueLength; 3] {
        self.core.queues()
    }

    /// Reads the wall clocks of all voters, including this replica. `None` for a voter that does not respond in time.
    pub async fn wall_clocks(&self, within: Duration) -> BTreeMap<MemberId, Option<WallTime>> {
        self.core.wall_clocks(within).await
    }

    /// The highest feature level that this replica supports.
    pub fn max_level(&self) -> FeatureLevel {
        self.core.context().levels.supported
    }

    /// Asks every voter and learner for the highest feature level that it supports.
    pub async fn supported_levels(&self) -> SupportedLevels {
        self.core.supported_levels().await
    }

    /// The feature level that the leader of a new cluster must commit before anything else. `None` once the cluster has
    /// that level or has been written to: from then on only an operator raises the level.
    pub fn pending_initial_level(&self) -> Option<FeatureLevel> {
        let level = self.core.context().levels.initial();
        self.read(|state| state.wall() == WallTime::default() && state.feature_level() < level).then_some(level)
    }

    /// Transfers leadership to `to`, or by default to the responding voter with the longest log. Returns the new leader.
    pub async fn transfer(&self, to: Option<MemberId>) -> Result<MemberId, TransferError> {
        self.core.transfer(to).await
    }

    /// The cluster's unique id, once this replica has applied it. Reading the id never waits for the state lock.
    pub fn cluster_uid(&self) -> watch::Receiver<Option<ClusterUid>> {
        self.core.context().lineage.applied_uid()
    }

    /// The epoch base of a restored cluster; see [`State::restore_base`]. The value becomes available together with
    /// [`Replica::cluster_uid`], and reading it never waits for the state lock.
    pub fn restore_base(&self) -> Option<u64> {
        self.core
            .context()
            .lineage
            .is_restored()
            .then(|| self.feed.epoch(0).0)
            .filter(|_| self.cluster_uid().borrow().is_some())
    }

    /// Members that lost acknowledged entries while this replica was leader. Each member is listed until ten minutes
    /// after its log was repaired.
    pub fn log_regressions(&self) -> Vec<LogRegression> {
        let context = self.core.context();
        // A former leader omits unrepaired regressions, because it would never learn that its successor repaired them.
        let leads = matches!(*self.leadership().borrow(), Leadership::Leading { .. });
        context.regressions.recent(&context.removed).into_iter().filter(|found| leads || found.repaired).collect()
    }

    /// Checks that the queen at a Raft address does not belong to another cluster. An unreachable queen passes: the
    /// handshake of every later connection checks again.
    pub async fn check_not_foreign(&self, address: &str) -> Result<(), ForeignQueen> {
        check_not_foreign(self.core.context(), address).await
    }

    /// Changes the membership, and returns once [`Replica::status`] shows the change. Repeating a change succeeds.
    ///
    /// Only the leader can do this. To remove itself, it transfers leadership and returns
    /// [`ChangeError::NotLeader`].
    pub async fn change_membership(&self, change: &Change) -> Result<Changed, ChangeError> {
        self.core.change_membership(change).await
    }

    /// Marks a learner as a spare, or removes the mark. Leaves a voter unchanged. The caller must have checked that the
    /// cluster is at level 3.
    #[doc(hidden)]
    pub async fn set_spare(&self, member: MemberId, is_spare: bool) -> Result<Changed, ChangeError> {
        self.core.set_spare(member, is_spare).await
    }

    /// The members' roles in repairs, and how many more may fail, as this replica sees it.
    #[doc(hidden)]
    pub fn redundancy(&self) -> Redundancy {
        Redundancy::of(self.core.membership().membership(), self.core.context())
    }

    /// What this replica waits for, if it started empty with self-repair on and has not been admitted.
    #[doc(hidden)]
    pub fn awaits_admission(&self) -> Option<Waiting> {
        self.core.context().admission.waiting()
    }

    /// Stops the replica. Afterwards it applies no entries and sends no messages. Dropping the last handle frees the
    /// log engine.
    pub async fn shutdown(&self) {
        self.core.shutdown().await;
    }

    /// Waits until the replica fails, and returns the cause. The process must then exit. Never resolves after a
    /// [`shutdown`](Self::shutdown).
    pub async fn failed(&self) -> Failure {
        self.core.failed().await
    }

    /// Whether the replica has failed, so that [`Replica::failed`] would resolve at once. Other tasks may still run
    /// before the process exits.
    pub fn has_failed(&self) -> bool {
        self.core.has_failed()
    }
}

impl Future for Pending {
    type Output = Result<Arc<Outcome>, ProposeError>;

    fn poll(mut self: std::pin::Pin<&mut Self>, context: &mut std::task::Context<'_>) -> std::task::Poll<Self::Output> {
        self.0.as_mut().poll(context)
    }
}

impl fmt::Debug for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica").field("status", &self.status()).finish()
    }
}

impl fmt::Debug for Pending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pending")
    }
}
