//! Implements the operations of `Replica` on openraft, behind a trait object.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId, Span, WallTime};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{Entry, Outcome};
use antfarm_storage::{LogEngine, QueueLength};
use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, ForwardToLeader, LinearizableReadError, RaftError};
use openraft::impls::OneshotResponder;
use openraft::{LinearizerOption, Raft, ReadPolicy};
use tokio::sync::{Semaphore, watch};

use crate::config::ReplicaConfig;
use crate::drafts::Drafting;
use crate::durations::Durations;
use crate::error::{ChangeError, Failure, NotLeading, ProposeError, TransferError};
use crate::failover::Campaigns;
use crate::feed::Feed;
use crate::health::Flaw;
use crate::levels::{self, SupportedLevels};
use crate::member::{Member, RaftMember};
use crate::membership::{Change, Changed};
use crate::metrics::{Metrics, Role};
use crate::raft_id::RaftId;
use crate::replica::ConfirmedLeadership;
use crate::state_machine::StateMachine;
use crate::status::{Leadership, ReplicaStatus};
use crate::transport::{Context, Peers, Purpose, Request, Response};
use crate::types::{Payload, StoredMembership, Types};

/// A proposal in flight. Resolves to its outcome.
pub(crate) type Proposal = BoxFuture<'static, Result<Arc<Outcome>, ProposeError>>;

/// The maximum number of retries of a quorum read. Retries are needed because a new leader refuses reads until a quorum
/// has responded to it once.
const LEASE_RETRIES: u32 = 250;
const LEASE_RETRY_PAUSE: Duration = Duration::from_millis(1);

/// The timeout for each step of a quorum read (the heartbeat round, then applying the log) while a quorum keeps
/// responding.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The minimum timeout of a leadership transfer. It leaves time for disk syncs that are slower than the last measured
/// sync.
const TRANSFER_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The operations that `Replica` delegates to. The futures are boxed because the body of an `async fn` is compiled in
/// every crate that awaits it, along with the openraft code that it calls.
pub(crate) trait Core: Send + Sync {
    fn leadership(&self) -> watch::Receiver<Leadership>;
    fn members(&self) -> watch::Receiver<BTreeMap<MemberId, Member>>;
    fn confirm_leadership(&self) -> BoxFuture<'_, Result<ConfirmedLeadership, NotLeading>>;
    fn drafted(&self, upload: u64) -> BoxFuture<'_, ()>;
    fn propose<'a>(&'a self, entry: &'a Entry) -> BoxFuture<'a, Result<Proposal, ProposeError>>;
    fn quorum_acked(&self) -> Option<Duration>;
    fn status(&self) -> ReplicaStatus;
    fn queues(&self) -> [QueueLength; 3];
    fn wall_clocks(&self, within: Duration) -> BoxFuture<'_, BTreeMap<MemberId, Option<WallTime>>>;
    fn transfer(&self, to: Option<MemberId>) -> BoxFuture<'_, Result<MemberId, TransferError>>;
    fn change_membership<'a>(&'a self, change: &'a Change) -> BoxFuture<'a, Result<Changed, ChangeError>>;
    fn shutdown(&self) -> BoxFuture<'_, ()>;
    fn supported_levels(&self) -> BoxFuture<'_, SupportedLevels>;
    fn set_spare(&self, member: MemberId, is_spare: bool) -> BoxFuture<'_, Result<Changed, ChangeError>>;
    /// The effective configuration, as a hint.
    fn membership(&self) -> Arc<StoredMembership>;
    fn context(&self) -> &Context;
    fn engine(&self) -> &dyn LogEngine;
    fn responds(&self) -> BoxFuture<'_, ()>;
    fn has_failed(&self) -> bool;
    fn failed(&self) -> BoxFuture<'_, Failure>;
}

/// The `Core` implementation: a running openraft instance and the state that its background tasks share.
pub(crate) struct RaftCore {
    pub(crate) config: ReplicaConfig,
    pub(crate) raft: Raft<Types, StateMachine>,
    pub(crate) metrics: Metrics,
    pub(crate) feed: Feed,
    pub(crate) engine: Arc<dyn LogEngine>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) context: Arc<Context>,
    pub(crate) leadership: watch::Sender<Leadership>,
    pub(crate) members: watch::Sender<BTreeMap<MemberId, Member>>,
    pub(crate) failure: watch::Sender<Option<Failure>>,
    pub(crate) in_flight: Arc<Semaphore>,
    pub(crate) campaigns: Campaigns,
    pub(crate) snapshots: Durations,
    pub(crate) stalls: Durations,
    pub(crate) drafting: Drafting,
}

