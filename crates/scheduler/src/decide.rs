//! Computes the commands that the leader should propose.
//!
//! Decisions are pure and not trusted: `apply` checks everything again. Their inputs are the committed state, the
//! proposals in flight, the time and forager liveness.

mod assign;
mod drill;
mod fair;
mod foresee;
mod judge;
mod permits;
mod placer;
mod queue;
mod recall;
mod retire;

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, ForagerNo, Incarnation, Span, WallTime};
use antfarm_planted::{Bug, planted};
use serde::{Deserialize, Serialize};

pub use foresee::{Foreseen, foresee};
pub use judge::mark_silent;
pub use recall::recalls;

use crate::command::Command;
use crate::forager::Forager;
use crate::in_flight::InFlight;
use crate::state::State;

/// The time of a decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// The cluster's wall clock.
    pub wall: WallTime,
    /// The cluster's monotonic clock.
    pub elapsed: Elapsed,
}

/// The leader's record of its session with a forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contact {
    /// The session's incarnation.
    pub incarnation: Incarnation,
    /// When the leader last received a message from the forager.
    pub heard_at: Elapsed,
    /// When the connection broke; `None` while it is up.
    pub broken_at: Option<Elapsed>,
    /// Whether the forager has announced that it accepts no new work.
    pub draining: bool,
}

/// The leader's view of forager liveness. It is not replicated, so each leadership starts with an empty one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Liveness {
    /// When this leadership began. Earlier silence does not count.
    pub since: Elapsed,
    /// The foragers that have contacted this leader.
    pub contacts: BTreeMap<ForagerNo, Contact>,
}

impl Liveness {
    /// The contact with a forager, if it belongs to the current incarnation.
    pub(crate) fn contact(&self, forager: &Forager) -> Option<&Contact> {
        self.contacts.get(&forager.no).filter(|contact| contact.incarnation == forager.incarnation)
    }

    /// The time from which its silence counts. Without a replicated mark, that is never before this leadership began.
    pub(crate) fn heard_at(&self, state: &State, forager: &Forager) -> Elapsed {
        if let (None, Some(since)) = (self.contact(forager), state.silent_since(forager.no))
            && !planted(Bug::SilenceRestarts)
        {
            return since;
        }
        let since = if planted(Bug::NoGrace) { Elapsed(0) } else { self.since };
        let known_since = since.max(forager.registered_at);
        self.contact(forager).map_or(known_since, |contact| contact.heard_at.max(known_since))
    }
}

/// The settings that decisions depend on. Commands carry the values that `apply` needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The interval between a forager's heartbeats.
    pub heartbeat: Span,
    /// How long a lease lasts.
    pub lease_ttl: Span,
    /// By how much two clocks may differ in speed, in percent.
    pub drift_percent: u32,
    /// How long a finished graph is kept.
    pub retention: Span,
    /// How long the id of a removed graph stays reserved.
    pub dedupe_window: Span,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            heartbeat: Span::from_secs(1),
            lease_ttl: Span::from_secs(10),
            drift_percent: 1,
            retention: Span::from_secs(24 * 3_600),
            dedupe_window: Span::from_secs(7 * 24 * 3_600),
        }
    }
}

/// How much one decision may propose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Maximum number of instances to assign.
    pub instances: usize,
    /// Whether to check for silent foragers and old graphs. This costs O(foragers), so it is set only on ticks.
    pub sweep: bool,
}

impl Default for Budget {
    fn default() -> Self {
        Self { instances: 4_096, sweep: true }
    }
}

/// Returns the commands to propose: failure detection and drill cleanup (on a sweep), then removals, then assignments.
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
        commands.extend(judge::judge(state, in_flight, now, liveness, policy));
        commands.extend(drill::clean_up(state, in_flight, now));
    }
    commands.extend(retire::retire(state, in_flight, now, policy, budget.sweep));
    if planted(Bug::WorkTakenBack) {
        let open = state.foragers().flat_map(|forager| forager.attempts().map(|(id, open)| (forager.no, *id, open)));
        let former = open.filter(|(_, _, open)| open.assigned_at < liveness.since);
        commands.extend(former.map(|(forager, id, _)| Command::Return { forager, attempts: id.into() }));
    }
    let judged = commands.iter().filter_map(judged_forager).collect();
    commands.extend(assign::assign(state, in_flight, now, liveness, &judged, budget.instances));
    commands
}

/// The forager that a `Suspect`, `Trust` or `Lose` command names.
fn judged_forager(command: &Command) -> Option<ForagerNo> {
    if let Command::Suspect { forager, .. } | Command::Trust { forager, .. } | Command::Lose { forager, .. } = command {
        Some(*forager)
    } else {
        None
    }
}
