//! Queries about the latest drill and its canaries (test graphs, foragers and tools).

use std::collections::BTreeMap;
use std::ops::Bound;

use antfarm_model::{DrillId, Name};

use super::State;
use crate::state::{Drill, DrillHistory, Forager, GraphRecord};

impl State {
    /// The running drill, or the one that ended last.
    pub fn drill(&self) -> Option<&Drill> {
        self.core.drill.as_ref()
    }

    /// The drill that has started and not ended.
    pub fn running_drill(&self) -> Option<&Drill> {
        self.drill().filter(|drill| drill.is_running())
    }

    /// The results of recent drills.
    #[doc(hidden)]
    pub fn drill_history(&self) -> &DrillHistory {
        &self.core.drill_history
    }

    /// Whether any graph, forager or tool of a drill exists.
    pub fn has_canaries(&self, id: DrillId) -> bool {
        self.canary_graphs(id).next().is_some()
            || self.canary_foragers(id).next().is_some()
            || self.canary_tools(id).next().is_some()
    }

    pub(crate) fn canary_graphs(&self, id: DrillId) -> impl Iterator<Item = &GraphRecord> {
        owned_by(id, &self.index.graphs).filter_map(|(_, graph)| self.graph(*graph))
    }

    pub(crate) fn canary_foragers(&self, id: DrillId) -> impl Iterator<Item = &Forager> {
        owned_by(id, &self.index.foragers).filter_map(|(_, forager)| self.forager(*forager))
    }

    pub(crate) fn canary_tools(&self, id: DrillId) -> impl Iterator<Item = &Name> {
        owned_by(id, &self.index.tools).map(|(name, _)| name).filter(|name| self.manifest(name.as_str()).is_some())
    }
}

fn owned_by<T>(id: DrillId, index: &BTreeMap<Name, T>) -> impl Iterator<Item = (&Name, &T)> {
    let prefix = id.prefix();
    let from_prefix = index.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
    from_prefix.take_while(move |(name, _)| name.as_str().starts_with(&prefix))
}
