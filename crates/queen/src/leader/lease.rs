//! Decides which sessions may renew their leases. The scheduler's `DESIGN.md` explains why no two leases overlap.

use std::collections::BTreeSet;

use antfarm_model::ForagerNo;
use antfarm_protocol::{Heartbeat, HeartbeatAck};
use antfarm_scheduler::{Command, InFlight, LeaseCommand};

use super::context::Context;
use super::sessions::{ActiveSessions, Session};
use crate::sessions::Permit;

/// Grants leases, and issues the permits with which sessions renew them. Dropping this value revokes all permits.
pub(super) struct Leases {
    context: Context,
    /// Foragers that were denied a lease because the state marks them as silent, or because a command about them is in
    /// flight.
    denied: BTreeSet<ForagerNo>,
}

impl Leases {
    pub(super) fn new(context: Context) -> Self {
        Self { context, denied: BTreeSet::new() }
    }

    /// Grants a lease, and permits the session to renew it from now on.
    pub(super) fn grant(
        &mut self,
        session: Session,
        heartbeat: &Heartbeat,
        in_flight: &InFlight,
    ) -> Option<HeartbeatAck> {
        if !is_eligible(&self.context, session, in_flight) {
            self.denied.insert(session.forager);
            return None;
        }
        let renewals = &self.context.shared.sessions.renewals;
        renewals.permit(session.id, session.forager, permit(self.context.clone(), session));
        renewals.renew(session.id, heartbeat)
    }

    /// Removes and returns the sessions that were denied a lease but are now eligible.
    pub(super) fn take_eligible(&mut self, sessions: &ActiveSessions, in_flight: &InFlight) -> Vec<Session> {
        let denied = self.denied.iter().filter_map(|forager| sessions.of(*forager));
        let (eligible, waiting): (Vec<_>, _) =
            denied.partition(|session| is_eligible(&self.context, *session, in_flight));
        self.denied = waiting.iter().map(|session| session.forager).collect();
        eligible
    }
}

impl Drop for Leases {
    fn drop(&mut self) {
        self.context.shared.sessions.renewals.clear();
    }
}

/// Revokes the renewal permits that conflict with `command`. Returns false if `command` must be dropped, because it
/// assumes that a forager is silent and the forager has just renewed its lease.
pub(super) fn revoke_for(context: &Context, sessions: &ActiveSessions, command: &Command) -> bool {
    let renewals = &context.shared.sessions.renewals;
    if let Command::Lose { forager, .. } | Command::Lease(LeaseCommand::MarkSilent { forager, .. }) = command {
        return renewals.revoke_if_silent(*forager, sessions.of(*forager).map(|session| session.id));
    }
    // The forager may have renewed its lease while this decision waited for `apply`.
    if let Command::Suspect { forager, .. } = command {
        return renewals.revoke_if_silent(*forager, None);
    }
    if let Command::Register(registration) = command
        && let Some(session) = context.read(|state| sessions.of(state.forager_named(registration.name.as_str())?.no))
    {
        renewals.revoke(session.id);
    }
    if let Command::Access(command) = command
        && let Some(session) = context.read(|state| sessions.of(command.revoked_forager(state)?))
    {
        renewals.revoke(session.id);
    }
    true
}

fn is_eligible(context: &Context, Session { forager, incarnation, .. }: Session, in_flight: &InFlight) -> bool {
    !in_flight.touches_forager(forager)
        && context.read(|state| {
            let is_current = state.forager(forager).is_some_and(|record| {
                !record.lost && record.incarnation == incarnation && !state.is_forager_revoked(record.name.as_str())
            });
            is_current && state.silent_since(forager).is_none()
        })
}

/// Builds the closure that computes a session's leases. The closure runs on the session's task, and must not take the
/// state lock.
fn permit(context: Context, Session { forager, incarnation, .. }: Session) -> Permit {
    Box::new(move |heartbeat| {
        let (epoch, clock, replica) = (context.epoch, &context.clock, &context.shared.replica);
        // Read the clock before the age of the quorum's last acknowledgement, so that a delay between the two readings
        // can only shorten the lease.
        let now = clock.boot_time();
        let age = replica.quorum_acked()?;
        // The leader task may not have noticed yet that its term is over. Terms only increase, so checking the term
        // after reading `age` proves that the quorum's acknowledgement belongs to this term.
        if replica.status().term != context.term() || replica.has_failed() || heartbeat.epoch_seen > epoch {
            return None;
        }
        let quorum_requested_at = now.checked_sub(age + clock.suspended())?;
        let lease_ms = context.settings.policy.lease().grant(now, quorum_requested_at)?.0;
        tracing::debug!(epoch = epoch.0, forager = forager.0, incarnation = incarnation.0, lease_ms, "lease granted");
        let (epoch, incarnation, lease_ms) = (Some(epoch), Some(incarnation), Some(lease_ms));
        Some((clock.now().elapsed, HeartbeatAck { epoch, incarnation, sequence: heartbeat.sequence, lease_ms }))
    })
}
