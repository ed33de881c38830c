//! Queries about removed graphs.

use antfarm_model::Name;

use super::State;
use crate::state::GraphSummary;

impl State {
    /// The digest of the existing or recently removed graph with this id. A submission with the same digest is a
    /// duplicate.
    pub fn submitted_digest(&self, id: &str) -> Option<[u8; 32]> {
        let removed = || Some(self.removed_graph(&Name::new(id).ok()?)?.digest);
        self.graph_named(id).map(|graph| graph.digest).or_else(removed)
    }

    /// The removed graph that still reserves this id, unless it was removed at feature level 1.
    pub fn removed_graph(&self, id: &Name) -> Option<&GraphSummary> {
        self.core.tombstones.get(id)?.summary.as_deref()
    }
}
