//! Tracks the members whose removal this replica has applied, so that the transport refuses them permanently.

use std::collections::BTreeSet;

use antfarm_model::MemberId;
use tokio::sync::watch;

use crate::error::Failure;
use crate::transport::{Refusal, Refusals};

/// The ids of the removed members. Clones share the set.
///
/// This copies the set in the replicated state, so that readers do not wait for `apply`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Removed(watch::Sender<BTreeSet<MemberId>>);

impl Removed {
    /// Replaces the set with `removed`, which comes from the replicated state.
    pub(crate) fn update(&self, removed: &BTreeSet<MemberId>) {
        self.0.send_if_modified(|known| {
            let has_changed = known != removed;
            if has_changed {
                known.clone_from(removed);
            }
            has_changed
        });
    }

    pub(crate) fn contains(&self, member: MemberId) -> bool {
        self.0.borrow().contains(&member)
    }
}

/// Waits until this member applies its own removal, or a peer refuses it as removed.
pub(crate) async fn wait_for_removal(member: MemberId, removed: Removed, refusals: Refusals) -> Failure {
    let (mut removed, mut refusals) = (removed.0.subscribe(), refusals.subscribe());
    let own = Refusal::Removed(member);
    let applied = removed.wait_for(|removed| removed.contains(&member));
    let refused = refusals.wait_for(|last| last.as_ref().is_some_and(|(_, refusal)| *refusal == own));
    tokio::select! {
        biased;
        _ = applied => {}
        _ = refused => {}
    }
    Failure::Removed
}
