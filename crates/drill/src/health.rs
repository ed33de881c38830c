//! Decides from the queens' statuses whether the drill may inject a fault, and whether a fault that it did not cause
//! has appeared.

use std::collections::BTreeSet;
use std::time::Duration;

use antfarm_client::api::{AlarmName, FaultKind};
use antfarm_client::views::{Alarm, DrillStatus};
use antfarm_model::DrillId;

/// The default duration of a fault. The actual duration is at least four times the expected failover time, unless that
/// exceeds the maximum that the queens allow.
const FAULT_DURATION: Duration = Duration::from_secs(4);

/// A leader may take 30 s to hand over after it has lost only the store. No lease depends on the store.
const STORE_FAULT_DURATION: Duration = Duration::from_mins(1);

/// Warnings that only remind an operator of a task. A fault is no riskier while they are raised, so they neither block
/// nor stop a drill.
const REMINDERS: &[AlarmName] = &[
    AlarmName::DecisionNeeded,
    AlarmName::BackupOverdue,
    AlarmName::LeaderReplaced,
    AlarmName::FilesDamaged,
    AlarmName::QueenRepaired,
    AlarmName::TwoVoters,
    AlarmName::ForagerQuarantined,
    AlarmName::ForagerDiskFull,
    AlarmName::TooManyKeys,
];

/// Warnings that a fault can still raise a moment after it has ended, when the cluster has already looked healthy.
const AFTEREFFECTS: &[AlarmName] = &[AlarmName::ForagersRelayed, AlarmName::QueenUnfit];

/// Each queen's status in member order, or the error from requesting it.
pub(crate) struct Statuses(pub(crate) Vec<Result<DrillStatus, String>>);

/// What a health check covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// One leader, every queen caught up, and no active fault. This suffices for a plan that injects none.
    Consensus,
    /// Also what would make a fault risky: any alarm except [`REMINDERS`], and a missing forager.
    Everything,
}

/// A cluster that passed the health check.
#[derive(Debug, Clone)]
pub(crate) struct Healthy {
    pub(crate) queens: Vec<DrillStatus>,
    /// The leader's index in the list of queens.
    pub(crate) leader: usize,
    pub(crate) scope: Scope,
}

impl Statuses {
    pub(crate) fn highest_applied(&self) -> u64 {
        self.0.iter().flatten().map(|status| status.applied_index).max().unwrap_or(0)
    }

    /// Checks that the cluster is healthy, or returns the reason why not. Every queen must have applied the log index
    /// `applied`.
    pub(crate) fn into_healthy(self, scope: Scope, applied: u64) -> Result<Healthy, String> {
        let queens = self.0.into_iter().collect::<Result<Vec<_>, _>>()?;
        let leader = queens.iter().position(|status| status.leader == Some(status.member));
        let leader = leader.ok_or("there is no leader")?;
        for status in &queens {
            let member = status.member;
            if (status.leader, status.term) != (queens[leader].leader, queens[leader].term) {
                return Err(format!("queen {member} does not follow the leader"));
            }
            if status.fault.is_some_and(|fault| fault.active) {
                return Err(format!("queen {member} has an active drill fault"));
            }
            if status.applied_index < applied {
                return Err(format!("queen {member} has not caught up"));
            }
            problem(status, scope, &BTreeSet::new(), None).map_or(Ok(()), Err)?;
        }
        Ok(Healthy { queens, leader, scope })
    }

    /// Removes the [`AFTEREFFECTS`] that concern these members.
    pub(crate) fn without_aftereffects(mut self, members: &BTreeSet<u64>) -> Self {
        let is_aftereffect = |alarm: &Alarm| {
            !alarm.critical
                && AFTEREFFECTS.contains(&alarm.name())
                && alarm.member.is_some_and(|id| members.contains(&id))
        };
        self.0.iter_mut().flatten().for_each(|status| status.alarms.retain(|alarm| !is_aftereffect(alarm)));
        self
    }

