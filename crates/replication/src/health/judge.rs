//! Decides from the members' flaws when the leader must go, and who may follow it. Pure: no I/O and no clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_planted::{Bug, planted};

use super::evidence::Evidence;
use super::{Flaw, Replacement};

/// The time between two calls of [`Judge::tick`]. Time is counted in ticks, so a pause of this process confirms nothing.
pub(super) const TICK: Duration = Duration::from_millis(100);

/// How many time units the followers leave the leader to hand over by itself.
const GRACE_UNITS: u32 = 2;

/// For how many time units a confirmed flaw still counts against a successor after it has gone. When a shared fault
/// ends, the leader's probes may be the last to succeed.
const LINGER_UNITS: u32 = 8;

/// A flaw is reported once it has lasted this much longer than its confirmation takes. Peers and foragers need that long
/// to reconnect to a restarted queen.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// How long a replacement counts against the former leader.
const MEMORY: Duration = Duration::from_mins(10);

/// From a member's second replacement on, each multiplies the wait before it takes over again by this factor. That
/// limits the elections if a fault follows the leader, as overload does.
const BACKOFF_FACTOR: u32 = 8;

type Flaws = BTreeSet<Flaw>;

/// One member's memory of how long the flaws have lasted.
#[derive(Debug, Default)]
pub(super) struct Judge {
    courses: BTreeMap<(MemberId, Flaw), Course>,
    /// The terms of the last two known leaders.
    term: u64,
    pub(super) previous_term: u64,
    /// In this term: for how long each flaw of the leader has made each successor the better one.
    advantages: BTreeMap<(Flaw, MemberId), Duration>,
    /// The verdict on the last known leader. It becomes a fact if another one is elected.
    pending: Option<Replacement>,
    /// The recent replacements, by term.
    replacements: BTreeMap<u64, Replacement>,
}

/// The history of one flaw of one member.
#[derive(Debug, Default)]
struct Course {
    lasted: Duration,
    /// For how long a possible successor has been free of it.
    unshared_for: Duration,
    gone_for: Duration,
}

/// The leader must go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) flaw: Flaw,
    /// The clearly better voters, each with its own flaws.
    pub(super) successors: BTreeMap<MemberId, Flaws>,
    /// Whether the leader has had the time to hand over.
    pub(super) is_overdue: bool,
}

/// The flaws for which a member with `theirs` ranks above one with `ours`: those that it does not share, and that are
/// worse than any which only it has.
pub(super) fn advantages<'a>(ours: &'a Flaws, theirs: &'a Flaws) -> impl Iterator<Item = Flaw> {
    let worst_new = theirs.difference(ours).next();
    let unshared = ours.iter().filter(|flaw| !theirs.contains(flaw) || planted(Bug::SharedFaultElects));
    unshared.copied().take_while(move |flaw| worst_new.is_none_or(|new| flaw < new))
}

impl Judge {
    /// Advances by one [`TICK`]. `leader` is the presumed leader with its term.
    pub(super) fn tick(&mut self, evidence: &Evidence, leader: Option<(u64, MemberId)>) -> Option<Verdict> {
        let flaws: BTreeMap<_, _> = evidence.members.keys().map(|id| (*id, evidence.flaws(*id))).collect();
        let can_take_over =
            |id: &MemberId| evidence.report(*id).is_some() && !flaws[id].iter().any(|flaw| flaw.prevents_takeover());
        let candidates: Vec<MemberId> = evidence.voters().filter(can_take_over).collect();
        self.follow_courses(evidence, &flaws, &candidates);
        self.remember_replacements(evidence);
        let (term, leader) = leader?;
        if term != self.term {
            self.previous_term = std::mem::replace(&mut self.term, term);
            self.advantages.clear();
            self.replacements.extend(self.pending.take().filter(|it| it.former != leader).map(|it| (it.term, it)));
        }
        let before = std::mem::take(&mut self.advantages);
        for candidate in candidates.into_iter().filter(|id| *id != leader) {
            let theirs = self.courses.keys().filter(|(id, _)| *id == candidate).map(|(_, flaw)| *flaw).collect();
            for key in advantages(flaws.get(&leader)?, &theirs).map(|flaw| (flaw, candidate)) {
                self.advantages.insert(key, before.get(&key).map_or(Duration::ZERO, |lasted| *lasted + TICK));
            }
        }
        let verdict = self.verdict(evidence.unit, &flaws).filter(|_| !planted(Bug::UnfitLeaderStays));
        let by_drill = evidence.report(leader).is_some_and(|report| report.activity.has_drill_fault);
        self.pending =
            verdict.as_ref().map(|it| Replacement { term, former: leader, flaw: it.flaw, by_drill, age: TICK });
        // Such a leader has stopped leading already, and may never hear of its successor.
        self.replacements.extend(self.pending.filter(|it| it.flaw.bars_leading()).map(|it| (it.term, it)));
        verdict
    }

