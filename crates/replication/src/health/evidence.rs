//! Derives each member's flaws from the reports of all. Pure: no I/O and no clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_planted::{Bug, planted};

use super::{Activity, Check, Flaw, MemberHealth, Report};

/// A report counts for this many time units.
pub(super) const FRESH_UNITS: u32 = 5;

/// How many time units one step of a member's own work may take: a sync, an entry or an iteration.
const STEP_UNITS: u32 = 4;

/// A round trip of more time units than this is a flaw.
const SLOW_UNITS: u32 = 2;

/// The numbers of late responses at which a link counts as unsteady, and up to which it counts as steady.
const MANY_LATE: usize = 5;
const FEW_LATE: usize = 1;

/// A probe may take one time unit and this many round trips, which covers a handshake and repeated packet loss.
const PROBE_ROUND_TRIPS: u32 = 10;

/// The longest round trip that extends a probe's time. It is also assumed for a member without reports.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(1);

/// A report that is older than this has been delayed.
const NORMAL_AGE: Duration = Duration::from_millis(500);

/// Everything that one member knows about the cluster's health at one moment.
#[derive(Debug, Clone)]
pub(super) struct Evidence {
    /// The unit of all waits: the longest election timeout.
    pub(super) unit: Duration,
    /// All members, each with whether it votes.
    pub(super) members: BTreeMap<MemberId, bool>,
    /// The recent reports, each with its age.
    pub(super) reports: BTreeMap<MemberId, (Report, Duration)>,
}

impl Evidence {
    /// The flaws that a member has now, however briefly. For one without a report, only its peers' probes count.
    pub(super) fn flaws(&self, member: MemberId) -> BTreeSet<Flaw> {
        let unknown = Report::default();
        let own = self.report(member).unwrap_or(&unknown);
        let (probe_limit, step_limit) = (self.probe_limit(member), self.unit * STEP_UNITS);
        let peers = self.voters().filter(|peer| *peer != member);
        let reached = peers.filter(|peer| own.failing_for(Check::LargeMessage(*peer)) < probe_limit).count();
        let is_slow = own.round_trip > self.unit * SLOW_UNITS || self.is_unsteady(member);
        let found = [
            (Flaw::Diverged, self.divergence(member).is_some()),
            (Flaw::Disk, own.failing_for(Check::Disk) >= step_limit),
            (Flaw::Replication, reached + 1 < self.quorum() || own.failing_for(Check::Commit) >= probe_limit),
            (Flaw::Apply, own.failing_for(Check::Apply) >= step_limit),
            (Flaw::LeaderTask, own.failing_for(Check::LeaderTask) >= step_limit),
            (Flaw::Api, self.is_unreached(member, Check::Api(member))),
            (Flaw::SlowLink, is_slow && !own.is_busy_leader()),
            (Flaw::RaftPort, self.is_unreached(member, Check::LargeMessage(member))),
            (Flaw::Foragers, self.report(member).is_some() && self.lacks_foragers(member, own.activity)),
            (Flaw::Store, own.failing.contains_key(&Check::Store)),
        ];
        found.into_iter().filter_map(|(flaw, has)| has.then_some(flaw)).chain(own.data_flaws.iter().copied()).collect()
    }

    /// Whether large messages or connections fail between a member and a majority. Such a member misses reports and
    /// blames its peers for its own failed probes, so it may know of no better voter.
    pub(super) fn has_broken_network(&self, member: MemberId) -> bool {
        self.flaws(member).iter().any(|flaw| matches!(flaw, Flaw::Replication | Flaw::Api | Flaw::RaftPort))
    }

    /// A log index at which a majority of the voters, and at least two, agree on a digest other than the member's.
    pub(super) fn divergence(&self, member: MemberId) -> Option<u64> {
        let own = self.report(member).filter(|_| !planted(Bug::DivergedQueenLeads))?;
        let is_outvoted = |index: &u64| {
            let comparable = || self.witnesses(member).filter(|report| report.version == own.version);
            let others = || comparable().filter_map(|report| report.digests.get(index));
            let has_majority = |digest| others().filter(|other| *other == digest).count() >= self.quorum().max(2);
            others().any(|digest| *digest != own.digests[index] && has_majority(digest))
        };
        own.digests.keys().copied().find(is_outvoted)
    }

