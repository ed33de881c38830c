//! Indexes the irrevocable instances whose attempt was closed without proof that its program has ended.
//!
//! From feature level 3, these instances count against `max_concurrent` and `max_parallel` until the end is reported or
//! an operator decides.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{GraphNo, NodeNo, ToolNo};

use crate::collections::{of_map, of_set};
use crate::state::{Core, GraphRecord, Instance, InstanceId, InstanceState, Instances};

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Unproven {
    indexes: BTreeMap<(GraphNo, NodeNo), BTreeSet<u32>>,
    by_tool: BTreeMap<ToolNo, u32>,
    by_graph: BTreeMap<GraphNo, u32>,
}

impl Unproven {
    /// Recomputes the index. O(graphs), plus the irrevocable instances of graphs that need a decision.
    pub(crate) fn rebuild(core: &Core) -> Self {
        let mut unproven = Self::default();
        let needs_decision = |graph: &GraphRecord| graph.counts.of(InstanceState::NeedsDecision) > 0;
        for graph in core.graphs.values().filter(|graph| core.counts_lingering() && needs_decision(graph)) {
            for (node, _) in graph.shape.nodes().filter(|(node, _)| graph.shape.is_irrevocable(*node)) {
                unproven.recount(graph, &graph.all_of(node));
            }
        }
        unproven
    }

    /// Adds or removes each of these instances according to its state.
    pub(crate) fn recount(&mut self, graph: &GraphRecord, instances: &Instances) {
        let node = instances.node;
        let indexes = self.indexes.entry((graph.no, node)).or_default();
        let (mut added, mut removed) = (0, 0);
        for index in instances.range() {
            if graph.instance(node, index).is_some_and(Instance::may_still_run) {
                added += u32::from(indexes.insert(index));
            } else {
                removed += u32::from(indexes.remove(&index));
            }
        }
        if indexes.is_empty() {
            self.indexes.remove(&(graph.no, node));
        }
        adjust(&mut self.by_tool, graph.shape.tool(node).tool, added, removed);
        // After a restore, a `for_each` node whose list is not computed yet must not count against `max_parallel`: the
        // graph has to run to compute the list before an operator can decide the items.
        if !graph.lacks_list(node) {
            adjust(&mut self.by_graph, graph.no, added, removed);
        }
    }

    pub(crate) fn of_tool(&self, tool: ToolNo) -> u32 {
        self.by_tool.get(&tool).copied().unwrap_or(0)
    }

    pub(crate) fn of_graph(&self, graph: GraphNo) -> u32 {
        self.by_graph.get(&graph).copied().unwrap_or(0)
    }

    /// The instances of the nodes that `includes` selects, in order.
    pub(crate) fn instances(&self, includes: impl Fn(GraphNo, NodeNo) -> bool) -> impl Iterator<Item = InstanceId> {
        let nodes = self.indexes.iter().filter(move |((graph, node), _)| includes(*graph, *node));
        nodes.flat_map(|(&(graph, node), indexes)| indexes.iter().map(move |&index| InstanceId { graph, node, index }))
    }

    pub(crate) fn bytes(&self) -> usize {
        let indexes = of_map(&self.indexes) + self.indexes.values().map(of_set).sum::<usize>();
        indexes + of_map(&self.by_tool) + of_map(&self.by_graph)
    }
}

fn adjust<K: Ord + Copy>(counts: &mut BTreeMap<K, u32>, key: K, added: u32, removed: u32) {
    let count = counts.remove(&key).unwrap_or(0) + added - removed;
    counts.extend((count > 0).then_some((key, count)));
}
