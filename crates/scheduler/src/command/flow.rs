//! The commands about conditions, sub-graphs, approvals and the memory of graphs.

use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo};
use serde::{Deserialize, Serialize};

use crate::state::InstanceId;

/// A command that steers a graph. Each `run` is the [run](crate::GraphRecord::run) that the command was made for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlowCommand {
    /// The leader's verdict on an `if`. Refused unless the node or the item waits for one.
    Verdict {
        /// The graph.
        graph: GraphNo,
        /// The graph's run.
        run: u32,
        /// The node.
        node: NodeNo,
        /// The instance, if the condition reads `item`.
        item: Option<u32>,
        /// The condition's value, or why it has none.
        verdict: Result<bool, Arc<str>>,
    },
    /// Starts the child of an instance. Refused unless the instance waits for that, so a child starts once.
    StartChild {
        /// The instance of the node with `graph`.
        instance: InstanceId,
        /// The graph's run.
        run: u32,
        /// The encoded sub-graph with its parameters substituted, or why there is none.
        child: Result<Arc<[u8]>, Arc<str>>,
    },
    /// Approves or rejects an instance. An identical repeat succeeds and changes nothing.
    Answer {
        /// The instance of the node with `approval`.
        instance: InstanceId,
        /// The graph's run.
        run: u32,
        /// The result as JSON, or `None` to reject.
        value: Option<Arc<str>>,
        /// Who answers.
        by: Arc<str>,
        /// The reason, which may be empty.
        why: Arc<str>,
    },
    /// Keeps this entry from running the tasks of graphs that have no room to grow. They stay in the backlog.
    Defer {
        /// The graphs.
        graphs: Vec<GraphNo>,
    },
    /// Fails a graph that cannot fit into the queens' memory, whatever its `on_failure`. Refused while it has an open
    /// attempt.
    Outgrown {
        /// The instance that fails with the reason: an unstarted one, or one whose child is about to end.
        instance: InstanceId,
        /// The graph's run.
        run: u32,
        /// The leader's estimate of the graph's final size, in bytes.
        needed: u64,
        /// `limits.state_bytes`.
        limit: u64,
    },
}

impl FlowCommand {
    /// An upper bound on the command's encoded size in bytes.
    pub fn size(&self) -> usize {
        48 + match self {
            Self::Verdict { verdict: Err(why), .. } | Self::StartChild { child: Err(why), .. } => why.len(),
            Self::StartChild { child: Ok(encoded), .. } => encoded.len(),
            Self::Answer { value, by, why, .. } => value.as_deref().map_or(0, str::len) + by.len() + why.len(),
            Self::Defer { graphs } => 9 * graphs.len(),
            Self::Verdict { .. } | Self::Outgrown { .. } => 0,
        }
    }
}
