//! The record of the latest drill. It admits one drill at a time, and names the canaries to remove afterwards.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use antfarm_model::{DrillId, Elapsed, Name, Span};
use serde::{Deserialize, Serialize};

use crate::forager::Forager;
use crate::graph_record::GraphRecord;
use crate::state::State;

/// The running drill, or the one that ended last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drill {
    /// The drill's id.
    pub id: DrillId,
    /// A human-readable description.
    pub plan: Arc<str>,
    /// When it expires unless it is renewed.
    pub expires_at: Elapsed,
    /// How it ended; `None` while it runs.
    pub outcome: Option<DrillOutcome>,
}

/// How a drill ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrillOutcome {
    /// Every trial passed.
    Passed,
    /// It found a violation or missed its budget.
    Failed,
    /// It stopped early.
    Aborted,
    /// It was not renewed in time.
    Expired,
}

/// A change to the drill record. Each command is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrillCommand {
    /// Starts a drill, unless another is running or has left canaries.
    Start {
        /// The new drill.
        id: DrillId,
        /// A human-readable description.
        plan: Arc<str>,
        /// The time until it expires.
        ttl: Span,
    },
    /// Postpones the expiry of the running drill.
    Renew {
        /// The running drill.
        id: DrillId,
        /// The time until it expires.
        ttl: Span,
    },
    /// Ends the drill. The first outcome stands, and `Expired` applies only after the expiry time.
    End {
        /// The latest drill.
        id: DrillId,
        /// How it ended.
        outcome: DrillOutcome,
    },
}

impl Drill {
    /// How long the id of a removed canary graph stays reserved: enough for retries, without filling the state.
    pub const DEDUPE_WINDOW: Span = Span::from_secs(60);
}

impl State {
    /// The running drill, or the one that ended last.
    pub fn drill(&self) -> Option<&Drill> {
        self.core.drill.as_ref()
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
