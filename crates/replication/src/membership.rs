//! Changes the membership, one member per log entry and one change at a time.
//!
//! ```text
//!  confirm leadership ──▶ plan ──▶ caught up? quorum reachable? ──▶ append, if nothing changed meanwhile
//!  (quorum read)          (pure)   (polls the members)              (one entry, in the confirmed term)
//! ```
//!
//! A change adds a learner, promotes a learner, changes a member's addresses or removes a member. Successive
//! configurations differ by at most one voter, so their quorums always intersect, and there is no joint configuration
//! for the next leader to finish.
//! openraft refuses a change until the leader's first entry and the previous change are committed.

mod plan;
mod removed;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId};
use antfarm_planted::{Bug, planted};
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, PreconditionFailed, RaftError};
use openraft::raft::Precondition;
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{ChangeMembers, EntryPayload};
use tokio::time::{sleep, timeout};

use crate::core::{Core as _, RaftCore};
use crate::error::{ChangeError, NotLeading, TransferError};
use crate::member::{Member, RaftMember};
use crate::raft_id::RaftId;
use crate::replica::ConfirmedLeadership;
use crate::transport::{Purpose, Request, Response, is_at};
use crate::types::{Membership, StoredMembership};

pub(crate) use plan::{Draft, edited, is_voter, raft_id};
pub(crate) use removed::{Removed, wait_for_removal};

/// A member that responds within this time is considered reachable.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

/// The pause before a failed status request is retried.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// How long a promotion waits for the learner to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to wait for a change to commit. After that, its outcome is unknown.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);

/// A membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Adds a learner. Its id must never have been used.
    Add {
        /// The new member's id.
        id: MemberId,
        /// The new member's addresses.
        member: Member,
    },
    /// Makes a learner a voter.
    Promote {
        /// The learner's id.
        id: MemberId,
    },
    /// Removes a member permanently.
    Remove {
        /// The member's id.
        id: MemberId,
        /// Whether to remove the member even if no quorum of the remaining voters responds.
        forced: bool,
    },
    /// Changes the addresses of a member.
    Move {
        /// The member's id.
        id: MemberId,
        /// The new addresses. The member need not be listening on them yet.
        member: Member,
    },
}

/// The result of a membership change that has taken effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Changed {
    /// A log index at which the change is in effect.
    pub index: LogIndex,
    /// False if the change was already in effect.
    pub new: bool,
}

impl RaftCore {
    /// Commits a change. Also succeeds if it is already in effect, for example because the request was repeated.
    pub(crate) async fn change(&self, change: &Change) -> Result<Changed, ChangeError> {
        self.await_published(self.commit_change(change).await?).await
    }

    /// Marks a learner as a spare, or removes the mark. Leaves a voter unchanged.
    pub(crate) async fn mark_spare(&self, member: MemberId, is_spare: bool) -> Result<Changed, ChangeError> {
        let leadership = self.confirm_for_change().await?;
        let stored = self.configuration().await?;
        self.await_applied(&stored).await?;
        let removed = self.feed.read(|state| state.removed_members().clone());
        let (id, known) = plan::find(stored.membership(), &removed, member)?;
        let mut changed = Changed { index: leadership.index, new: false };
        if known.is_spare != is_spare && !is_voter(stored.membership(), id) {
            let next = edited(stored.membership(), id, |member| member.is_spare = is_spare);
            changed = Changed { index: self.append_configuration(next, &stored, leadership).await?, new: true };
        }
        self.await_published(changed).await
    }

    /// Waits until openraft's metrics include a change. Callers read the members from the metrics, which lag behind
    /// openraft's reply.
    async fn await_published(&self, changed: Changed) -> Result<Changed, ChangeError> {
        let mut metrics = self.metrics.receiver();
        while self.metrics.status().applied_index < changed.index {
            metrics.changed().await.map_err(|_| ChangeError::Stopped)?;
        }
        Ok(changed)
    }

    async fn commit_change(&self, change: &Change) -> Result<Changed, ChangeError> {
        let mut has_concurrent_change = false;
        loop {
            let leadership = self.confirm_for_change().await?;
            let stored = self.configuration().await?;
            has_concurrent_change |= !self.await_applied(&stored).await?;
            let removed = self.feed.read(|state| state.removed_members().clone());
            let Some(next) = plan::next(stored.membership(), &removed, change)? else {
                return Ok(Changed { index: leadership.index, new: false });
            };
            if has_concurrent_change {
                return Err(ChangeError::UnderWay);
            }
            self.check(change, &next, leadership.index).await?;
            if matches!(change, Change::Remove { id, .. } if *id == self.config.member) {
                return Err(self.transfer_before_removal().await);
            }
            match self.append_configuration(next, &stored, leadership).await {
                Err(ChangeError::UnderWay) => has_concurrent_change = true,
                appended => {
                    let index = appended?;
                    tracing::info!(?change, %index, "the membership has changed");
                    return Ok(Changed { index, new: true });
                }
            }
        }
    }