    /// Describes a fault that the drill did not cause, if any. `victims` has the indexes of the queens that the drill
    /// has disturbed since `before`.
    pub(crate) fn real_fault(&self, before: &Healthy, victims: &BTreeSet<usize>, drill: DrillId) -> Option<String> {
        let ignored = victims.iter().map(|queen_index| before.queens[*queen_index].member).collect();
        let mut undisturbed = self.0.iter().enumerate().filter(|(queen_index, _)| !victims.contains(queen_index));
        undisturbed.find_map(|(queen_index, status)| match status {
            Err(error) => Some(error.clone()),
            Ok(status) if status.process != before.queens[queen_index].process => {
                Some(format!("queen {} restarted", status.member))
            }
            Ok(status) => problem(status, before.scope, &ignored, Some(drill)),
        })
    }
}

/// Describes an alarm or a missing forager in `status`. Skips alarms about `ignored` members, and the canary foragers
/// of `drill`.
fn problem(status: &DrillStatus, scope: Scope, ignored: &BTreeSet<u64>, drill: Option<DrillId>) -> Option<String> {
    if scope == Scope::Consensus {
        return None;
    }
    let blocks = |alarm: &&Alarm| alarm.critical || !REMINDERS.contains(&alarm.name());
    let alarm =
        status.alarms.iter().filter(blocks).find(|alarm| alarm.member.is_none_or(|member| !ignored.contains(&member)));
    let missing = status.missing_foragers.iter().find(|name| drill.is_none_or(|drill| !drill.owns(name)));
    let alarm = alarm.map(|alarm| format!("alarm {}: {}", alarm.name, alarm.message));
    alarm.or_else(|| missing.map(|name| format!("forager {name} sends no heartbeats to queen {}", status.member)))
}

impl Healthy {
    pub(crate) fn leader_id(&self) -> u64 {
        self.queens[self.leader].member
    }

    pub(crate) fn term(&self) -> u64 {
        self.queens[self.leader].term
    }

    /// The indexes of the followers, rotated so that each `turn` starts with a different follower.
    pub(crate) fn followers(&self, turn: u32) -> Vec<usize> {
        let mut queen_indexes: Vec<usize> =
            (0..self.queens.len()).filter(|queen_index| *queen_index != self.leader).collect();
        let first = (turn as usize).checked_rem(queen_indexes.len()).unwrap_or(0);
        queen_indexes.rotate_left(first);
        queen_indexes
    }

    pub(crate) fn expected_failover(&self) -> Duration {
        Duration::from_millis(self.queens.iter().map(|status| status.failover_ms).max().unwrap_or(0))
    }

    pub(crate) fn duration_of(&self, kind: FaultKind) -> Duration {
        if kind == FaultKind::LoseStore { STORE_FAULT_DURATION } else { self.fault_duration() }
    }

