//! The task that triggers a leader's heartbeats and a follower's campaigns.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::raft::TransferLeaderRequest;
use openraft::{Raft, ServerState};
use tokio::time::timeout;

use super::Voter;
use crate::raft_id::RaftId;
use crate::state_machine::StateMachine;
use crate::timing::Latency;
use crate::transport::Context;
use crate::types::{Types, Vote};

/// The election timeout's jitter doubles with each failed election, at most this many times.
const MAX_DOUBLINGS: u32 = 3;

/// The number of distinct jitter values.
const JITTER_STEPS: u32 = 1 << 16;

pub(crate) struct Timer {
    context: Arc<Context>,
    raft: Raft<Types, StateMachine>,
    voter: Arc<Voter>,
    vote: Option<Vote>,
    /// The number of terms since the last term that had a leader.
    leaderless_terms: u32,
    /// The number of campaigns since the vote last changed or a leader's message last arrived.
    campaigns: u32,
    countdown: Countdown,
    had_quorum: bool,
}

/// One countdown of the election timeout.
struct Countdown {
    since: Duration,
    /// The timeout's jitter, as a fraction of [`JITTER_STEPS`].
    jitter: u32,
    /// This member defers its campaign until this time, because it granted another candidate a pre-vote. Set only once
    /// per countdown, so that a candidate that cannot win does not keep delaying the campaign.
    deferred_until: Option<Duration>,
}

impl Countdown {
    fn start(context: &Context) -> Self {
        let jitter = u32::try_from(context.env.random() % u64::from(JITTER_STEPS)).unwrap_or(0);
        Self { since: context.env.monotonic(), jitter, deferred_until: None }
    }
}

impl Timer {
    pub(crate) fn new(context: Arc<Context>, raft: Raft<Types, StateMachine>, voter: Arc<Voter>) -> Self {
        let countdown = Countdown::start(&context);
        Self { context, raft, voter, vote: None, leaderless_terms: 0, campaigns: 0, countdown, had_quorum: true }
    }

    /// Triggers heartbeats on a leader and campaigns on a follower, until the replica stops.
    pub(crate) async fn run(mut self) {
        let (server, mut role) = (self.raft.server_metrics(), self.context.role.subscribe());
        loop {
            let leads = {
                let server = server.borrow_watched();
                self.context.timing.set_voters(server.membership_config.voter_ids().map(RaftId).collect());
                server.state == ServerState::Leader
            };
            let Ok(pause) = (if leads { self.lead().await } else { self.follow().await }) else { return };
            if let Ok(Err(_)) = timeout(pause, role.changed()).await {
                return;
            }
        }
    }

    /// Sends a heartbeat and returns the time until the next heartbeat.
    async fn lead(&mut self) -> Result<Duration, Fatal<Types>> {
        let timing = &self.context.timing;
        let has_quorum = timing.has_quorum();
        if std::mem::replace(&mut self.had_quorum, has_quorum) && !has_quorum {
            tracing::warn!(silent_for = ?timing.quorum_silence(), "no quorum responds to this leader");
        }
        self.leaderless_terms = 0;
        self.raft.trigger().heartbeat().await?;
        Ok(timing.heartbeat)
    }

    /// Campaigns if the election timeout has passed, and returns the time until the next check.
    async fn follow(&mut self) -> Result<Duration, Fatal<Types>> {
        let id = self.context.identity.id.0;
        // openraft replies only after a pending vote is durable, so a slow sync does not count towards the timeout.
        let read = self.raft.with_raft_state(move |state| {
            let (effective, committed) = (state.membership_state.effective(), state.membership_state.committed());
            let is_voter = effective.voter_ids().chain(committed.voter_ids()).any(|voter| voter == id);
            (*state.vote_ref(), state.server_state, is_voter, effective.voter_ids().eq([id]))
        });
        let (vote, role, is_voter, is_alone) = read.await?;
        self.observe(vote);
        let recheck = self.context.timing.election_max;
        if self.context.health.is_barred() {
            return Ok(recheck);
        }
        if is_alone && role == ServerState::Follower {
            self.raft.trigger().elect(false).await?;
            return Ok(recheck);
        }
        if !is_voter || role == ServerState::Leader {
            return Ok(recheck);
        }
        if self.time_left(vote).is_zero() {
            self.campaign(vote).await?;
        }
        Ok(self.time_left(vote).min(recheck))
    }

    fn observe(&mut self, vote: Vote) {
        if self.vote.replace(vote) != Some(vote) {
            self.leaderless_terms = if vote.committed { 0 } else { self.leaderless_terms.saturating_add(1) };
            (self.campaigns, self.countdown) = (0, Countdown::start(&self.context));
        } else if self.context.leader_contact.at() > Some(self.countdown.since) {
            self.campaigns = 0;
        }
    }

    fn time_left(&mut self, vote: Vote) -> Duration {
        let (timing, now) = (&self.context.timing, self.context.env.monotonic());
        let latency = timing.latency();
        let from = if vote.committed {
            self.voter.follows_leader_until().max(self.countdown.since + 2 * latency.round_trip)
        } else {
            self.voter.awaits_candidate_until().max(self.countdown.since + 2 * latency.round_trip + latency.sync)
        };
        let range =
            jitter_range(timing.election_max.saturating_sub(timing.election_min), latency, self.leaderless_terms);
        let mut due = from + timing.election_min + range * self.countdown.jitter / JITTER_STEPS;
        if due <= now {
            due = *self.countdown.deferred_until.get_or_insert_with(|| self.voter.awaits_request_until());
        }
        due.saturating_sub(now)
    }

    async fn campaign(&mut self, vote: Vote) -> Result<(), Fatal<Types>> {
        self.campaigns = self.campaigns.saturating_add(1);
        if self.campaigns.is_power_of_two() {
            self.log_cause(vote);
        }
        self.countdown = Countdown::start(&self.context);
        // openraft starts no pre-vote while it considers the leader's lease valid. A leadership transfer to a dummy id
        // ends that lease and has no other effect.
        let other = !self.context.identity.id.0;
        let _ = self.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, other, None)).await?;
        self.raft.trigger().elect(true).await
    }

    fn log_cause(&self, vote: Vote) {
        let cause = match (self.campaigns, vote.committed) {
            (1, true) => "no heartbeat from the leader",
            (1, false) => "no leader was elected in this term",
            _ => "no quorum granted the last pre-vote",
        };
        let Latency { round_trip, sync } = self.context.timing.latency();
        tracing::info!(
            cause,
            term = vote.leader_id.term,
            attempt = self.campaigns,
            leaderless_terms = self.leaderless_terms,
            leader_silent_for = self.context.leader_contact.ago().map(tracing::field::debug),
            ?round_trip,
            ?sync,
            "election timeout; requesting pre-votes"
        );
    }
}

/// The range of the election timeout's jitter. It grows with the round trip, because two campaigns that start within a
/// round trip of each other can split the vote.
///
/// Failed pre-votes do not widen the range: they disrupt no member, and a leader should be elected soon after a
/// partition heals.
fn jitter_range(configured: Duration, latency: Latency, leaderless_terms: u32) -> Duration {
    (configured + 4 * latency.round_trip) * (1 << leaderless_terms.saturating_sub(1).min(MAX_DOUBLINGS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_failed_elections_widen_the_timeout_up_to_a_limit() {
        let range = |terms| jitter_range(Duration::from_millis(150), Latency::default(), terms).as_millis();
        assert_eq!([0, 1, 2, 3, 4, u32::MAX].map(range), [150, 150, 300, 600, 1_200, 1_200]);
    }
}