    /// Checks that the cluster would stay available after the change.
    async fn check(&self, change: &Change, next: &Membership, committed: LogIndex) -> Result<(), ChangeError> {
        match *change {
            Change::Add { .. } | Change::Remove { forced: true, .. } => Ok(()),
            Change::Remove { .. } if planted(Bug::QuorumNotAsked) => Ok(()),
            Change::Promote { id } => {
                let id = raft_id(next, id);
                self.await_caught_up(id, committed).await?;
                self.check_quorum(next, Some(id)).await
            }
            Change::Remove { .. } => self.check_quorum(next, None).await,
            Change::Move { id, ref member } => self.check_move(next, raft_id(next, id), member).await,
        }
    }

    /// Checks that a quorum remains after an address change. The moved member counts only if it already responds at its
    /// new address.
    async fn check_move(&self, next: &Membership, id: RaftId, member: &Member) -> Result<(), ChangeError> {
        let mut reachable = self.responding(next).await;
        if is_at(&self.context, id, &member.raft).await {
            reachable.insert(id);
        } else {
            reachable.remove(&id);
        }
        require_quorum(next, &reachable)
    }

    /// Waits until a configuration is committed and applied. Returns true if no wait was needed.
    pub(crate) async fn await_applied(&self, stored: &StoredMembership) -> Result<bool, ChangeError> {
        let index = LogIndex(stored.log_id().as_ref().map_or(0, |id| id.index));
        let mut applied = self.feed.applied();
        if *applied.borrow_and_update() >= index {
            return Ok(true);
        }
        match timeout(self.with_latency(COMMIT_TIMEOUT), applied.wait_for(|applied| *applied >= index)).await {
            Ok(Ok(_)) => Ok(false),
            Ok(Err(_)) => Err(ChangeError::Stopped),
            Err(_) => Err(ChangeError::UnderWay),
        }
    }

    pub(crate) async fn confirm_for_change(&self) -> Result<ConfirmedLeadership, ChangeError> {
        self.confirm_leadership().await.map_err(|error| match error {
            NotLeading::NotLeader { leader } => ChangeError::NotLeader { leader },
            NotLeading::NoQuorum => ChangeError::NotLeader { leader: None },
            NotLeading::Stopped => ChangeError::Stopped,
        })
    }

    /// The effective configuration, which may not be committed yet.
    pub(crate) async fn configuration(&self) -> Result<Arc<StoredMembership>, ChangeError> {
        let reading = self.raft.with_raft_state(|state| state.membership_state.effective().clone());
        reading.await.map_err(|_| ChangeError::Stopped)
    }

    /// Waits until a learner has the entries up to `committed`, the commit index at the time of the request.
    pub(crate) async fn await_caught_up(&self, id: RaftId, committed: LogIndex) -> Result<(), ChangeError> {
        let mut metrics = self.metrics.receiver();
        let caught_up = async {
            while self.metrics.matched(id) < Some(committed) {
                metrics.changed().await.map_err(|_| ChangeError::Stopped)?;
            }
            Ok(())
        };
        timeout(self.with_latency(CATCH_UP_TIMEOUT), caught_up).await.unwrap_or_else(|_| {
            if !self.seems_to_lead() {
                return Err(ChangeError::NotLeader { leader: None });
            }
            let behind = committed.0 - self.metrics.matched(id).map_or(0, |matched| matched.0.min(committed.0));
            Err(ChangeError::NotCaughtUp { id: id.member(), behind })
        })
    }

    /// Checks that a quorum of the voters in `next` responds, and that the member `required`, if any, responds too.
    pub(crate) async fn check_quorum(&self, next: &Membership, required: Option<RaftId>) -> Result<(), ChangeError> {
        let reachable = self.responding(next).await;
        if let Some(id) = required.filter(|id| !reachable.contains(id)) {
            return Err(ChangeError::NotReachable(id.member()));
        }
        require_quorum(next, &reachable)
    }

    /// The voters of a configuration that respond.
    async fn responding(&self, next: &Membership) -> BTreeSet<RaftId> {
        let voters: Vec<RaftId> = next.voter_ids().map(RaftId).collect();
        let request = voters.iter().map(async |id| {
            let member = next.get_node(&id.0)?;
            let is_reachable = *id == self.id() || self.responds(*id, member).await;
            is_reachable.then_some(*id)
        });
        join_all(request).await.into_iter().flatten().collect()
    }

