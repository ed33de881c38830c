//! The leader's view of which foragers are alive.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Elapsed, ForagerNo, Incarnation, Span};
use antfarm_planted::{Bug, planted};

use crate::machine::State;
use crate::state::{Forager, ForagerState};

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

/// The leader's view of forager liveness. It is not replicated, so each new leader starts with no contacts.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Liveness {
    /// When this leadership began. Heartbeat timeouts start no earlier than this.
    pub since: Elapsed,
    /// The foragers that have contacted this leader.
    pub contacts: BTreeMap<ForagerNo, Contact>,
}

impl Liveness {
    /// The leader's session record for a forager, if it belongs to the current incarnation.
    pub(crate) fn contact(&self, forager: &Forager) -> Option<&Contact> {
        self.contacts.get(&forager.no).filter(|contact| contact.incarnation == forager.incarnation)
    }

    /// Whether the forager's current incarnation has an intact connection to this leader.
    pub(crate) fn is_connected(&self, forager: &Forager) -> bool {
        self.contact(forager).is_some_and(|contact| contact.broken_at.is_none())
    }

    /// Whether the forager is ready and connected, and has not announced that it is draining.
    pub(crate) fn accepts_work(&self, forager: &Forager) -> bool {
        forager.state() == ForagerState::Ready
            && self.contact(forager).is_some_and(|contact| contact.broken_at.is_none() && !contact.draining)
    }

    /// The time from which the forager's heartbeat timeout counts: its last message, its registration or the start of
    /// this leadership, whichever is latest. For a forager that has not contacted this leader, the time recorded by
    /// `MarkSilent` takes precedence.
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

    /// Extends all liveness deadlines by a stall that ended at `now`, during which the leader received no heartbeats.
    pub fn forgive(&mut self, stall: Span, now: Elapsed) {
        let later = |at: Elapsed| at.plus(stall).min(now);
        self.since = later(self.since);
        for contact in self.contacts.values_mut() {
            contact.heard_at = later(contact.heard_at);
            contact.broken_at = contact.broken_at.map(later);
        }
    }
}

/// The gap between two iterations of the leader's loop, rounded up to milliseconds; `None` if it is within `bound`.
pub fn stall(last_turn: Duration, this_turn: Duration, bound: Duration) -> Option<Span> {
    let gap = this_turn.saturating_sub(last_turn);
    (gap > bound).then(|| Span(u64::try_from(gap.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)))
}
