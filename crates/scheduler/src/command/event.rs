//! The events that `apply` emits for watchers.

use std::sync::Arc;

use antfarm_model::{DrillId, Fence, ForagerNo, GraphNo, Name};

use super::access::AccessEvent;
use crate::state::{
    Attempts, DrillOutcome, ForagerState, GraphState, InstanceState, Instances, RejectReason, ScheduleEvent,
};

/// One change of the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A graph was submitted or changed state.
    Graph {
        /// The graph.
        graph: GraphNo,
        /// The new state.
        state: GraphState,
        /// Whether the graph has finished.
        finished: bool,
    },
    /// A graph was removed.
    GraphRemoved {
        /// The graph.
        graph: GraphNo,
        /// The graph's id.
        id: Name,
    },
    /// Instances changed state.
    Instances {
        /// The affected instances.
        instances: Instances,
        /// The instances' previous state.
        from: InstanceState,
        /// The instances' new state.
        state: InstanceState,
        /// The attempt that caused the change, if any.
        attempt: Option<(ForagerNo, Fence)>,
    },
    /// A forager rejected attempts.
    Rejected {
        /// The forager.
        forager: ForagerNo,
        /// The rejected attempts.
        attempts: Attempts,
        /// How many of the rejected attempts were open.
        number: u32,
        /// The forager's reason.
        reason: RejectReason,
    },
    /// A forager changed state or registered again.
    Forager {
        /// The forager.
        forager: ForagerNo,
        /// The new state.
        state: ForagerState,
    },
    /// A lost or stopped forager was removed from the registry.
    ForagerForgotten {
        /// The forager.
        forager: ForagerNo,
        /// The forager's name.
        name: Name,
    },
    /// A tool's manifest was set or deleted.
    Tool {
        /// The tool.
        name: Name,
    },
    /// A drill started or ended.
    Drill {
        /// The drill.
        id: DrillId,
        /// A human-readable description.
        plan: Arc<str>,
        /// How the drill ended; `None` if it has just started.
        outcome: Option<DrillOutcome>,
    },
    /// A token or a revocation changed.
    Access(AccessEvent),
    /// A schedule changed, or some of its runs were started or skipped.
    Schedule {
        /// The schedule.
        id: Name,
        /// The change to the schedule.
        change: ScheduleEvent,
    },
    /// Attributes the following events to the token with this name, up to `Author(None)` in the same entry.
    Author(Option<Name>),
}
