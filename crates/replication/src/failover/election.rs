//! Decides from the members' failure reports who campaigns after a leader fails, and when. Pure: no I/O and no clock.
//!
//! A leader is considered failed once a quorum reports it. The member with the longest log campaigns at once, because
//! every member of that quorum can vote for it; the lowest id breaks ties. In case that campaign fails, the other
//! members each campaign once, at staggered times. A candidate repeats its report until its vote is durable and it can
//! request votes. The later candidates wait meanwhile, because they would split the vote.
//!
//! A member that has reported one leader reports a later leader only after having known that leader for `spacing`.
//! Quorums intersect, so fast-failover elections are at least `spacing` apart, whichever member campaigns. A middlebox
//! that resets the connections of live leaders therefore cannot depose them in quick succession.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::types::{LogId, Vote};

/// The delay between successive candidates. It is long enough for an election among live members.
pub(super) const STAGGER: Duration = Duration::from_millis(40);

/// How long a member waits for earlier candidates that keep reporting. Their disks may hang, or they may not receive
/// enough reports.
pub(super) const MAX_DEFERRAL: Duration = Duration::from_millis(300);

/// The interval at which a failure report is resent, because a peer may not have known the leader when the first report
/// arrived.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_millis(20);

/// A failure report is ignored if it has not been resent for this many report intervals, because the leader may have
/// recovered. This does not apply if this member has its own proof of the crash.
const MISSED_REPETITIONS: u32 = 3;

/// A report expires after this many maximum election timeouts. By then the election timer has fired anyway.
const REPORT_LIFETIME_TIMEOUTS: u32 = 2;

/// A member's Raft state at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct View {
    pub(super) vote: Vote,
    pub(super) last: Option<LogId>,
    /// The voters of the effective configuration; two sets during joint consensus.
    pub(super) voters: Vec<BTreeSet<u64>>,
}

/// What this member should do, given the failure reports so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    /// Do nothing until a report arrives or the Raft state changes.
    Wait,
    /// Evaluate again at this monotonic time.
    RecheckAt(Duration),
    /// Campaign now. Holds the number of members that report the leader as failed.
    Campaign(usize),
}

#[derive(Debug, Clone, Copy)]
struct Report {
    vote: Vote,
    last: Option<LogId>,
    at: Duration,
}

/// The failure reports that one member has collected, including its own.
#[derive(Debug, Default)]
pub(super) struct Election {
    member: u64,
    /// The minimum time between two fast-failover elections. It equals the maximum election timeout.
    spacing: Duration,
    /// How long a candidate needs to sync its vote and reach the other voters.
    latency: Duration,
    /// The term and leader that this member has detected as dead or unresponsive, but not reported yet.
    detected: Option<Vote>,
    /// Whether the detected failure is only unresponsiveness, without proof of a crash.
    is_silent: bool,
    /// The term and leader that this member last reported as failed.
    last_reported: Option<Vote>,
    /// The current vote, and when this member first saw it.
    seen: Option<(Vote, Duration)>,
    /// The latest failure report of each member, including this member.
    reports: BTreeMap<u64, Report>,
    /// The term and leader that a quorum reports as failed, and when that quorum was reached.
    quorum: Option<(Vote, Duration)>,
    /// The term and leader against which this member has already campaigned.
    campaigned: Option<Vote>,
}

impl View {
    /// The leader's id, or `None` if no candidate is known to have won this term.
    pub(super) fn leader(&self) -> Option<u64> {
        self.vote.committed.then_some(self.vote.leader_id.voted_for)
    }

    fn is_quorum(&self, members: &BTreeSet<u64>) -> bool {
        !self.voters.is_empty() && self.voters.iter().all(|half| half.intersection(members).count() > half.len() / 2)
    }

    fn is_voter(&self, member: u64) -> bool {
        self.voters.iter().any(|half| half.contains(&member))
    }
}

impl Election {
    pub(super) fn new(member: u64, spacing: Duration) -> Self {
        Self { member, spacing, ..Self::default() }
    }

    /// Sets the measured latency, which lengthens the delay between candidates.
    pub(super) fn set_latency(&mut self, latency: Duration) {
        self.latency = latency;
    }

    /// Records another member's report that the leader of `vote` failed, unless that member already reported a later
    /// term.
    pub(super) fn record_report(&mut self, member: u64, vote: Vote, last: Option<LogId>, now: Duration) {
        let known = self.reports.get(&member);
        if member != self.member && known.is_none_or(|known| known.vote.leader_id.term <= vote.leader_id.term) {
            self.reports.insert(member, Report { vote, last, at: now });
        }
    }

