//! Tasks that follow a graph's edges to release or skip the successors of a finished instance.

use antfarm_model::{GraphNo, NodeNo};

use super::Step;
use crate::state::{Change, Edges, Instances, Settled, Shape, Successor, Task};

/// For an array node with more successors than this, the graph records that they were skipped, so that each further
/// failed instance does not visit them again.
const MAX_REVISITED: usize = 32;

impl Step<'_> {
    /// Counts instances as settled (no longer blocking), and returns the task that releases their successors. Unless
    /// `with_result` is set, successors that need a result stay blocked. Pass only one instance if a successor depends
    /// on individual instances of the node.
    pub(super) fn settle(&mut self, instances: &Instances, with_result: bool) -> Option<Task> {
        if with_result && self.withhold(instances) {
            return None;
        }
        self.settle_now(instances, with_result)
    }

    /// Like [`Step::settle`], even if a restored graph would defer it.
    pub(super) fn settle_now(&mut self, instances: &Instances, with_result: bool) -> Option<Task> {
        let Instances { graph, node, start, len } = *instances;
        let graph = self.graph_mut(graph)?;
        let progress = graph.progress_mut(node)?;
        progress.unsettled = progress.unsettled.saturating_sub(len);
        let settled = Settled { node, index: start, last: progress.unsettled == 0, with_result };
        settled.successors(graph.shape(), 0).next().map(|_| Task::Settle { settled, next: 0 })
    }

    pub(super) fn settle_successors(&mut self, graph: GraphNo, shape: &Shape, settled: Settled, next: u32) {
        let batch = self.batch_size();
        let Some(record) = self.graph_mut(graph) else { return };
        let mut successors = settled.successors(shape, next);
        let mut visited = 0;
        for successor in successors.by_ref().take(batch as usize) {
            visited += 1;
            if settled.satisfies(successor)
                && let Some(progress) = record.progress_mut(successor.node)
            {
                progress.unresolved = progress.unresolved.saturating_sub(1);
            }
        }
        self.charge(visited);
        if successors.next().is_some() {
            self.run_next(Task::Settle { settled, next: next + batch });
        } else {
            self.release_successor(graph, shape, settled, 0);
        }
    }

    pub(super) fn release_successor(&mut self, graph: GraphNo, shape: &Shape, settled: Settled, next: u32) {
        let (of_node, of_instance) = settled.lists(shape);
        let mut successors = of_node.iter().chain(of_instance);
        let Some(successor) = successors.nth(next as usize) else { return };
        if successors.next().is_some() {
            self.run_next(Task::Release { settled, next: next + 1 });
        }
        // If a successor depends on both the whole node and this instance, it appears in both lists. Resolve it only
        // once, from `of_instance`.
        let again = of_instance.binary_search_by_key(&successor.node, |other| other.node);
        let comes_again = (next as usize) < of_node.len() && again.is_ok_and(|at| settled.satisfies(&of_instance[at]));
        if settled.satisfies(successor) && !comes_again {
            self.resolve_node(graph, shape, successor.node);
        }
    }

    pub(super) fn skip_dependents(
        &mut self,
        graph: GraphNo,
        shape: &Shape,
        node: NodeNo,
        index: u32,
        only_results: bool,
    ) {
        let is_array = shape.instances(node) > 1 || shape.expands(node);
        let is_costly = is_array && shape.successors_of_all(node).len() > MAX_REVISITED;
        if !is_costly
            || self.graph_mut(graph).is_some_and(|graph| graph.checkpoint.skipped.insert((node, only_results)))
        {
            self.run_next(Task::Skip { node, edges: Edges::WholeNode, only_results, next: 0 });
        }
        if shape.has_successors_of_one(node) {
            self.run_next(Task::Skip { node, edges: Edges::Instance(index), only_results, next: 0 });
        }
    }

    pub(super) fn skip_successor(
        &mut self,
        graph: GraphNo,
        shape: &Shape,
        node: NodeNo,
        edges: Edges,
        only_results: bool,
        next: u32,
    ) {
        let successors = match edges {
            Edges::Any => shape.successors(node),
            Edges::WholeNode => shape.successors_of_all(node),
            Edges::Instance(index) => shape.successors_of_one(node, index),
        };
        let Some(successor) = successors.iter().nth_back(next as usize) else { return };
        if (next as usize) + 1 < successors.len() {
            self.run_next(Task::Skip { node, edges, only_results, next: next + 1 });
        }
        if successor.conditional || (only_results && !successor.needs_result) {
            return;
        }
        let node = successor.node;
        let Some(progress) = self.graph_mut(graph).and_then(|graph| graph.progress_mut(node)) else { return };
        if progress.unresolved == 0 || std::mem::replace(&mut progress.skipped, true) {
            return; // already resolved or skipped
        }
        if shape.has_successors(node) {
            self.run_next(Task::Skip { node, edges: Edges::Any, only_results: false, next: 0 });
        }
        self.sweep(graph, node, 0, Change::Skip);
    }
}

impl Settled {
    /// The successors that wait for the whole node (only if this is its last unsettled instance), and the successors
    /// that wait for this instance.
    fn lists(self, shape: &Shape) -> (&[Successor], &[Successor]) {
        let of_node = if self.last { shape.successors_of_all(self.node) } else { &[] };
        (of_node, shape.successors_of_one(self.node, self.index))
    }

    fn successors(self, shape: &Shape, from: u32) -> impl Iterator<Item = &Successor> {
        let (of_node, of_instance) = self.lists(shape);
        of_node.iter().chain(of_instance).skip(from as usize)
    }

    fn satisfies(self, successor: &Successor) -> bool {
        !successor.conditional && (self.with_result || !successor.needs_result)
    }
}