    pub(crate) fn fault_duration(&self) -> Duration {
        let limit = Duration::from_millis(self.queens.iter().map(|status| status.max_fault_ms).min().unwrap_or(0));
        FAULT_DURATION.max(4 * self.expected_failover()).min(limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRILL: DrillId = DrillId(1);

    fn statuses(change: impl FnOnce(&mut Vec<DrillStatus>)) -> Statuses {
        let status = |member| DrillStatus {
            member,
            process: "first".to_owned(),
            enabled: true,
            leader: Some(2),
            term: 7,
            applied_index: 100,
            alarms: Vec::new(),
            missing_foragers: Vec::new(),
            failover_ms: 600,
            max_fault_ms: 4_000,
            fault: None,
            drill: None,
        };
        let mut queens = (1..=3).map(status).collect();
        change(&mut queens);
        Statuses(queens.into_iter().map(Ok).collect())
    }

    fn alarm(member: Option<u64>) -> Alarm {
        Alarm { name: "some".to_owned(), member, critical: false, message: "text".to_owned() }
    }

    #[test]
    fn a_cluster_is_healthy_only_with_a_leader_no_lagging_queens_no_alarms_and_no_missing_foragers() {
        let problem = |change: fn(&mut Vec<DrillStatus>)| {
            statuses(change).into_healthy(Scope::Everything, 100).map(|healthy| healthy.leader)
        };
        assert_eq!(problem(|_| {}), Ok(1));
        assert_eq!(problem(|all| all[1].leader = None), Err("there is no leader".to_owned()));
        assert_eq!(problem(|all| all[0].term = 6), Err("queen 1 does not follow the leader".to_owned()));
        assert_eq!(problem(|all| all[2].applied_index = 99), Err("queen 3 has not caught up".to_owned()));
        assert_eq!(problem(|all| all[2].alarms.push(alarm(None))), Err("alarm some: text".to_owned()));
        let missing = problem(|all| all[0].missing_foragers.push("f".to_owned()));
        assert_eq!(missing, Err("forager f sends no heartbeats to queen 1".to_owned()));
    }

    #[test]
    fn a_reminder_neither_blocks_nor_stops_a_drill_and_hides_no_other_alarm() {
        for &name in REMINDERS {
            let reminder = Alarm { name: name.into(), ..alarm(None) };
            let with = |alarms: &[&Alarm]| statuses(|all| all[1].alarms.extend(alarms.iter().copied().cloned()));
            let before = with(&[&reminder]).into_healthy(Scope::Everything, 100).expect("it is healthy");
            assert_eq!(with(&[&reminder]).real_fault(&before, &BTreeSet::new(), DRILL), None);
            assert!(with(&[&reminder, &alarm(None)]).into_healthy(Scope::Everything, 100).is_err());
            assert!(with(&[&Alarm { critical: true, ..reminder }]).into_healthy(Scope::Everything, 100).is_err());
        }
    }

    #[test]
    fn an_aftereffect_of_the_last_trial_delays_the_next_one_but_does_not_stop_the_drill() {
        let before = statuses(|_| {}).into_healthy(Scope::Everything, 100).expect("it is healthy");
        let with = |alarm: &Alarm| statuses(|all| all[1].alarms.push(alarm.clone()));
        let stops = |alarm: &Alarm| {
            with(alarm).without_aftereffects(&[2].into()).real_fault(&before, &BTreeSet::new(), DRILL).is_some()
        };
        let relayed = Alarm { name: AlarmName::ForagersRelayed.into(), ..alarm(Some(2)) };
        assert!(!stops(&relayed) && with(&relayed).into_healthy(Scope::Everything, 100).is_err());
        assert!(stops(&alarm(Some(2))) && stops(&Alarm { member: Some(3), ..relayed }));
    }

    #[test]
    fn an_alarm_neither_blocks_nor_stops_a_plan_without_faults() {
        let alarmed = || statuses(|all| all[0].alarms.push(alarm(None)));
        let before = alarmed().into_healthy(Scope::Consensus, 100).expect("it is healthy");
        assert_eq!(alarmed().real_fault(&before, &BTreeSet::new(), DRILL), None);
        assert!(alarmed().into_healthy(Scope::Consensus, 101).is_err());
    }

    #[test]
    fn only_problems_that_the_drill_did_not_cause_count_as_real_faults() {
        let before = statuses(|_| {}).into_healthy(Scope::Everything, 0).expect("it is healthy");
        let is_real =
            |change: fn(&mut Vec<DrillStatus>)| statuses(change).real_fault(&before, &[1].into(), DRILL).is_some();
        assert!(!is_real(|all| all[1].process.clear()) && is_real(|all| all[0].process.clear()));
        assert!(
            !is_real(|all| all[0].alarms.push(alarm(Some(2)))) && is_real(|all| all[0].alarms.push(alarm(Some(3))))
        );
        assert!(!is_real(|all| all[0].missing_foragers.push(format!("{DRILL}.forager-1"))));
        assert!(is_real(|all| all[0].missing_foragers.push("forager-1".to_owned())));
    }
}
