//! Failure detection: a silent forager first becomes suspect, and is lost once its lease has certainly expired.

use antfarm_model::{Elapsed, Span};

use super::Now;
use super::in_flight::InFlight;
use super::liveness::{Contact, Liveness};
use crate::command::{Command, LeaseCommand};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{Forager, LeaseTerms, Policy};

/// A forager becomes suspect after this many missed heartbeats, even if its connection is intact.
const MISSED_HEARTBEATS: u64 = 3;

pub(super) fn detect_failures(
    state: &State,
    in_flight: &InFlight,
    now: Now,
    liveness: &Liveness,
    policy: &Policy,
) -> Vec<Command> {
    state
        .foragers()
        .filter(|forager| !in_flight.touches_forager(forager.no))
        .filter_map(|forager| verdict(state, forager, now.elapsed, liveness, policy))
        .collect()
}

fn verdict(state: &State, forager: &Forager, now: Elapsed, liveness: &Liveness, policy: &Policy) -> Option<Command> {
    let Forager { no, incarnation, .. } = *forager;
    if forager.lost {
        let up_to = expired_grace(state, forager, now, policy)?;
        return Some(Command::Lease(LeaseCommand::ExpireGrace { forager: no, incarnation, up_to }));
    }
    let heard_at = liveness.heard_at(state, forager);
    if policy.lease().is_over(heard_at, now) && now > state.lease_horizon() {
        return Some(Command::Lose { forager: no, incarnation });
    }
    let contact = liveness.contact(forager);
    if is_missing(contact, heard_at, now, policy) {
        let is_expected = forager.open_count() > 0 && contact.is_some_and(may_be_reloading);
        return (!forager.suspect && !is_expected).then_some(Command::Suspect { forager: no, incarnation });
    }
    let is_doubted = forager.suspect || state.silent_since(no).is_some();
    (is_doubted && liveness.is_connected(forager) && !state.is_forager_revoked(forager.name.as_str()))
        .then_some(Command::Trust { forager: no, incarnation })
}

/// Whether a forager has missed too many heartbeats or has been disconnected too long. Having no `contact` does not
/// count as disconnected, because the forager may still be connecting after a failover.
fn is_missing(contact: Option<&Contact>, heard_at: Elapsed, now: Elapsed, policy: &Policy) -> bool {
    let broken_at = contact.and_then(|contact| contact.broken_at);
    broken_at.is_some_and(|broken_at| now.since(broken_at) > policy.heartbeat)
        || now.since(heard_at).0 > policy.heartbeat.0.saturating_mul(MISSED_HEARTBEATS)
}

/// A reload announces a drain and then closes the connection, while the programs keep running. A drain that is complete
/// leaves no attempt open.
fn may_be_reloading(contact: &Contact) -> bool {
    contact.draining && contact.broken_at.is_some()
}

/// The longest expired disconnect grace among a lost forager's attempts; zero if all of them have already been closed.
fn expired_grace(state: &State, forager: &Forager, now: Elapsed, policy: &Policy) -> Option<Span> {
    let lost_at = state.in_grace_since(forager.no)?;
    let graces = forager.attempts().filter_map(|(id, _)| state.disconnect_grace(id.instance));
    let over = graces.filter(|grace| LeaseTerms { ttl: *grace, ..policy.lease() }.is_over(lost_at, now));
    over.max().or(forager.is_gone().then_some(Span(0)))
}

/// Proposes `MarkSilent` for unresponsive foragers with open attempts, so that a new leader does not restart the wait
/// for their leases. O(foragers).
///
/// `is_nearby` returns whether a forager that has not contacted this leader yet has a live connection to this queen. It
/// is a hint: a wrong answer delays either the command or the forager's next lease.
pub fn mark_silent(
    state: &State,
    in_flight: &InFlight,
    now: Now,
    liveness: &Liveness,
    policy: &Policy,
    is_nearby: impl Fn(&Forager) -> bool,
) -> Vec<Command> {
    if !state.follows(Rule::SilenceMarks) {
        return Vec::new();
    }
    let busy = state.foragers().filter(|forager| !forager.lost && forager.open_count() > 0);
    busy.filter(|forager| state.silent_since(forager.no).is_none() && !in_flight.touches_forager(forager.no))
        .filter_map(|forager| {
            let (contact, since) = (liveness.contact(forager), liveness.heard_at(state, forager));
            let is_silent =
                is_missing(contact, since, now.elapsed, policy) || (contact.is_none() && !is_nearby(forager));
            let Forager { no, incarnation, .. } = *forager;
            is_silent.then_some(Command::Lease(LeaseCommand::MarkSilent { forager: no, incarnation, since }))
        })
        .collect()
}
