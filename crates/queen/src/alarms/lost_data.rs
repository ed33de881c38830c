//! The alarms about queens that have lost their data.

use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_model::{MemberId, WallTime};
use antfarm_replication::health::Acceptance;
use antfarm_replication::{ReplicaStatus, Waiting};
use antfarm_scheduler::State;

use super::monitor::tick_while;
use super::rules::{Observations, critical, warning};
use crate::shared::Shared;

/// How long an empty queen may wait for its admission. A new learner waits for a moment too.
const WAITING_LIMIT: Duration = Duration::from_secs(2);

pub(crate) const NEEDS_ACCEPTANCE: &str = "this cluster seems to have started without its data, because foragers of an \
    earlier cluster with the same name refused it. It takes no more work. Note any graphs in `antfarm graph list`, stop \
    the queens, and mount their volumes or run `antfarm cluster restore`; \
    to keep the new cluster, run `antfarm cluster accept`";

/// How long a forager's refusal counts. It exceeds the longest pause between two of its connections.
const REFUSAL_LIFETIME: Duration = Duration::from_secs(10);

/// How long a warning remains after a queen has repaired something, so that an operator sees it on the next day.
pub(super) const REMINDER_LIFETIME: Duration = Duration::from_hours(24);

/// How long a cluster may have two voters, as it does while an operator replaces one of three.
const TWO_VOTERS_LIMIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct LostData {
    waiting: Option<Waiting>,
    waiting_for: Duration,
    /// On the leader: the learners that are to become voters, each with the member that it replaces.
    unfinished: Vec<(MemberId, MemberId)>,
    is_refused: bool,
    needs_acceptance: bool,
    /// When this queen recently took a voter's place, and whose.
    pub(super) repaired: Option<(WallTime, MemberId)>,
    pub(super) two_voters_for: Duration,
}

impl LostData {
    pub(super) fn observe(&mut self, shared: &Shared, status: &ReplicaStatus) {
        let is_new = |waiting: &Waiting| matches!(waiting, Waiting::ForPeers | Waiting::ToBeAdded);
        self.waiting = shared.replica.awaits_admission().filter(|waiting| !is_new(waiting));
        tick_while(&mut self.waiting_for, self.waiting.is_some());
        let members = shared.replica.redundancy().members.into_iter();
        let unfinished = members.filter_map(|(id, role)| Some((id, role.replaces.filter(|_| shared.may_commit())?)));
        self.unfinished = unfinished.collect();
        let refused_at = shared.alarms.alarm_state().refused_at;
        self.is_refused = refused_at.is_some_and(|at| shared.env.monotonic() < at + REFUSAL_LIFETIME);
        // A stray forager must not take a cluster that is in use out of service. Only a leader that schedules is sure to
        // see that use in its state: any other queen may be new, or still be replaying its log.
        let is_refused = self.is_refused || shared.alarms.is_refused();
        if is_refused && shared.published_wall().is_some() && shared.replica.read(State::is_unused) {
            shared.replica.require_acceptance();
        }
        self.needs_acceptance = shared.replica.health().acceptance() == Acceptance::Needed;
        let votes = status.members.get(&status.member).is_some_and(|own| own.voter);
        let is_recent = |at: WallTime| Duration::from_millis(at.0.abs_diff(shared.env.wall_ms())) < REMINDER_LIFETIME;
        self.repaired = shared.replica.repaired().filter(|(at, _)| votes && is_recent(*at));
        let voters = status.members.values().filter(|member| member.voter).count();
        let is_intended = shared.config.initial_members.len() == 2;
        tick_while(&mut self.two_voters_for, voters == 2 && !is_intended);
    }
}

pub(super) fn repair_pending(Observations { member, lost_data, .. }: &Observations) -> Vec<Alarm> {
    let waiting = lost_data.waiting.filter(|_| lost_data.waiting_for >= WAITING_LIMIT);
    let waiting = waiting.map(|reason| (*member, format!("queen {member} has no data: {reason}")));
    let unfinished = lost_data.unfinished.iter().map(|(id, replaced)| {
        let cause = if id == replaced { "lost its data".to_owned() } else { format!("is replacing queen {replaced}") };
        (id.0, format!("queen {id} {cause}, and votes once it has caught up"))
    });
    waiting.into_iter().chain(unfinished).map(|(id, message)| critical(AlarmName::RepairPending, id, message)).collect()
}

pub(super) fn refused_by_foragers(Observations { member, lost_data, .. }: &Observations) -> Vec<Alarm> {
    if lost_data.needs_acceptance {
        return vec![Alarm {
            critical: true,
            ..warning(AlarmName::RefusedByForagers, None, NEEDS_ACCEPTANCE.to_owned())
        }];
    }
    let alarm = || {
        let message = format!(
            "foragers refuse queen {member}, because it belongs to another cluster with the same name; if it lost its \
             data or missed a restore, stop it and run `antfarm cluster restore`, otherwise see the foragers' logs"
        );
        critical(AlarmName::RefusedByForagers, *member, message)
    };
    lost_data.is_refused.then(alarm).into_iter().collect()
}

pub(super) fn queen_repaired(Observations { member, lost_data, .. }: &Observations) -> Option<Alarm> {
    let message = match lost_data.repaired? {
        (at, replaced) if replaced.0 == *member => format!(
            "queen {member} had no usable data at {at}, and was repaired; check that its volume is mounted and its disk \
             is sound"
        ),
        (at, replaced) => format!("the spare queen {member} replaced queen {replaced} at {at}; add a new spare"),
    };
    Some(warning(AlarmName::QueenRepaired, Some(*member), message))
}

pub(super) fn two_voters(observed: &Observations) -> Option<Alarm> {
    let message = "the cluster has two voters, so it stops if either fails; add a third with `antfarm cluster add`";
    (observed.lost_data.two_voters_for >= TWO_VOTERS_LIMIT)
        .then(|| warning(AlarmName::TwoVoters, None, message.to_owned()))
}
