//! Grants leases. The scheduler's `DESIGN.md` explains why no two leases overlap.

use antfarm_model::Span;
use antfarm_scheduler::InFlight;

use super::context::Context;
use super::sessions::Session;

/// The length of the lease that answers a heartbeat now. Only the forager's current incarnation gets one, and not while
/// its loss or a new registration is in flight.
pub(super) fn grant(context: &Context, in_flight: &InFlight, session: Session) -> Option<Span> {
    let Session { forager, incarnation, .. } = session;
    let is_current = context
        .read(|state| state.forager(forager).is_some_and(|record| !record.lost && record.incarnation == incarnation));
    if !is_current || in_flight.touches_forager(forager) {
        return None;
    }
    // Read the clock before the age, so that a delay between the two shortens the lease.
    let now = context.clock.boot_time();
    let age = context.shared.replica.quorum_acked()?;
    let quorum_asked_at = now.checked_sub(age + context.clock.suspended())?;
    let length = context.settings.policy.lease().grant(now, quorum_asked_at)?;
    let (epoch, forager, incarnation, lease_ms) = (context.epoch.0, forager.0, incarnation.0, length.0);
    tracing::debug!(epoch, forager, incarnation, lease_ms, "lease granted");
    Some(length)
}
