//! Builds the `welcome` message, which gives a forager the members and the current leader.

use std::sync::Arc;

use antfarm_model::{Epoch, Incarnation};
use antfarm_protocol::{MemberAddress, Welcome};
use antfarm_replication::Leadership as Hint;

use crate::shared::Shared;

/// The leader's welcome. Without an incarnation, it prompts the forager to send a hello. It never carries a lease.
pub(super) fn from_leader(shared: &Shared, epoch: Epoch, incarnation: Option<Incarnation>) -> Welcome {
    Welcome { epoch: Some(epoch), leading: true, leader: Some(shared.config.id), incarnation, ..base(shared) }
}

/// The welcome of a queen that is not a confirmed leader. It carries no epoch.
pub(super) fn from_follower(shared: &Shared) -> Welcome {
    let leader = match *shared.replica.leadership().borrow() {
        Hint::Following { leader } => leader,
        Hint::Leading { .. } => None,
    };
    Welcome { leader, ..base(shared) }
}

fn base(shared: &Shared) -> Welcome {
    let mut members = shared.replica.status().members;
    // Without a unique cluster id, a forager cannot detect a learner that belongs to another cluster, so list only
    // voters. A learner that is later promoted and elected is listed in the welcome that announces its leadership.
    if shared.replica.cluster_uid().borrow().is_none() {
        members.retain(|_, status| status.voter);
    }
    let members =
        members.iter().map(|(id, status)| MemberAddress { id: *id, http: Arc::from(status.member.http.as_str()) });
    Welcome {
        member: shared.config.id,
        epoch: None,
        leading: false,
        leader: None,
        members: members.collect(),
        incarnation: None,
        lease_ms: None,
        heartbeat_ms: shared.settings.current().policy.heartbeat.0,
    }
}
