//! Computes the commands that the leader should propose.
//!
//! Decisions are pure functions of the committed state, the proposals in flight, the time and forager liveness. They
//! may be stale, so `apply` validates every command again.

mod assign;
mod drill;
mod evaluate;
mod failure_detector;
mod fair;
mod in_flight;
mod item_keys;
mod liveness;
mod permits;
mod placer;
mod queue;
mod recall;
mod reservations;
mod retention;
mod retry_preview;
mod room;
mod schedule_plan;
mod speculation;
mod unvisited;

use antfarm_model::{Elapsed, ForagerNo, WallTime};
use antfarm_planted::{Bug, planted};

use crate::command::Command;
use crate::machine::State;
use crate::state::Policy;
use placer::Placer;

pub use evaluate::{Evaluated, Evaluations};
pub use failure_detector::mark_silent;
pub use in_flight::InFlight;
pub use item_keys::ItemKeys;
pub use liveness::{Contact, Liveness, stall};
pub use recall::recalls;
pub use retry_preview::{RetryAction, RetryPreview, RetryStep};
pub use room::{Growth, Room};
pub use schedule_plan::{PendingSchedule, SchedulePlan};
pub use speculation::{Foreseen, foresee};

/// The time of a decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// The cluster's wall clock.
    pub wall: WallTime,
    /// The cluster's monotonic clock.
    pub elapsed: Elapsed,
}

/// Limits on the work that one call of `decide` may propose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Maximum number of instances to assign.
    pub instances: usize,
    /// Whether to also check for unresponsive foragers and expired graphs. This costs O(foragers), so the leader sets
    /// it only on its periodic tick.
    pub sweep: bool,
}

impl Default for Budget {
    fn default() -> Self {
        Self { instances: 4_096, sweep: true }
    }
}

/// Returns the commands to propose: failure detection, drill cleanup and reservations (on a sweep), then removals,
/// then assignments.
pub fn decide(
    state: &State,
    in_flight: &InFlight,
    now: Now,
    liveness: &Liveness,
    policy: &Policy,
    budget: Budget,
) -> Vec<Command> {
    let mut commands = Vec::new();
    if budget.sweep {
        commands.extend(failure_detector::detect_failures(state, in_flight, now, liveness, policy));
        commands.extend(drill::clean_up(state, in_flight, now));
        commands.extend(reservations::update(state, in_flight, now, liveness));
    }
    commands.extend(retention::remove_expired(state, in_flight, now, policy, budget.sweep));
    if planted(Bug::WorkTakenBack) {
        let open = state.foragers().flat_map(|forager| forager.attempts().map(|(id, open)| (forager.no, *id, open)));
        let former = open.filter(|(_, _, open)| open.assigned_at < liveness.since);
        commands.extend(former.map(|(forager, id, _)| Command::Return { forager, attempts: id.into() }));
    }
    let liveness_changes = commands.iter().filter_map(liveness_subject).collect();
    let placer = Placer::new(state, in_flight, now, liveness, &liveness_changes);
    commands.extend(assign::assign(placer, budget.instances));
    commands
}

/// The assignments that [`decide`] adds to its `other` commands, found without the index of pools. Tests compare the two.
/// O(subqueues).
pub fn assign_exhaustively(
    state: &State,
    in_flight: &InFlight,
    now: Now,
    liveness: &Liveness,
    other: &[Command],
) -> Vec<Command> {
    let liveness_changes = other.iter().filter_map(liveness_subject).collect();
    let mut placer = Placer::new(state, in_flight, now, liveness, &liveness_changes);
    placer.is_exhaustive = true;
    assign::assign(placer, Budget::default().instances)
}

/// The forager that a `Suspect`, `Trust` or `Lose` command names.
fn liveness_subject(command: &Command) -> Option<ForagerNo> {
    if let Command::Suspect { forager, .. } | Command::Trust { forager, .. } | Command::Lose { forager, .. } = command {
        Some(*forager)
    } else {
        None
    }
}
