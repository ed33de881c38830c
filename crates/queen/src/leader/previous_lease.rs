//! Extends a restored cluster's wait for the old cluster's leases, if a forager reports a longer lease than assumed.

use antfarm_model::Span;
use antfarm_protocol::LongestLease;
use antfarm_scheduler::{Command, RestoreCommand};

use super::connections::Connection;
use super::context::Context;
use super::proposals::{Item, Origin, Proposals};

/// Reported leases are capped at this, so that one forager cannot block guarded work indefinitely.
const MAX_LEASE: Span = Span::from_secs(24 * 3_600);

/// Proposes the longer wait if needed. Call this before the forager is registered, so that the command precedes every
/// assignment to the forager.
pub(super) fn propose(context: &Context, connection: &mut Connection, proposals: &mut Proposals) {
    let Some(LongestLease { epoch, lease_ms }) = connection.longest_lease.take() else { return };
    let reported = Span(lease_ms).min(MAX_LEASE);
    let is_longer = context.read(|state| {
        state.restore_base().is_some_and(|base| epoch.0 < base)
            && state.predecessor().is_some_and(|predecessor| predecessor.lease < reported)
    });
    if is_longer {
        // Round up to whole seconds, because a granted lease is slightly shorter than the configured `lease.ttl`.
        let ttl = Span(reported.0.next_multiple_of(1_000));
        tracing::warn!("a forager had a lease of {ttl} from the previous cluster; guarded work waits that long");
        let commands = vec![Command::Restore(RestoreCommand::PreviousLease { ttl })];
        proposals.queue(Item { commands, origin: Origin::Internal });
    }
}