impl Core for RaftCore {
    fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    fn members(&self) -> watch::Receiver<BTreeMap<MemberId, Member>> {
        self.members.subscribe()
    }

    fn confirm_leadership(&self) -> BoxFuture<'_, Result<ConfirmedLeadership, NotLeading>> {
        Box::pin(async {
            let mut retries = 0;
            loop {
                let confirmed = tokio::select! {
                    biased;
                    confirmed = self.confirm() => confirmed,
                    () = self.quorum_lost() => Err(NotLeading::NoQuorum),
                };
                match confirmed {
                    Err(NotLeading::NotLeader { leader: None }) if retries < LEASE_RETRIES && self.seems_to_lead() => {
                        retries += 1;
                        tokio::time::sleep(LEASE_RETRY_PAUSE).await;
                    }
                    _ if self.context.health.is_barred() => return Err(NotLeading::NotLeader { leader: None }),
                    answer => return answer,
                }
            }
        })
    }

    fn drafted(&self, upload: u64) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.drafting.drafted(upload).await;
            let mut others = self.metrics.voters();
            others.remove(&self.id());
            self.drafting.wait_for_voters(others, &self.peers, upload).await;
        })
    }

    fn propose<'a>(&'a self, entry: &'a Entry) -> BoxFuture<'a, Result<Proposal, ProposeError>> {
        Box::pin(self.queue(entry))
    }

    fn responds(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let _ = self.raft.with_raft_state(|_| ()).await; // `failed` reports a Raft task that has ended
        })
    }

    fn quorum_acked(&self) -> Option<Duration> {
        self.metrics.quorum_acked()
    }

    fn status(&self) -> ReplicaStatus {
        let status = self.metrics.status();
        let leader = status.leader.filter(|leader| *leader != self.config.member || self.seems_to_lead());
        ReplicaStatus { leader, snapshots: self.snapshots.timed(), stalls: self.stalls.timed(), ..status }
    }

    fn queues(&self) -> [QueueLength; 3] {
        let limit = self.config.proposals_in_flight;
        let length = limit.saturating_sub(self.in_flight.available_permits());
        [QueueLength { name: "proposals under way", length, limit }, self.peers.longest_queue(), self.engine.queue()]
    }

    fn wall_clocks(&self, within: Duration) -> BoxFuture<'_, BTreeMap<MemberId, Option<WallTime>>> {
        Box::pin(async move {
            let voters = self.metrics.voters();
            let env = &self.context.env;
            let read = async |(id, member): (RaftId, RaftMember)| {
                (id, self.wall_clock(id, &member, within).await, env.monotonic())
            };
            let readings = join_all(voters.into_iter().map(read)).await;
            // Add the time spent waiting for slower voters to each clock reading, so that all refer to the same
            // instant.
            let age = |read_at| Span(u64::try_from(env.monotonic().saturating_sub(read_at).as_millis()).unwrap_or(0));
            readings
                .into_iter()
                .map(|(id, clock, read_at)| (id.member(), clock.map(|clock| clock.plus(age(read_at)))))
                .collect()
        })
    }

    fn transfer(&self, to: Option<MemberId>) -> BoxFuture<'_, Result<MemberId, TransferError>> {
        Box::pin(self.transfer_leadership(to))
    }

    fn change_membership<'a>(&'a self, change: &'a Change) -> BoxFuture<'a, Result<Changed, ChangeError>> {
        Box::pin(self.change(change))
    }

    fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.context.tasks.stop().await;
            if let Err(error) = self.raft.shutdown().await {
                tracing::warn!(%error, "the consensus task did not shut down cleanly");
            }
            self.feed.close();
        })
    }

    fn supported_levels(&self) -> BoxFuture<'_, SupportedLevels> {
        Box::pin(async {
            let members = self.metrics.configuration().nodes().map(|(id, at)| (RaftId(*id), at.clone())).collect();
            levels::supported_by(&self.context, &members).await
        })
    }

    fn set_spare(&self, member: MemberId, is_spare: bool) -> BoxFuture<'_, Result<Changed, ChangeError>> {
        Box::pin(self.mark_spare(member, is_spare))
    }

    fn membership(&self) -> Arc<StoredMembership> {
        self.metrics.configuration()
    }

    fn context(&self) -> &Context {
        &self.context
    }

    fn engine(&self) -> &dyn LogEngine {
        &*self.engine
    }

    fn has_failed(&self) -> bool {
        self.failure.borrow().is_some()
    }

    fn failed(&self) -> BoxFuture<'_, Failure> {
        let mut failure = self.failure.subscribe();
        Box::pin(async move {
            let failure = failure.wait_for(Option::is_some).await.ok().and_then(|failure| failure.clone());
            match failure {
                Some(failure) => failure,
                None => std::future::pending().await,
            }
        })
    }
}