    /// Records that this member has proof that the leader of `vote` is dead.
    pub(super) fn record_dead_leader(&mut self, vote: Vote) {
        (self.detected, self.is_silent) = (Some(vote), false);
    }

    /// Records that the leader of `vote` does not respond to this member.
    pub(super) fn record_silent_leader(&mut self, vote: Vote) {
        (self.detected, self.is_silent) = (Some(vote), true);
    }

    /// Whether this member reports the leader of `vote` as failed, or will once the rate limit allows.
    pub(super) fn has_detected_failure(&self, vote: Vote) -> bool {
        self.detected == Some(vote) || self.is_reporting(vote)
    }

    /// Withdraws this member's failure report, whether sent or pending, because the leader is alive.
    pub(super) fn withdraw(&mut self) {
        self.detected = None;
        self.reports.remove(&self.member);
    }

    /// Whether this member currently reports the leader of `vote` as failed.
    pub(super) fn is_reporting(&self, vote: Vote) -> bool {
        self.reports.get(&self.member).is_some_and(|own| own.vote == vote)
    }

    /// Decides from the failure reports whether to campaign.
    pub(super) fn evaluate(&mut self, view: &View, now: Duration) -> Decision {
        self.expire(view, now);
        if view.leader().is_none_or(|leader| leader == self.member) || !view.is_voter(self.member) {
            return Decision::Wait;
        }
        if let Some(due) = self.report_detected_failure(view, now) {
            return Decision::RecheckAt(due);
        }
        let fresh_for = REPORT_INTERVAL * MISSED_REPETITIONS + self.latency;
        let current = self.reports.iter().filter(|(member, report)| {
            report.vote == view.vote && (!self.is_silent || **member == self.member || now < report.at + fresh_for)
        });
        let current: BTreeMap<u64, Option<LogId>> = current.map(|(member, report)| (*member, report.last)).collect();
        let members: BTreeSet<u64> = current.keys().copied().filter(|member| view.is_voter(*member)).collect();
        if !members.contains(&self.member) || !view.is_quorum(&members) || self.campaigned == Some(view.vote) {
            self.quorum = None;
            return Decision::Wait;
        }
        let (_, since) = *self.quorum.get_or_insert((view.vote, now));
        let before = members.iter().filter(|member| self.goes_before(**member, current[*member], view.last));
        let last_report_at = before.clone().map(|member| self.reports[member].at).max().unwrap_or(since);
        let due = last_report_at.clamp(since, since + MAX_DEFERRAL)
            + (STAGGER + self.latency) * u32::try_from(before.count()).unwrap_or(u32::MAX);
        if now < due {
            return Decision::RecheckAt(due);
        }
        self.campaigned = Some(view.vote);
        Decision::Campaign(members.len())
    }

    /// Turns a failure that this member detected into a report. If the rate limit delays the report, returns when it is
    /// due.
    fn report_detected_failure(&mut self, view: &View, now: Duration) -> Option<Duration> {
        if self.detected == Some(view.vote) {
            let reported_another = self.last_reported.is_some_and(|vote| vote != view.vote);
            let due = self.seen.filter(|_| reported_another).map(|(_, since)| since + self.spacing);
            if due.is_some_and(|due| now < due) {
                return due;
            }
            self.detected = None;
            self.reports.insert(self.member, Report { vote: view.vote, last: view.last, at: now });
        }
        if self.is_reporting(view.vote) {
            self.last_reported = Some(view.vote);
        }
        None
    }

    /// Whether `other` campaigns before this member: the longer log goes first, then the lower id.
    fn goes_before(&self, other: u64, its_last: Option<LogId>, own_last: Option<LogId>) -> bool {
        its_last > own_last || (its_last == own_last && other < self.member)
    }

    /// Discards expired reports and all state from earlier terms.
    fn expire(&mut self, view: &View, now: Duration) {
        self.seen = self.seen.filter(|(vote, _)| *vote == view.vote).or(Some((view.vote, now)));
        let (term, lifetime) = (view.vote.leader_id.term, (self.spacing + self.latency) * REPORT_LIFETIME_TIMEOUTS);
        self.reports.retain(|_, report| report.vote.leader_id.term >= term && now < report.at + lifetime);
        self.detected = self.detected.filter(|vote| vote.leader_id.term >= term);
        self.quorum = self.quorum.filter(|(vote, _)| *vote == view.vote);
    }
}
