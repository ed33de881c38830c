//! Decides the next step of a repair. Pure: no I/O and no clock.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_planted::{Bug, planted};

use super::RepairConfig;
use crate::member::RaftMember;
use crate::membership::{Draft, edited, is_voter};
use crate::raft_id::RaftId;
use crate::types::Membership;

/// How long a quorum must have found a member silent before an empty queen may replace it.
const MIN_SILENCE: Duration = Duration::from_secs(2);

/// What the leader has found out about a member.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Finding {
    /// The disk id of the empty queen at the member's address.
    pub(super) empty_disk: Option<u64>,
    /// Whether a voter has recorded a disk other than `empty_disk` for the member.
    pub(super) had_other_disk: bool,
    /// See [`quorum_silence`].
    pub(super) silent_for: Duration,
    /// Whether the member is a learner that has caught up and stayed healthy.
    pub(super) is_stable: bool,
}

/// One step of a repair. All but `Admit` are one log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Gives a learner's Raft id to an empty disk.
    Admit {
        id: RaftId,
        disk: u64,
    },
    /// Removes `old`, and adds its next generation as a learner.
    Replace {
        old: RaftId,
        new: RaftId,
        disk: u64,
    },
    Choose {
        spare: RaftId,
        dead: RaftId,
    },
    /// Reverts `Choose`.
    Release {
        spare: RaftId,
    },
    /// Removes a member for which a spare was chosen.
    Retire {
        dead: RaftId,
    },
    Promote {
        id: RaftId,
    },
}

/// How long a majority of `voters` has had no contact with a member, given the silences that the others report. Zero if
/// any of them has had recent contact.
pub(super) fn quorum_silence(mut reported: Vec<Duration>, voters: usize) -> Duration {
    reported.sort_unstable_by(|a, b| b.cmp(a));
    let is_unanimous = reported.last().is_some_and(|shortest| *shortest >= MIN_SILENCE);
    reported.get(voters / 2).copied().filter(|_| is_unanimous).unwrap_or_default()
}

/// The inputs of a decision.
pub(super) struct Planner<'a> {
    pub(super) current: &'a Membership,
    pub(super) findings: &'a BTreeMap<RaftId, Finding>,
    pub(super) config: RepairConfig,
    /// Whether the feature level and the rate limit allow another repair.
    pub(super) may_start: bool,
}

impl Planner<'_> {
    pub(super) fn next(&self) -> Option<Step> {
        let start = || self.may_start.then(|| self.replacement().or_else(|| self.choice())).flatten();
        self.admission().or_else(|| self.retirement()).or_else(|| self.promotion()).or_else(start)
    }

    /// A learner's id has never voted, so the first disk at its address may have it.
    fn admission(&self) -> Option<Step> {
        self.members().find_map(|(id, member, found)| {
            let disk = found.empty_disk?;
            let is_first = !is_voter(self.current, id) && !found.had_other_disk;
            (is_first && member.disk.is_none_or(|reserved| reserved == disk)).then_some(Step::Admit { id, disk })
        })
    }

    fn retirement(&self) -> Option<Step> {
        self.unfinished().find_map(|(spare, member, found)| {
            let dead = member.replaces.filter(|dead| self.current.get_node(&dead.0).is_some())?;
            let is_due = member.is_spare && found.is_stable && self.is_dead(dead);
            Some(if is_due { Step::Retire { dead } } else { Step::Release { spare } })
        })
    }

    fn promotion(&self) -> Option<Step> {
        self.unfinished().find_map(|(id, _, found)| found.is_stable.then_some(Step::Promote { id }))
    }

    fn replacement(&self) -> Option<Step> {
        self.members().filter(|_| self.config.enabled).find_map(|(old, _, found)| {
            let step = Step::Replace { old, new: old.next()?, disk: found.empty_disk? };
            (found.silent_for >= MIN_SILENCE && self.is_only_repair(old)).then_some(step)
        })
    }

    fn choice(&self) -> Option<Step> {
        let (spare, ..) = self.members().find(|(_, member, found)| member.is_spare && found.is_stable)?;
        self.members().find_map(|(dead, member, _)| {
            let has_place = is_voter(self.current, dead) || member.replaces.is_some();
            (has_place && self.is_dead(dead) && self.is_only_repair(dead)).then_some(Step::Choose { spare, dead })
        })
    }

    /// Whether no repair is unfinished, other than one of `id` that has to begin again.
    fn is_only_repair(&self, id: RaftId) -> bool {
        planted(Bug::ConcurrentRepairs) || self.unfinished().all(|(other, ..)| other == id)
    }

    fn is_dead(&self, id: RaftId) -> bool {
        self.finding(id).silent_for >= self.config.spare_after.max(MIN_SILENCE)
    }

    /// The learners that are to become voters.
    fn unfinished(&self) -> impl Iterator<Item = (RaftId, &RaftMember, Finding)> {
        self.members().filter(|(id, member, _)| member.replaces.is_some() && !is_voter(self.current, *id))
    }

    fn members(&self) -> impl Iterator<Item = (RaftId, &RaftMember, Finding)> {
        self.current.nodes().map(|(id, member)| (RaftId(*id), member, self.finding(RaftId(*id))))
    }

    fn finding(&self, id: RaftId) -> Finding {
        self.findings.get(&id).copied().unwrap_or_default()
    }
}