impl RaftCore {
    pub(crate) fn id(&self) -> RaftId {
        self.context.identity.id
    }

    pub(crate) fn seems_to_lead(&self) -> bool {
        matches!(*self.leadership.borrow(), Leadership::Leading { .. })
    }

    /// Resolves when no quorum responds. Waits at least `Timing::contact_timeout`, to give the quorum time to respond.
    async fn quorum_lost(&self) {
        let timing = &self.context.timing;
        tokio::time::sleep(timing.contact_timeout()).await;
        while timing.has_quorum() {
            tokio::time::sleep(timing.heartbeat).await;
        }
    }

    /// Confirms leadership with one quorum read. The term comes from the read, so it is the term the quorum confirmed.
    async fn confirm(&self) -> Result<ConfirmedLeadership, NotLeading> {
        let read = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(READ_TIMEOUT);
        let linearizer = match self.raft.get_read_linearizer(read).await {
            Ok(linearizer) => linearizer,
            Err(RaftError::Fatal(_)) => return Err(NotLeading::Stopped),
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => return Err(NotLeading::NoQuorum),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                return Err(NotLeading::NotLeader { leader: self.other_leader(&forward) });
            }
        };
        let term = linearizer.read_log_id().committed_leader_id().term;
        let index = linearizer.read_log_id().index();
        let leadership = || ConfirmedLeadership {
            epoch: self.feed.epoch(term),
            index: LogIndex(index),
            cause: self.campaigns.cause(term),
        };
        if planted(Bug::OfficeBeforeBarrier) {
            return Ok(leadership());
        }
        match linearizer.try_await_ready(&self.raft, Some(READ_TIMEOUT)).await {
            Ok(Ok(_)) => Ok(leadership()),
            Ok(Err(_)) => Err(NotLeading::NoQuorum),
            Err(_) => Err(NotLeading::Stopped),
        }
    }

    /// The leader that openraft's redirect `forward` names, unless that leader is this member.
    pub(crate) fn other_leader(&self, forward: &ForwardToLeader<Types>) -> Option<MemberId> {
        forward.leader_id.map(|id| RaftId(id).member()).filter(|leader| *leader != self.config.member)
    }

    async fn queue(&self, entry: &Entry) -> Result<Proposal, ProposeError> {
        let permit = self.in_flight.clone().acquire_owned().await.map_err(|_| ProposeError::Stopped)?;
        let term = self.feed.term(entry.epoch).ok_or(ProposeError::NotLeading { leader: None })?;
        let bytes = entry.encode();
        let mut limit = self.config.limits.entry_bytes;
        if bytes.len() > limit as usize {
            // The replicated size limit may be higher than the local limit. Reading the state can block on `apply`, so
            // check the replicated limit only for an entry that exceeds the local limit.
            limit = self.feed.read(|state| state.settings().map_or(limit, |settings| settings.limits.entry_bytes));
        }
        if bytes.len() > limit as usize {
            return Err(ProposeError::TooLarge { bytes: bytes.len() as u64, limit });
        }
        let timing = &self.context.timing;
        if self.seems_to_lead() && timing.quorum_silence() > timing.contact_timeout() {
            // No quorum responds. Refuse now, because an appended entry would have an unknown outcome.
            return Ok(Box::pin(std::future::ready(Err(ProposeError::NotLeading { leader: None }))));
        }
        let (responder, wait) = OneshotResponder::new_pair();
        let write = self.raft.write(Payload(Bytes::from(bytes))).with_leader(term).responder(responder);
        write.await.map_err(|_| ProposeError::Stopped)?;
        let member = self.config.member;
        Ok(Box::pin(async move {
            let _permit = permit;
            match wait.await {
                Ok(Ok(written)) => written.data.ok_or(ProposeError::OutcomeUnknown),
                Ok(Err(ClientWriteError::ForwardToLeader(forward))) => {
                    let leader = forward.leader_id.map(|id| RaftId(id).member()).filter(|leader| *leader != member);
                    Err(ProposeError::NotLeading { leader })
                }
                Ok(Err(
                    ClientWriteError::LogEntryDiscarded(_)
                    | ClientWriteError::ChangeMembershipError(_)
                    | ClientWriteError::PreconditionFailed(_),
                ))
                | Err(_) => Err(ProposeError::OutcomeUnknown),
            }
        }))
    }

    async fn wall_clock(&self, id: RaftId, member: &RaftMember, within: Duration) -> Option<WallTime> {
        if id == self.id() {
            return Some(WallTime(self.context.env.wall_ms()));
        }
        // Skip a former leader that has stopped responding: waiting for its clock would prolong the failover.
        let (timing, now) = (&self.context.timing, self.context.env.monotonic());
        if self.context.leader_contact.leader() == Some(id)
            && timing
                .seen_at(id)
                .is_some_and(|at| now > at + timing.silence_timeouts().ping_after.min(timing.election_min))
        {
            return None;
        }
        match self.peers.call(id, &member.raft, Purpose::Control, &Request::Status, within).await {
            Ok(Response::Status(status)) => Some(WallTime(status.wall_ms)),
            Ok(_) | Err(_) => None,
        }
    }

    /// Picks the target of a leadership transfer: `to`, or by default the fittest voter with the longest log. The target
    /// must respond first, because a leader accepts no writes once it has begun a transfer.
    async fn successor(&self, to: Option<MemberId>) -> Result<RaftId, TransferError> {
        let mut candidates = Vec::from_iter(self.metrics.voters());
        candidates.retain(|(id, _)| *id != self.id() && to.is_none_or(|to| id.member() == to));
        let Context { timing, health, .. } = &*self.context;
        let worst_flaw = |id: &RaftId| health.flaws(id.member()).first().copied();
        candidates.retain(|(id, _)| !worst_flaw(id).is_some_and(Flaw::bars_leading));
        candidates.sort_by_cached_key(|(id, _)| {
            (timing.is_following(*id), Flaw::fitness(worst_flaw(id)), self.metrics.matched(*id))
        });
        for (id, member) in candidates.iter().rev() {
            if self.responds(*id, member).await {
                return Ok(*id);
            }
        }
        Err(candidates.last().map_or(TransferError::NoSuchVoter, |(id, _)| TransferError::NotTaken(id.member())))
    }

    async fn transfer_leadership(&self, to: Option<MemberId>) -> Result<MemberId, TransferError> {
        let mut leadership = self.leadership.subscribe();
        if let Leadership::Following { leader } = *leadership.borrow_and_update() {
            return Err(TransferError::NotLeader { leader });
        }
        let successor = self.successor(to).await?;
        self.raft.trigger().transfer_leader(successor.0).await.map_err(|_| TransferError::Stopped)?;
        let to = successor.member();
        let taken = leadership.wait_for(|now| *now == Leadership::Following { leader: Some(to) });
        let within =
            TRANSFER_TIMEOUT.max(self.config.election_timeout_max * 2) + self.context.timing.latency().failover();
        match tokio::time::timeout(within, taken).await {
            Ok(Ok(_)) => Ok(to),
            Ok(Err(_)) | Err(_) => Err(TransferError::NotTaken(to)),
        }
    }
}

