//! Renews leases on each session's own task, so that a renewal waits neither for `apply` nor for the leader task.
//!
//! The leader issues a renewal permit per session. It revokes the permit before it proposes any command that assumes
//! that the forager has stopped renewing.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use antfarm_model::{Elapsed, ForagerNo};
use antfarm_protocol::{Heartbeat, HeartbeatAck};

use super::SessionId;

/// A closure that computes a lease without reading the state. Returns the time of the grant with the acknowledgement,
/// or `None` to leave the heartbeat to the leader task.
pub(crate) type Permit = Box<dyn Fn(&Heartbeat) -> Option<(Elapsed, HeartbeatAck)> + Send>;

#[derive(Default)]
pub(crate) struct Renewals(Mutex<Table>);

#[derive(Default)]
struct Table {
    permits: BTreeMap<SessionId, (ForagerNo, Permit)>,
    /// The latest lease granted to each forager, kept until the leader task collects it.
    uncollected: BTreeMap<ForagerNo, (Elapsed, HeartbeatAck)>,
}

impl Renewals {
    pub(crate) fn permit(&self, id: SessionId, forager: ForagerNo, permit: Permit) {
        self.table().permits.insert(id, (forager, permit));
    }

    /// Grants a lease and records it, atomically.
    pub(crate) fn renew(&self, id: SessionId, heartbeat: &Heartbeat) -> Option<HeartbeatAck> {
        let table = &mut *self.table();
        let (forager, permit) = table.permits.get(&id)?;
        let (at, ack) = permit(heartbeat)?;
        table.uncollected.insert(*forager, (at, ack));
        Some(ack)
    }

    /// Takes the grants made since the previous call.
    pub(crate) fn take(&self) -> BTreeMap<ForagerNo, (Elapsed, HeartbeatAck)> {
        std::mem::take(&mut self.table().uncollected)
    }

    pub(crate) fn revoke(&self, id: SessionId) {
        self.table().permits.remove(&id);
    }

    /// Revokes the session's permit and returns true. If the forager has a renewal that the leader task has not
    /// collected yet, keeps the permit and returns false.
    pub(crate) fn revoke_if_silent(&self, forager: ForagerNo, id: Option<SessionId>) -> bool {
        let mut table = self.table();
        let is_silent = !table.uncollected.contains_key(&forager);
        if is_silent && let Some(id) = id {
            table.permits.remove(&id);
        }
        is_silent
    }

    pub(crate) fn clear(&self) {
        *self.table() = Table::default();
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::Epoch;
    use antfarm_protocol::Load;

    use super::*;

    #[test]
    fn permission_to_renew_a_lease_is_not_revoked_for_silence_until_the_last_renewal_is_collected() {
        let (renewals, id, forager) = (Renewals::default(), SessionId(1), ForagerNo(2));
        let heartbeat = Heartbeat { epoch_seen: Epoch(1), sequence: 1, load: Load::default(), running_digest: 0 };
        let ack = HeartbeatAck { epoch: None, incarnation: None, sequence: 1, lease_ms: Some(9) };
        renewals.permit(id, forager, Box::new(move |_| Some((Elapsed(5), ack))));
        assert_eq!(renewals.renew(id, &heartbeat), Some(ack));
        assert!(!renewals.revoke_if_silent(forager, Some(id)));
        assert_eq!(renewals.take()[&forager], (Elapsed(5), ack));
        assert!(renewals.revoke_if_silent(forager, Some(id)));
        assert_eq!(renewals.renew(id, &heartbeat), None);
    }
}