    pub(crate) async fn responds(&self, id: RaftId, member: &RaftMember) -> bool {
        let request = async {
            loop {
                let answer =
                    self.peers.call(id, &member.raft, Purpose::Control, &Request::Status, COMMIT_TIMEOUT).await;
                if matches!(answer, Ok(Response::Status(_))) {
                    return;
                }
                // Pause before retrying, because the transport backs off after a failed connection.
                sleep(RETRY_DELAY).await;
            }
        };
        tokio::select! {
            biased;
            () = request => true,
            () = self.context.timing.peer_timeout(id, RESPONSE_TIMEOUT) => false,
        }
    }

    /// Adds the measured commit latency to a timeout that waits for replication.
    fn with_latency(&self, base: Duration) -> Duration {
        base + 2 * self.context.timing.latency().commit()
    }

    /// Transfers leadership so that the successor can remove this member. Returns the error to give the caller.
    async fn transfer_before_removal(&self) -> ChangeError {
        match self.transfer(None).await {
            Ok(leader) => ChangeError::NotLeader { leader: Some(leader) },
            Err(TransferError::NotLeader { leader }) => ChangeError::NotLeader { leader },
            Err(TransferError::NoSuchVoter) => ChangeError::LastVoter(self.config.member),
            Err(TransferError::NotTaken(to)) => ChangeError::NotHandedOver(to),
            Err(TransferError::Stopped) => ChangeError::Stopped,
        }
    }

    /// Appends a configuration, provided that `before` is still the latest configuration and `leadership` has not ended.
    pub(crate) async fn append_configuration(
        &self,
        next: Membership,
        before: &StoredMembership,
        leadership: ConfirmedLeadership,
    ) -> Result<LogIndex, ChangeError> {
        let term = self.feed.term(leadership.epoch).ok_or(ChangeError::NotLeader { leader: None })?;
        let conditions = [
            Precondition::LastMembershipLogId { last_membership_log_id: *before.log_id() },
            Precondition::CommittedLeaderId { committed_leader_id: CommittedLeaderId::new(term) },
        ];
        let appended = async {
            let edit = next.nodes().find(|(id, member)| before.get_node(id).is_some_and(|known| known != *member));
            if let Some((id, member)) = edit {
                // `append_membership` refuses to change a member's record, so use `SetNodes`. It leaves the voters
                // unchanged, so openraft appends one entry and no joint configuration.
                let edit = ChangeMembers::SetNodes([(*id, member.clone())].into());
                return self.raft.change_membership_if(edit, true, conditions).await;
            }
            self.raft.append_membership(next, EntryPayload::Blank, conditions).await
        };
        let error = match timeout(self.with_latency(COMMIT_TIMEOUT), appended).await {
            Ok(Ok(written)) => return Ok(LogIndex(written.log_id.index)),
            Ok(Err(RaftError::Fatal(_))) => return Err(ChangeError::Stopped),
            Ok(Err(RaftError::APIError(error))) => error,
            Err(_) => return Err(ChangeError::OutcomeUnknown),
        };
        Err(match error {
            ClientWriteError::ForwardToLeader(forward) => {
                ChangeError::NotLeader { leader: self.other_leader(&forward) }
            }
            ClientWriteError::LogEntryDiscarded(_) => ChangeError::OutcomeUnknown,
            ClientWriteError::PreconditionFailed(PreconditionFailed::CommittedLeaderIdMismatch { .. }) => {
                ChangeError::NotLeader { leader: None }
            }
            ClientWriteError::PreconditionFailed(
                PreconditionFailed::LastLogIdMismatch { .. } | PreconditionFailed::LastMembershipLogIdMismatch { .. },
            )
            | ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
            ) => ChangeError::UnderWay,
            ClientWriteError::ChangeMembershipError(
                error @ (ChangeMembershipError::EmptyMembership(_)
                | ChangeMembershipError::LearnerNotFound(_)
                | ChangeMembershipError::UnsupportedMembershipTransition(_)
                | ChangeMembershipError::UnprovenReadWriteIntersection(_)
                | ChangeMembershipError::WriteVoterWithoutReceiveLogs(_)
                | ChangeMembershipError::UserDefined(_)
                | ChangeMembershipError::NodeMetadataChanged(_)),
            ) => {
                tracing::error!(%error, "a planned configuration was refused by the log: this is a bug");
                ChangeError::UnderWay
            }
        })
    }
}

/// Fails unless a majority of the voters in `next` is in `reachable`.
fn require_quorum(next: &Membership, reachable: &BTreeSet<RaftId>) -> Result<(), ChangeError> {
    let voters = next.voter_ids().count();
    let silent: Vec<MemberId> =
        next.voter_ids().map(RaftId).filter(|id| !reachable.contains(id)).map(RaftId::member).collect();
    if voters - silent.len() > voters / 2 { Ok(()) } else { Err(ChangeError::NoQuorumLeft { voters, silent }) }
}