/// Publishes the role, the leadership and the members from openraft's metrics, and reports openraft's fatal errors. The
/// leadership of a member whose disk has stalled is published as lost, because openraft may be blocked on that disk and
/// still report that it leads. So is that of a member that must not lead.
pub(crate) async fn watch_metrics(
    metrics: Metrics,
    [mut disk_stalled, mut barred]: [watch::Receiver<bool>; 2],
    (role, leadership, members): (
        watch::Sender<Role>,
        watch::Sender<Leadership>,
        watch::Sender<BTreeMap<MemberId, Member>>,
    ),
    peers: watch::Sender<BTreeMap<RaftId, RaftMember>>,
    failure: watch::Sender<Option<Failure>>,
) {
    let mut receiver = metrics.receiver();
    loop {
        role.send_if_modified(|known| std::mem::replace(known, metrics.role()) != *known);
        let now = match metrics.leadership() {
            Leadership::Leading { .. } if *disk_stalled.borrow() || *barred.borrow() => {
                Leadership::Following { leader: None }
            }
            now @ (Leadership::Leading { .. } | Leadership::Following { .. }) => now,
        };
        leadership.send_if_modified(|known| std::mem::replace(known, now) != now);
        if peers.send_if_modified(|known| metrics.update_members(known)) {
            let addresses = peers.borrow().iter().map(|(id, member)| (id.member(), member.addresses())).collect();
            members.send_if_modified(|known| std::mem::replace(known, addresses) != *known);
        }
        if let Some(stopped) = metrics.failure() {
            failure.send_replace(Some(stopped));
            return;
        }
        let changed = tokio::select! {
            biased;
            changed = receiver.changed() => changed.is_ok(),
            Ok(()) = disk_stalled.changed() => true,
            Ok(()) = barred.changed() => true,
        };
        if !changed {
            failure.send_replace(Some(metrics.failure().unwrap_or(Failure::Panicked)));
            return;
        }
    }
}
