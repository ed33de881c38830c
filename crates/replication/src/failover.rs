//! Failover as soon as a quorum finds the leader dead or silent, without waiting for the election timer.
//!
//! ```text
//!  links: the last connection to the leader broke ────▶ probe its address ──▶ refused, reset, or restarted
//!  silence: nothing arrives from the leader, and it ignores a ping ──────────────────▶│ own report
//!  peers: "this vote's leader has failed; my last entry is …" ───────────▶ Election ◀─┤
//!                                                                             │       └──▶ sent to all voters
//!                                openraft's leadership transfer vote ◀── campaign
//! ```
//!
//! The election is ordinary, except that voters grant their vote even after a recent message from the leader. This is
//! safe because neither Raft nor Antfarm relies on the leader lease.

mod cause;
mod election;
#[cfg(test)]
mod election_tests;
mod silence;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::Raft;
use openraft::errors::Fatal;
use openraft::raft::{TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::state_machine::StateMachine;
use crate::transport::{Context, FailureReportV1, LinkState, Peers, ProbeResult, Purpose, Request, probe};
use crate::types::{Types, Vote};

pub(crate) use cause::Campaigns;
pub use cause::ElectionCause;
use election::{Decision, Election, MAX_DEFERRAL, REPORT_INTERVAL, View};
use silence::Silence;

/// The capacity of the queue of peers' failure reports. Dropping a report is harmless, because peers resend them.
pub(crate) const MAX_QUEUED_REPORTS: usize = 64;

/// The timeout for sending a failure report to a peer.
const REPORT_TIMEOUT: Duration = Duration::from_millis(100);

/// The maximum number of probes of a leader's address. A probe can be inconclusive while the leader's process is
/// exiting or starting.
const PROBES: u32 = 5;

/// The pause between two probes.
const PROBE_DELAY: Duration = Duration::from_millis(2);

/// How long the target of a leadership transfer waits for its log to be complete and durable, not counting measured
/// latency.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Passes a leadership transfer to openraft. If this member is the target, it campaigns once the request's last entry
/// is durable.
pub(crate) async fn take_over(
    context: &Context,
    raft: &Raft<Types, StateMachine>,
    request: TransferLeaderRequest<Types>,
) -> Result<TransferLeaderResponse<Types>, Fatal<Types>> {
    let not_flushed = TransferLeaderError::LogNotFlushed { expected: request.last_log_id().copied(), actual: None };
    if *request.to_node_id() == context.identity.id.0 && context.health.is_barred() {
        return Ok(Err(not_flushed)); // released peers know no better refusal
    }
    let within = FLUSH_TIMEOUT.max(context.timing.election_min) + 2 * context.timing.latency().commit();
    timeout(within, raft.handle_transfer_leader(request)).await.unwrap_or(Ok(Err(not_flushed)))
}

/// The task that detects a failed leader, exchanges failure reports and campaigns.
pub(crate) struct Failover {
    context: Arc<Context>,
    peers: Arc<Peers>,
    raft: Raft<Types, StateMachine>,
    member: u64,
    election: Election,
    received_reports: mpsc::Receiver<(RaftId, FailureReportV1)>,
    campaigns: Campaigns,
    /// The vote and connection state at the last probe of the leader.
    probed: Option<(Vote, LinkState)>,
    /// The term and leader that this member last reported as failed, and when it sent the report.
    last_report: Option<(Vote, Duration)>,
    /// Set if this member reports the leader as failed because the leader is unresponsive, without proof of a crash.
    silence: Option<Silence>,
    /// Whether this member reports the leader as failed because it is unfit and does not hand over.
    finds_unfit: bool,
}

impl Failover {
    /// Creates the failover task. The elections that it starts are separated by at least the maximum election timeout.
    pub(crate) fn new(
        context: Arc<Context>,
        peers: Arc<Peers>,
        raft: Raft<Types, StateMachine>,
        received_reports: mpsc::Receiver<(RaftId, FailureReportV1)>,
        campaigns: Campaigns,
    ) -> Self {
        let member = context.identity.id.0;
        let election = Election::new(member, context.timing.election_max);
        Self {
            context,
            peers,
            raft,
            member,
            election,
            received_reports,
            campaigns,
            probed: None,
            last_report: None,
            silence: None,
            finds_unfit: false,
        }
    }

    /// Handles broken connections, leader silence and peers' failure reports until the replica stops.
    pub(crate) async fn run(mut self) {
        let mut links = self.context.links.changes();
        // The failover rate limit is measured from when a leader is first seen, so wake whenever the vote changes.
        let mut votes = self.context.role.subscribe();
        let (found, mut silences) = watch::channel(None);
        self.context.tasks.spawn(silence::watch_leader(self.context.clone(), self.peers.clone(), found));
        let mut overdue = self.context.health.overdue.subscribe();
        let mut wake = None;
        loop {
            let mut silence = None;
            tokio::select! {
                biased;
                Some((member, report)) = self.received_reports.recv() => {
                    let last = report.last.map(Into::into);
                    self.election.record_report(member.0, report.vote.into(), last, self.context.env.monotonic());
                    // This member's own report may have expired, and the peer may need it for a quorum.
                    silence = *silences.borrow();
                }
                changed = links.changed() => if changed.is_err() { return },
                Ok(()) = silences.changed() => silence = *silences.borrow_and_update(),
                Ok(()) = overdue.changed() => {}
                changed = votes.changed() => if changed.is_err() { return },
                () = sleep(wake.unwrap_or_default()), if wake.is_some() => {}
            }
            let Some((view, members)) = self.read_view().await else { return };
            self.track_health(&view, *overdue.borrow_and_update());
            self.track_silence(&view, silence);
            wake = self.step(&view, &members).await;
        }
    }

    /// Treats a leader like a silent one while its handover is overdue.
    fn track_health(&mut self, view: &View, overdue: Option<u64>) {
        let (term, follows) = (view.vote.leader_id.term, view.leader().is_some_and(|leader| leader != self.member));
        if overdue != Some(term) || !follows {
            if std::mem::take(&mut self.finds_unfit) {
                self.election.withdraw();
            }
        } else if !self.election.has_detected_failure(view.vote) {
            self.finds_unfit = true;
            self.election.record_silent_leader(view.vote);
        }
    }

    /// Records an unresponsive leader as failed, and withdraws the failure report when the leader responds.
    fn track_silence(&mut self, view: &View, found: Option<Silence>) {
        let holds = |silence: &Silence| view.leader() == Some(silence.leader.0) && silence.continues(&self.context);
        if self.silence.take_if(|silence| !holds(silence)).is_some() {
            self.election.withdraw();
        }
        if let Some(silence) = found.filter(holds)
            && !self.election.has_detected_failure(view.vote)
        {
            if self.silence.replace(silence).is_none() {
                tracing::info!(leader = %silence.leader, term = view.vote.leader_id.term, "the leader is not responding");
            }
            self.election.record_silent_leader(view.vote);
        }
    }

    /// Reads the Raft state and the members. Returns `None` if the replica has stopped.
    async fn read_view(&self) -> Option<(View, BTreeMap<u64, RaftMember>)> {
        let reading = self.raft.with_raft_state(|state| {
            let membership = state.membership_state.effective().membership();
            let view = View {
                vote: *state.vote_ref(),
                last: state.log_ids.last().copied(),
                voters: membership.get_joint_config().clone(),
            };
            (view, membership.nodes().map(|(id, member)| (*id, member.clone())).collect())
        });
        reading.await.ok()
    }

    /// Probes the leader, sends a failure report or campaigns, as needed. Returns the delay until the next step, or
    /// `None` to wait for an event.
    async fn step(&mut self, view: &View, members: &BTreeMap<u64, RaftMember>) -> Option<Duration> {
        if let Some(leader) = view.leader().filter(|leader| *leader != self.member) {
            self.probe_leader(view, leader, members.get(&leader)?).await;
        }
        let now = self.context.env.monotonic();
        self.election.set_latency(self.context.timing.latency().commit());
        let decision = self.election.evaluate(view, now);
        if let Decision::Campaign(reporters) = decision
            && !self.context.health.is_barred()
        {
            // A first report now could only give a later candidate its quorum.
            let has_reported = self.last_report.is_some_and(|(of, _)| of == view.vote);
            tokio::select! {
                biased;
                () = self.campaign(view, reporters) => {}
                never = self.repeat_report(view, members), if has_reported => match never {},
            }
            return None;
        }
        let report_at = self.election.is_reporting(view.vote).then(|| self.report_if_due(view, members, now));
        let recheck_at = if let Decision::RecheckAt(due) = decision { Some(due) } else { None };
        let next = report_at.into_iter().chain(recheck_at).min()?;
        Some(next.saturating_sub(now))
    }

    /// Sends this member's failure report if it is due. Returns when the next report is due.
    fn report_if_due(&mut self, view: &View, members: &BTreeMap<u64, RaftMember>, now: Duration) -> Duration {
        let due = self.last_report.filter(|(of, _)| *of == view.vote).map_or(now, |(_, at)| at + REPORT_INTERVAL);
        if now < due {
            return due;
        }
        self.last_report = Some((view.vote, now));
        self.send_report(view, members);
        now + REPORT_INTERVAL
    }

    /// Probes the leader's address after its connections broke, once for each change of the vote or connection state.
    async fn probe_leader(&mut self, view: &View, leader: u64, member: &RaftMember) {
        let leader = RaftId(leader);
        let link_state = self.context.links.link_state(leader);
        if link_state.breaks == 0 || self.probed == Some((view.vote, link_state)) {
            return;
        }
        self.probed = Some((view.vote, link_state));
        for attempt in 1..=PROBES {
            match probe(&self.context, &self.peers, leader, &member.raft, view.vote.leader_id.term, attempt).await {
                // The leader is still connected, so the refusal came from a middlebox.
                ProbeResult::Refused if self.context.links.link_state(leader).is_open => {
                    return self.election.withdraw();
                }
                found @ (ProbeResult::Refused | ProbeResult::Restarted) => {
                    tracing::info!(%leader, term = view.vote.leader_id.term, ?found, "the leader appears to be down");
                    (self.silence, self.finds_unfit) = (None, false);
                    return self.election.record_dead_leader(view.vote);
                }
                ProbeResult::Alive => return self.election.withdraw(),
                ProbeResult::Unknown => return,
                ProbeResult::Inconclusive => sleep(PROBE_DELAY).await,
            }
        }
    }

    /// Sends this member's failure report to all other members except the leader, without waiting for replies.
    fn send_report(&self, view: &View, members: &BTreeMap<u64, RaftMember>) {
        // A member that must not lead reports no log, so that no candidate waits for it.
        let last = view.last.filter(|_| !self.context.health.is_barred());
        let report = FailureReportV1 { vote: view.vote.into(), last: last.map(Into::into) };
        let others = members.iter().filter(|(id, _)| **id != self.member && Some(**id) != view.leader());
        for (id, member) in others {
            let (peers, id, address) = (self.peers.clone(), RaftId(*id), member.raft.clone());
            self.context.tasks.spawn(async move {
                // Errors are ignored, because the report is resent for as long as the leader is considered failed.
                let _ =
                    peers.call(id, &address, Purpose::Control, &Request::LeaderFailed(report), REPORT_TIMEOUT).await;
            });
        }
    }

    /// Keeps the later candidates waiting.
    async fn repeat_report(&self, view: &View, members: &BTreeMap<u64, RaftMember>) -> ! {
        loop {
            sleep(REPORT_INTERVAL / 2).await;
            self.send_report(view, members);
        }
    }

    /// Starts a campaign, and waits until this member's vote is durable, for at most `MAX_DEFERRAL`.
    async fn campaign(&self, view: &View, reporters: usize) {
        let former = view.vote.leader_id.voted_for;
        let (latency, silence) = (self.context.timing.latency(), self.context.timing.silence_timeouts());
        tracing::info!(
            term = view.vote.leader_id.term,
            former,
            reports = reporters,
            round_trip_ms = latency.round_trip.as_millis(),
            sync_ms = latency.sync.as_millis(),
            silence_limit_ms = silence.limit().as_millis(),
            "campaigning: a quorum reports that the leader is {}",
            if self.silence.is_some() {
                "not responding"
            } else if self.finds_unfit {
                "unfit"
            } else {
                "down"
            }
        );
        if self.silence.is_none() && !self.finds_unfit {
            self.campaigns.on_leader_crash(&view.vote);
        }
        let request = TransferLeaderRequest::new(view.vote, self.member, view.last);
        match take_over(&self.context, &self.raft, request).await {
            Ok(Ok(())) => {
                let mut role = self.context.role.subscribe();
                let _ = timeout(MAX_DEFERRAL, role.wait_for(|role| role.term() > view.vote.leader_id.term)).await;
            }
            Ok(Err(error)) => tracing::info!(%error, "campaign abandoned"),
            Err(error) => tracing::debug!(%error, "consensus has stopped"),
        }
    }
}
