//! Replies to candidates, and refuses them while a leader or an earlier candidate may be alive (leader stickiness).

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use openraft::{Raft, ServerState};

use crate::state_machine::StateMachine;
use crate::transport::Context;
use crate::types::Types;

type Reply = Result<VoteResponse<Types>, RaftError<Types>>;

/// Handles vote and pre-vote requests.
pub(crate) struct Voter {
    context: Arc<Context>,
    raft: Raft<Types, StateMachine>,
    granted: Mutex<Granted>,
}

/// When this member last granted a vote and a pre-vote, on the monotonic clock.
#[derive(Clone, Copy, Default)]
struct Granted {
    vote_at: Option<Duration>,
    pre_vote_at: Option<Duration>,
}

impl Voter {
    pub(crate) fn new(context: Arc<Context>, raft: Raft<Types, StateMachine>) -> Self {
        Self { context, raft, granted: Mutex::default() }
    }

    /// Grants a pre-vote if this member would grant the vote and is not waiting for another candidate's result.
    pub(crate) async fn pre_vote(&self, request: VoteRequest<Types>) -> Reply {
        let (refusal, has_leader) = self.refusal().await?;
        let now = self.context.env.monotonic();
        let is_free = !has_leader && now >= self.awaits_candidate_until();
        let vote_granted = is_free && request.last_log_id >= refusal.last_log_id && request.vote >= refusal.vote;
        if vote_granted {
            self.granted().pre_vote_at = Some(now);
        }
        Ok(VoteResponse { vote_granted, ..refusal })
    }

    /// Handles a vote request. A live leader is no reason to refuse a leadership transfer. A granted vote is durable
    /// when this returns.
    pub(crate) async fn vote(&self, request: VoteRequest<Types>, is_transfer: bool) -> Reply {
        let (refusal, has_leader) = self.refusal().await?;
        if has_leader && !is_transfer {
            return Ok(refusal);
        }
        // openraft skips its own leader stickiness only for a transfer from the leader that this member follows, which
        // need not be the candidate's last leader. If a new leader appears in between, openraft rightly refuses.
        let response = self.raft.vote(VoteRequest { leadership_transfer_from: Some(refusal.vote), ..request }).await?;
        if response.vote_granted {
            self.granted().vote_at = Some(self.context.env.monotonic());
        }
        Ok(response)
    }

    /// The time until which the last leader is presumed alive.
    pub(super) fn follows_leader_until(&self) -> Duration {
        self.context.leader_contact.at().map_or(Duration::ZERO, |at| at + self.context.timing.contact_timeout())
    }

    /// The time by which the candidate that got this member's vote should have won and sent a heartbeat.
    pub(super) fn awaits_candidate_until(&self) -> Duration {
        let timing = &self.context.timing;
        let latency = timing.latency();
        let wait = timing.election_min + 3 * latency.round_trip + latency.sync;
        let undecided = self.granted().vote_at.filter(|at| Some(*at) > self.context.leader_contact.at());
        undecided.map_or(Duration::ZERO, |at| at + wait)
    }

    /// The time by which the candidate that got this member's pre-vote should have requested its vote.
    pub(super) fn awaits_request_until(&self) -> Duration {
        self.granted().pre_vote_at.map_or(Duration::ZERO, |at| at + self.context.timing.latency().commit())
    }

    /// Returns a refusal with the current vote and last log id, and whether this member knows of a live leader.
    async fn refusal(&self) -> Result<(VoteResponse<Types>, bool), RaftError<Types>> {
        let read =
            self.raft.with_raft_state(|state| (*state.vote_ref(), state.log_ids.last().copied(), state.server_state));
        let (vote, last_log_id, role) = read.await?;
        let has_leader = if role == ServerState::Leader {
            self.context.timing.has_quorum()
        } else {
            vote.committed && self.context.env.monotonic() < self.follows_leader_until()
        };
        Ok((VoteResponse { vote, vote_granted: false, last_log_id }, has_leader))
    }

    fn granted(&self) -> MutexGuard<'_, Granted> {
        self.granted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