    /// The flaws of a member that an operator should know about.
    pub(super) fn lasting_flaws(&self, member: MemberId, unit: Duration) -> Flaws {
        let is_lasting = |flaw: Flaw, course: &Course| {
            (flaw.is_bad_data() && course.gone_for.is_zero())
                || course.unshared_for >= unit * flaw.confirmation_units() + REPORT_DELAY
        };
        let lasting = self.courses.iter().filter(|((id, flaw), course)| *id == member && is_lasting(*flaw, course));
        lasting.map(|((_, flaw), _)| *flaw).collect()
    }

    /// Whether a voter is better than the leader at the moment, however briefly it has been.
    pub(super) fn knows_better_voter(&self) -> bool {
        !self.advantages.is_empty()
    }

    pub(super) fn latest_replacement(&self) -> Option<Replacement> {
        self.replacements.values().next_back().copied()
    }

    fn follow_courses(&mut self, evidence: &Evidence, flaws: &BTreeMap<MemberId, Flaws>, candidates: &[MemberId]) {
        for (member, own) in flaws {
            for flaw in own {
                self.courses.entry((*member, *flaw)).or_default();
            }
        }
        self.courses.retain(|(member, flaw), course| {
            let Some(own) = flaws.get(member).filter(|_| evidence.report(*member).is_some()) else { return false };
            let is_confirmed = course.lasted >= evidence.unit * flaw.confirmation_units();
            if own.contains(flaw) || (*flaw == Flaw::SlowLink && is_confirmed && evidence.is_still_late(*member)) {
                let is_unshared = candidates.iter().any(|other| !flaws[other].contains(flaw));
                let unshared_for = if is_unshared { course.unshared_for + TICK } else { Duration::ZERO };
                *course = Course { lasted: course.lasted + TICK, unshared_for, gone_for: Duration::ZERO };
                return true;
            }
            (course.unshared_for, course.gone_for) = (Duration::ZERO, course.gone_for + TICK);
            is_confirmed && course.gone_for < evidence.unit * LINGER_UNITS
        });
    }

    /// Also adopts the peers' replacements, because a handover can be complete before this member reaches its verdict.
    fn remember_replacements(&mut self, evidence: &Evidence) {
        let reported = evidence.reports.values().filter_map(|(report, _)| report.replacement);
        // An old one is not adopted, or the members would keep returning it to each other as it expires.
        for reported in reported.filter(|replacement| replacement.age < MEMORY / 2) {
            self.replacements.entry(reported.term).or_insert(reported);
        }
        self.replacements.retain(|_, replacement| {
            replacement.age = replacement.age.saturating_add(TICK);
            replacement.age < MEMORY
        });
    }

    fn verdict(&self, unit: Duration, flaws: &BTreeMap<MemberId, Flaws>) -> Option<Verdict> {
        let confirmed = self.advantages.iter().filter_map(|(&(flaw, candidate), lasted)| {
            let units = flaw.confirmation_units().saturating_mul(self.backoff(candidate));
            Some((flaw, candidate, lasted.checked_sub(unit.saturating_mul(units))?))
        });
        let (flaw, ..) = confirmed.clone().next()?;
        let mut better = confirmed.filter(|(other, ..)| *other == flaw);
        let successors = better.clone().map(|(_, id, _)| (id, flaws[&id].clone())).collect();
        Some(Verdict { flaw, successors, is_overdue: better.any(|(.., since)| since >= unit * GRACE_UNITS) })
    }

    fn backoff(&self, candidate: MemberId) -> u32 {
        let own = self.replacements.values().filter(|it| it.former == candidate && !it.by_drill);
        own.skip(1).fold(1, |factor, _| factor.saturating_mul(BACKOFF_FACTOR))
    }
}
