//! Queries about the use of tool limits.

use antfarm_model::{Elapsed, GraphNo, NodeNo, ToolNo};

use super::State;
use crate::state::{GraphRecord, ToolUsage};

impl State {
    /// The attempt counts of a tool, if it has limits.
    pub fn tool_usage(&self, name: &str) -> Option<ToolUsage> {
        self.index.throttle.usage.get(self.index.tools.get(name)?).copied()
    }

    /// The first time after `now` at which a rate limit allows an attempt that it currently blocks.
    pub fn next_permit_after(&self, now: Elapsed) -> Option<Elapsed> {
        self.index.throttle.next_after(now)
    }

    pub(crate) fn has_rate(&self, tool: ToolNo) -> bool {
        self.core.limiter(tool).is_some_and(|limiter| limiter.limits.rate.is_some())
    }

    /// Whether the node's tool has a rate limit.
    #[doc(hidden)]
    pub fn node_has_rate(&self, graph: GraphNo, node: NodeNo) -> bool {
        self.graph(graph).is_some_and(|record| self.has_rate(record.shape().tool(node).tool))
    }

    /// Whether attempts of a node must start as soon as they reach a forager, and so are never prefetched. This holds
    /// for irrevocable and rate-limited tools, and for nodes with a request.
    pub fn needs_slot(&self, graph: GraphNo, node: NodeNo) -> bool {
        let shape = self.graph(graph).map(GraphRecord::shape);
        shape.is_some_and(|shape| {
            shape.is_irrevocable(node) || self.has_rate(shape.tool(node).tool) || shape.request(node).is_some()
        })
    }

    /// Whether the leader gives a node only free slots. Large arguments take long to send, however quick the tool is,
    /// so a queue of them would delay the forager's other work.
    pub(crate) fn is_never_prefetched(&self, graph: GraphNo, node: NodeNo) -> bool {
        self.needs_slot(graph, node) || self.graph(graph).is_some_and(|graph| graph.large_arguments.contains_key(&node))
    }
}
