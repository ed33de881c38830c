//! Finds the instances in `needs_decision` that hold up a node with `when`.

use std::collections::BTreeSet;

use antfarm_model::{NodeNo, When};

use super::View;
use crate::state::{Child, InstanceId, InstanceState};

impl View<'_> {
    /// Puts the upstream instances that need a decision before the names of the `unresolved` dependencies.
    pub(super) fn with_undecided(&self, mut unresolved: Vec<String>) -> Vec<String> {
        let is_conditional = self.graph.shape().when(self.id.node) != When::Success;
        if !is_conditional || unresolved.is_empty() || self.graph.counts().of(InstanceState::NeedsDecision) == 0 {
            return unresolved;
        }
        let undecided: BTreeSet<String> =
            self.unended_upstream().into_iter().flat_map(|node| self.undecided(node)).collect();
        unresolved.retain(|name| !undecided.contains(name));
        undecided.iter().map(|name| format!("{name} (needs `antfarm node decide`)")).chain(unresolved).collect()
    }

    /// The upstream nodes whose gates are closed, also in sub-graphs. Takes time linear in the graph.
    fn unended_upstream(&self) -> BTreeSet<NodeNo> {
        let shape = self.graph.shape();
        let dependencies = |node| shape.node(node).into_iter().flat_map(|spec| spec.needs()).map(|of| of.node);
        let (mut found, mut unvisited) = (BTreeSet::new(), dependencies(self.id.node).collect::<Vec<_>>());
        while let Some(node) = unvisited.pop() {
            if self.graph.gates.get(node.0 as usize).is_none_or(|gate| gate.pending > 0) && found.insert(node) {
                let items = if shape.options(node).sub_graph().is_some() { self.graph.instance_count(node) } else { 0 };
                let children = (0..items).filter_map(|index| shape.child_of(node, index));
                unvisited.extend(dependencies(node).chain(children.flat_map(Child::nodes)));
            }
        }
        found
    }

    /// The names of the node's instances that need a decision.
    fn undecided(&self, node: NodeNo) -> impl Iterator<Item = String> {
        let needs_decision =
            move |index| self.graph.instance(node, index).is_some_and(|one| one.state == InstanceState::NeedsDecision);
        let runs = self.graph.equal_ranges(&self.graph.all_of(node)).filter(move |run| needs_decision(run.start));
        runs.flat_map(|run| run.start..run.start + run.len)
            .map(move |index| self.name(InstanceId { node, index, ..self.id }))
    }
}
