//! The invariants that the model checks, and the states that must be reachable so that they do not hold vacuously.

use antfarm_scheduler::{Ending, InstanceState};
use stateright::Property as Checked;

use super::ClusterModel;
use super::model_command::{Ended, ModelCommand};
use super::view::{Attempt, View};
use super::world::{AttemptStatus, FORAGERS, Role, World};

/// A safety property from the list in `chaos/README.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Property {
    OneLeader,
    CommitBeforeDispatch,
    Fencing,
    SingleStart,
    OneLiveAttempt,
    OneResult,
    ResultsSurvive,
    Irrevocable,
}

impl Property {
    pub(super) const ALL: [Self; 8] = [
        Self::OneLeader,
        Self::CommitBeforeDispatch,
        Self::Fencing,
        Self::SingleStart,
        Self::OneLiveAttempt,
        Self::OneResult,
        Self::ResultsSurvive,
        Self::Irrevocable,
    ];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::OneLeader => "S1 one leader in an epoch, in one life",
            Self::CommitBeforeDispatch => "S3 commit before dispatch",
            Self::Fencing => "S4 fencing",
            Self::SingleStart => "S5 single start",
            Self::OneLiveAttempt => "S6 no concurrent attempts",
            Self::OneResult => "S7 one accepted result",
            Self::ResultsSurvive => "S21 a forager forgets nothing that is not confirmed",
            Self::Irrevocable => "S23 an irrevocable instance starts once, and again only for a decision",
        }
    }

    pub(super) const fn bit(self) -> u8 {
        1 << self as u8
    }

    const fn holds(self) -> fn(&ClusterModel, &World) -> bool {
        match self {
            Self::OneLeader => |_, world| world.broken & Self::OneLeader.bit() == 0,
            Self::CommitBeforeDispatch => |_, world| world.broken & Self::CommitBeforeDispatch.bit() == 0,
            Self::Fencing => |_, world| world.broken & Self::Fencing.bit() == 0,
            Self::SingleStart => |_, world| world.broken & Self::SingleStart.bit() == 0,
            Self::OneLiveAttempt => |_, world| world.broken & Self::OneLiveAttempt.bit() == 0,
            Self::OneResult => |_, world| world.broken & Self::OneResult.bit() == 0,
            Self::ResultsSurvive => |_, world| world.broken & Self::ResultsSurvive.bit() == 0,
            Self::Irrevocable => |_, world| world.broken & Self::Irrevocable.bit() == 0,
        }
    }
}

/// All invariants, and the reachability conditions for the model's scope.
pub(super) fn all(model: &ClusterModel) -> Vec<Checked<ClusterModel>> {
    let always = Property::ALL.map(|property| Checked::always(property.name(), property.holds()));
    let mut sometimes = vec![
        Checked::sometimes("a node succeeds after its first forager was lost", succeeds_after_a_loss as _),
        Checked::sometimes("something waits for a lease", waits_for_a_lease),
    ];
    if model.scope.registrations > 0 {
        sometimes
            .push(Checked::sometimes("a restarted forager adopts its keeper's attempts", continues_after_a_restart));
    }
    if model.scope.has_successor {
        sometimes.push(Checked::sometimes("a message of a former leader is refused", a_former_leader_is_refused));
        sometimes.push(Checked::sometimes("a former leader grants a lease that counts", a_former_leader_grants));
    } else {
        sometimes.push(Checked::sometimes("a result follows a loss in the log", result_follows_loss));
    }
    if model.scope.marks {
        sometimes.push(Checked::sometimes(
            "a new leader continues the wait of the former one",
            |model: &ClusterModel, world: &World| {
                let successor = &world.leaders[1];
                let has_waited = |forager: usize| world.waited[forager] > successor.since;
                successor.role == Role::Current
                    && committed(model, world, |view| {
                        (0..FORAGERS).any(|forager| has_waited(forager) && !view.lost[forager])
                    })
            },
        ));
    }
    if model.scope.grace > 0 {
        sometimes.push(Checked::sometimes(
            "a lost forager returns and keeps its attempt",
            |model: &ClusterModel, world: &World| {
                let own = &world.foragers[0];
                own.process == 0
                    && own.journal > 0
                    && own.attempts[0] == AttemptStatus::Running
                    && committed(model, world, |view| view.is_open_at(0, 0))
            },
        ));
    }
    if model.is_irrevocable() {
        sometimes.push(Checked::sometimes("a node succeeds after a decision", succeeds_after_a_decision));
    } else {
        sometimes.push(Checked::sometimes("a lease expiry kills a running attempt", is_ended_by_its_lease));
    }
    always.into_iter().chain(sometimes).collect()
}

fn committed<T>(model: &ClusterModel, world: &World, inspect: impl Fn(&View) -> T) -> T {
    inspect(&model.state_cache.get(world.committed).view)
}

fn succeeds_after_a_loss(model: &ClusterModel, world: &World) -> bool {
    committed(model, world, |view| {
        let was_lost = view.attempts.contains(&Some(Attempt::Closed(Ending::Lost)));
        view.instance == InstanceState::Succeeded && was_lost
    })
}

/// Whether the deposed leader would dispatch to a forager that has already seen the newer epoch.
fn a_former_leader_is_refused(model: &ClusterModel, world: &World) -> bool {
    let former = &world.leaders[0];
    let view = &model.state_cache.get(former.applied).view;
    let is_refused = |forager: usize| {
        let is_sent = (0..view.attempts.len()).any(|attempt| view.is_open_at(attempt, forager));
        is_sent && former.contacts[forager].is_some() && world.foragers[forager].seen > 1
    };
    former.role == Role::Deposed && (0..FORAGERS).any(is_refused)
}

fn a_former_leader_grants(_: &ClusterModel, world: &World) -> bool {
    let counts = |forager: usize| {
        let own = &world.foragers[forager];
        own.seen == 1 && own.lease > 0 && world.leaders[0].contacts[forager].is_some()
    };
    world.leaders[0].role == Role::Deposed && world.leaders[1].since > 0 && (0..FORAGERS).any(counts)
}

fn continues_after_a_restart(model: &ClusterModel, world: &World) -> bool {
    committed(model, world, |view| {
        let continues = |forager: usize| {
            let own = &world.foragers[forager];
            let runs =
                |attempt: usize| own.attempts[attempt] == AttemptStatus::Running && view.is_open_at(attempt, forager);
            own.process > 0
                && own.incarnation() == Some(view.incarnations[forager])
                && (0..view.attempts.len()).any(runs)
        };
        (0..FORAGERS).any(continues)
    })
}

fn result_follows_loss(_: &ClusterModel, world: &World) -> bool {
    let mut uncommitted = world.leaders[0].uncommitted.iter().flatten();
    uncommitted.any(|model_command| matches!(model_command, ModelCommand::Lose { .. }))
        && uncommitted.any(|model_command| matches!(model_command, ModelCommand::End { ended: Ended::Succeeded, .. }))
}

fn waits_for_a_lease(_: &ClusterModel, world: &World) -> bool {
    world.foragers.iter().any(|own| own.attempts_where(|status| matches!(status, AttemptStatus::Unstarted { .. })) != 0)
}

fn succeeds_after_a_decision(model: &ClusterModel, world: &World) -> bool {
    committed(model, world, |view| view.instance == InstanceState::Succeeded && view.decisions > 0)
}

fn is_ended_by_its_lease(_: &ClusterModel, world: &World) -> bool {
    world.restarts == 0
        && world.foragers.iter().any(|own| own.attempts.contains(&AttemptStatus::Ended(Ended::Interrupted)))
}
