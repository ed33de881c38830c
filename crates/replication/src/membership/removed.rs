//! Tracks the members whose removal this replica has applied, so that the transport refuses them permanently.

use std::collections::BTreeSet;

use antfarm_model::MemberId;
use tokio::sync::watch;

use crate::error::Failure;
use crate::raft_id::RaftId;
use crate::transport::{Refusal, Refusals};

/// The ids of the removed members. Clones share the set.
///
/// This copies the set in the replicated state, so that readers do not wait for `apply`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Removed(watch::Sender<Ids>);

#[derive(Debug, Default)]
struct Ids {
    removed: BTreeSet<RaftId>,
    /// The members of the configuration that was applied last.
    current: BTreeSet<MemberId>,
}

impl Removed {
    /// Replaces the set with `removed`, which comes from the replicated state.
    pub(crate) fn update(&self, removed: impl Iterator<Item = RaftId>, current: impl Iterator<Item = RaftId>) {
        self.0.send_replace(Ids { removed: removed.collect(), current: current.map(RaftId::member).collect() });
    }

    pub(crate) fn contains(&self, member: RaftId) -> bool {
        self.0.borrow().removed.contains(&member)
    }

    /// Whether a member has left the cluster, and was not just given a new generation.
    pub(crate) fn has_left(&self, member: MemberId) -> bool {
        let ids = self.0.borrow();
        ids.removed.contains(&RaftId::first(member)) && !ids.current.contains(&member)
    }
}

/// Waits until this member applies its own removal, or a peer refuses it as removed.
pub(crate) async fn wait_for_removal(member: RaftId, removed: Removed, refusals: Refusals) -> Failure {
    let (mut removed, mut refusals) = (removed.0.subscribe(), refusals.subscribe());
    let own = Refusal::Removed(member);
    let applied = removed.wait_for(|ids| ids.removed.contains(&member));
    let refused = refusals.wait_for(|last| last.as_ref().is_some_and(|(_, refusal)| *refusal == own));
    tokio::select! {
        biased;
        _ = applied => {}
        _ = refused => {}
    }
    Failure::Removed
}