    /// Whether the other voters are a sound majority with a leader, and would repair the member.
    pub(super) fn would_repair(&self, member: MemberId) -> bool {
        let is_sound = |id: &MemberId| !self.flaws(*id).iter().any(|it| it.is_bad_data() || it.prevents_takeover());
        let sound = self.voters().filter(|id| *id != member).filter(is_sound).filter_map(|id| self.report(id));
        let willing: Vec<_> = sound.filter(|report| report.allows_repairs).collect();
        willing.len() >= self.quorum() && willing.iter().any(|report| report.leads.is_some())
    }

    pub(super) fn describe(&self, member: MemberId, report: &Report, flaws: BTreeSet<Flaw>) -> MemberHealth {
        let reached = |check: fn(MemberId) -> Check| {
            let limit = self.unit * STEP_UNITS + report.round_trip.min(MAX_ROUND_TRIP) * 2;
            let peers = self.members.keys().copied().filter(|peer| *peer != member);
            peers.filter(|peer| report.failing_for(check(*peer)) < limit).collect()
        };
        let (reaches_raft, reaches_api) = (reached(Check::LargeMessage), reached(Check::Api));
        MemberHealth { flaws, reaches_raft, reaches_api, activity: report.activity }
    }

    pub(super) fn report(&self, member: MemberId) -> Option<&Report> {
        self.reports.get(&member).map(|(report, _)| report)
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = MemberId> {
        self.members.iter().filter_map(|(id, votes)| votes.then_some(*id))
    }

    fn quorum(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// The reports of the other voters.
    fn witnesses(&self, member: MemberId) -> impl Iterator<Item = &Report> {
        self.voters().filter(move |voter| *voter != member).filter_map(|voter| self.report(voter))
    }

    /// How long a message from or to a member may take. A full queue on its link delays its reports too, whereas a
    /// blocked port or a wrong MTU does not.
    fn probe_limit(&self, member: MemberId) -> Duration {
        let measured = self.reports.get(&member).map(|(it, age)| it.round_trip.max(age.saturating_sub(NORMAL_AGE)));
        self.unit + measured.unwrap_or(MAX_ROUND_TRIP).min(MAX_ROUND_TRIP) * PROBE_ROUND_TRIPS
    }

    /// Whether some peer's probe fails, and those whose probes succeed are no quorum together with the member.
    fn is_unreached(&self, member: MemberId, probe: Check) -> bool {
        let limit = self.probe_limit(member);
        let reaching = self.witnesses(member).filter(|report| report.failing_for(probe) < limit).count();
        reaching + 1 < self.quorum() && reaching < self.witnesses(member).count()
    }

    /// Whether the other voters often wait for the member, but not for each other. Packet loss and a lack of CPU time
    /// look like this: many responses are quick, so no single check fails for long.
    fn is_unsteady(&self, member: MemberId) -> bool {
        let accuses = |report: &Report| {
            let late = |id: MemberId| report.late.get(&id).copied();
            late(member) >= Some(MANY_LATE) && self.voters().filter_map(late).any(|count| count <= FEW_LATE)
        };
        self.witnesses(member).filter(|report| accuses(report)).count() >= self.quorum().max(2)
    }

    /// Whether a link that was found unsteady has not become steady yet. Under constant packet loss, the number of late
    /// responses often dips below [`MANY_LATE`] by chance, and the alarm must not clear each time.
    pub(super) fn is_still_late(&self, member: MemberId) -> bool {
        let late = self.witnesses(member).filter(|report| report.late.get(&member).is_some_and(|it| *it > FEW_LATE));
        late.count() >= self.quorum().max(2) && !self.report(member).is_some_and(Report::is_busy_leader)
    }

    /// Foragers that have given up on the direct link are clear evidence. Missing ones are weaker: on a busy link their
    /// heartbeats wait behind large results, and a forager that is connected to one member may not have tried another.
    fn lacks_foragers(&self, member: MemberId, own: Activity) -> bool {
        let better = self.witnesses(member).filter(|it| it.activity.foragers > own.foragers.saturating_mul(2)).count();
        let is_confirmed = better >= self.witnesses(member).count().min(2) && !own.is_busy;
        better > 0 && (is_confirmed || own.relayed_foragers > own.foragers)
    }
}

/// Counts the responses that took much longer than the fastest. By default, that is just under the 200 ms that TCP waits
/// before it resends a packet.
pub(super) fn count_late(times: &VecDeque<Duration>, unit: Duration) -> usize {
    let limit = times.iter().min().copied().unwrap_or_default() + unit * 3 / 5;
    times.iter().filter(|took| **took > limit).count()
}
