//! Warns about a node that runs although an optional approval in its `after` is rejected.
//!
//! The document's lint covers the other ways to depend on such an approval, and leaves these nodes out.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Fault, GraphDefinition, NodeDefinition, NodeNo, SubGraph, When};

/// How many dependencies of one graph are followed to find the nodes that read an answer. Beyond that, only a node's
/// own condition prevents its warning.
const MAX_FOLLOWED: usize = 1_000_000;

impl GraphDefinition {
    pub(super) fn approval_warnings(&self) -> impl Iterator<Item = Fault> {
        let numbered = (0..).map(NodeNo).zip(&self.nodes);
        let optional: BTreeMap<_, _> = numbered.filter(|(_, node)| node.tolerates_rejection()).collect();
        let mut budget = MAX_FOLLOWED;
        self.nodes.iter().filter(|node| node.when == When::Success && node.for_each.is_none()).filter_map(move |node| {
            let mut approvals = node.after.iter().filter_map(|of| optional.get_key_value(&of.node));
            let (_, approval) = approvals.find(|(no, _)| !self.is_guarded(node, **no, &mut budget))?;
            let message = ignored_rejection(approval.id.as_str(), approval.sub_graph().is_some(), !approval.is_plain());
            Some(Fault { path: format!("nodes.{}.after", node.id), position: None, message })
        })
    }

    /// Whether the answer is read by the node, or by an earlier one that the node is skipped with.
    fn is_guarded(&self, node: &NodeDefinition, approval: NodeNo, budget: &mut usize) -> bool {
        let (mut unvisited, mut seen) = (vec![node], BTreeSet::new());
        while let Some(node) = unvisited.pop() {
            if node.reads(approval) {
                return true;
            }
            for place in node.predecessors().take(if node.when == When::Success { *budget } else { 0 }) {
                *budget -= 1;
                unvisited.extend(seen.insert(place).then(|| &self.nodes[place]));
            }
        }
        false
    }
}

impl NodeDefinition {
    /// Whether the node is optional, and either is an approval or has one in its sub-graph.
    fn tolerates_rejection(&self) -> bool {
        let Some(options) = self.options.as_ref().filter(|options| options.optional) else { return false };
        options.approval().is_some() || options.sub_graph().is_some_and(SubGraph::has_required_approval)
    }

    /// Whether its `if` or its `for_each` reads the result of `other`.
    fn reads(&self, other: NodeNo) -> bool {
        let condition = self.options.as_ref().and_then(|options| options.condition.as_ref());
        condition.is_some_and(|condition| condition.results.iter().any(|(_, node)| *node == other))
            || self.for_each.as_ref().and_then(|list| list.source()).is_some_and(|of| of.node == other)
    }
}

/// The warning for a node that follows the optional node `name`.
pub(crate) fn ignored_rejection(name: &str, has_sub_graph: bool, has_items: bool) -> String {
    let advice = if has_sub_graph { " in its sub-graph; give that a result, and add" } else { "; add" };
    let test = if has_items { ".all(it, it != null)" } else { " != null" };
    format!(
        "{name:.128} is optional, so this node also runs after a rejection{advice} if: results[\"{name:.128}\"]{test}"
    )
}