impl Step {
    /// The configuration after this step. It differs from `current` by at most one voter.
    pub(super) fn apply(self, current: &Membership) -> Membership {
        let mut draft = Draft::of(current);
        match self {
            Self::Admit { .. } => {}
            Self::Replace { old, new, disk } => {
                let mut member = draft.members.remove(&old.0).expect("the step was planned for this configuration");
                if draft.voters.remove(&old.0) {
                    (member.is_spare, member.replaces) = (false, Some(old));
                }
                draft.members.insert(new.0, RaftMember { disk: Some(disk), ..member });
            }
            Self::Choose { spare, dead } => return edited(current, spare, |member| member.replaces = Some(dead)),
            Self::Release { spare } => return edited(current, spare, |member| member.replaces = None),
            Self::Retire { dead } => {
                draft.voters.remove(&dead.0);
                draft.members.remove(&dead.0);
            }
            Self::Promote { id } => {
                draft.voters.insert(id.0);
            }
        }
        draft.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_hours(1);
    const DEAD: Finding = Finding { empty_disk: None, had_other_disk: false, silent_for: LONG, is_stable: false };
    const EMPTY: Finding = Finding { empty_disk: Some(7), ..DEAD };
    const STABLE: Finding = Finding { silent_for: Duration::ZERO, is_stable: true, ..DEAD };
    const SPARE: RaftId = RaftId(6);

    /// Voters 1 to 5, and a spare.
    fn cluster() -> Membership {
        let members = (1..=6).map(|id| (id, RaftMember { is_spare: id == SPARE.0, ..RaftMember::default() }));
        Draft { voters: (1..=5).collect(), members: members.collect() }.finish()
    }

    fn step(current: &mut Membership, findings: &[(RaftId, Finding)]) -> Option<Step> {
        let config = RepairConfig { enabled: true, ..RepairConfig::default() };
        let step =
            Planner { current, findings: &findings.iter().copied().collect(), config, may_start: true }.next()?;
        *current = step.apply(current);
        Some(step)
    }

    #[test]
    fn silence_needs_a_majority_and_no_voter_with_recent_contact() {
        let silence = |seconds: &[u64]| quorum_silence(seconds.iter().copied().map(Duration::from_secs).collect(), 5);
        assert_eq!(silence(&[3, 90, 70, 80]), Duration::from_secs(70));
        assert_eq!(silence(&[90, 80]), Duration::ZERO);
        assert_eq!(silence(&[1, 90, 70, 80]), Duration::ZERO);
    }

    #[test]
    fn a_generation_is_given_only_to_the_disk_that_it_was_created_for() {
        let (mut current, old, new) = (cluster(), RaftId(2), RaftId(2).next().expect("it fits"));
        assert_eq!(step(&mut current, &[(old, EMPTY)]), Some(Step::Replace { old, new, disk: 7 }));
        assert_eq!(step(&mut current, &[(new, EMPTY)]), Some(Step::Admit { id: new, disk: 7 }));
        let (wiped_again, third) = (Finding { empty_disk: Some(8), ..DEAD }, new.next().expect("it fits"));
        assert_eq!(step(&mut current, &[(new, wiped_again)]), Some(Step::Replace { old: new, new: third, disk: 8 }));
        assert_eq!(step(&mut current, &[(third, STABLE)]), Some(Step::Promote { id: third }));
    }

    #[test]
    fn an_unfinished_repair_blocks_others_until_a_spare_completes_it() {
        let (mut current, dead) = (cluster(), RaftId(2).next().expect("it fits"));
        step(&mut current, &[(RaftId(2), EMPTY)]);
        assert_eq!(step(&mut current, &[(RaftId(3), EMPTY), (SPARE, STABLE)]), None);
        let findings = [(dead, DEAD), (RaftId(3), EMPTY), (SPARE, STABLE)];
        assert_eq!(step(&mut current, &findings), Some(Step::Choose { spare: SPARE, dead }));
        assert_eq!(step(&mut current, &findings), Some(Step::Retire { dead }));
        assert_eq!(step(&mut current, &findings), Some(Step::Promote { id: SPARE }));
        assert!(matches!(step(&mut current, &findings), Some(Step::Replace { old: RaftId(3), .. })));
    }

    #[test]
    fn a_chosen_spare_is_released_if_it_fails_or_the_voter_returns() {
        for remaining in [(RaftId(2), DEAD), (SPARE, STABLE)] {
            let mut current = cluster();
            step(&mut current, &[(RaftId(2), DEAD), (SPARE, STABLE)]);
            assert_eq!(step(&mut current, &[remaining]), Some(Step::Release { spare: SPARE }));
            assert_eq!(current, cluster());
        }
    }
}
