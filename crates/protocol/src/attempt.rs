//! The id by which messages refer to an attempt.

use std::fmt;

use antfarm_model::{Attacher, Fence, GraphNo, Name, NodeNo};
use serde::{Deserialize, Serialize};

/// Identifies an attempt. Two ids match only if all fields are equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AttemptRef {
    /// The graph's number.
    pub graph: GraphNo,
    /// The node's number within its graph.
    pub node: NodeNo,
    /// The instance's index, or 0 if the node is not an array.
    pub index: u32,
    /// The fencing token.
    pub fence: Fence,
}

impl AttemptRef {
    /// The attempt as the names of its attachments have it.
    #[doc(hidden)]
    pub const fn attacher(self) -> Attacher {
        Attacher { node: self.node, index: self.index, fence: self.fence }
    }

    /// The default idempotency key, `graph@submission-index/node[/index]`.
    pub(crate) fn idempotency_key(self, graph_id: &Name, node_id: &Name, is_array: bool) -> String {
        let Self { graph, index, .. } = self;
        if is_array { format!("{graph_id}@{graph}/{node_id}/{index}") } else { format!("{graph_id}@{graph}/{node_id}") }
    }

    /// Whether `next` is the next instance of the same node, with the same fence.
    pub(crate) fn is_followed_by(&self, next: &Self) -> bool {
        self.index.checked_add(1).is_some_and(|index| Self { index, ..*self } == *next)
    }
}

impl fmt::Display for AttemptRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}/n{}[{}]#{}", self.graph, self.node, self.index, self.fence)
    }
}
