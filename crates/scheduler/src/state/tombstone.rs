//! The record of a removed graph, kept while its id stays reserved.

use std::sync::Arc;

use antfarm_model::{Elapsed, GraphNo, OnDeadline, OnFailure, WallTime};

use super::graph::{Counts, GraphRecord, GraphState};

/// A graph without its nodes and results: enough to recognize a resubmission and to answer it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct GraphSummary {
    /// The submission number.
    pub no: GraphNo,
    /// The digest of the canonical form.
    pub digest: [u8; 32],
    /// The graph's state.
    pub state: GraphState,
    /// The number of instances in each state.
    pub counts: Counts,
    /// The submission time.
    pub submitted_at: WallTime,
    /// The completion time.
    pub finished_at: Option<WallTime>,
    /// How a failed node affects the graph.
    pub on_failure: OnFailure,
    /// How an expired node affects the graph.
    pub on_deadline: OnDeadline,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tombstone {
    pub(crate) until: Elapsed,
    /// The removed graph's summary; `None` if the graph was removed at feature level 1.
    pub(crate) summary: Option<Arc<GraphSummary>>,
}

impl GraphRecord {
    /// Summarizes the graph in O(1).
    pub fn summary(&self) -> GraphSummary {
        let spec = self.shape().graph();
        GraphSummary {
            no: self.no,
            digest: self.digest,
            state: self.state(),
            counts: self.counts(),
            submitted_at: self.submitted_at,
            finished_at: self.finished_at.map(|(wall, _)| wall),
            on_failure: spec.on_failure,
            on_deadline: spec.on_deadline,
        }
    }
}
