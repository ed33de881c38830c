//! Runs `when: failure` and `when: always` nodes by opening their [gates](crate::state::Gate). If a graph fails, these
//! nodes can still run; its other nodes are skipped or cancelled.

use antfarm_model::{GraphNo, NodeNo, OnDeadline, OnFailure};
use antfarm_planted::{Bug, planted};

use super::Step;
use super::work::cost;
use crate::state::{Change, Edges, Halt, Instance, InstanceId, InstanceState, Instances, Shape, Task};

impl Step<'_> {
    /// If the instances have ended, counts them towards opening their node's gate. The instances must be identical.
    /// Call this once per change that can end an instance.
    pub(super) fn note_if_ended(&mut self, instances: &Instances) {
        let Instances { graph, node, start, len } = *instances;
        let Some(record) = self.state.graph(graph).filter(|record| !record.gates.is_empty()) else { return };
        let Some(first) = record.instance(node, start).filter(|first| first.has_ended()) else { return };
        let failed = matches!(first.state, InstanceState::Failed | InstanceState::Expired)
            && (!first.is_done() || planted(Bug::OptionalFailureCounts));
        let own = instances.range().take_while(|_| failed).map(|index| (node, index));
        let halted_by = match record.halt(node) {
            _ if failed || first.is_done() => None,
            _ if !self.is_active(graph) => record.stopped_by.map(|id| (id.node, id.index)),
            Some(Halt::Failure(by)) => Some(by),
            Some(Halt::Cleanup) | None => None,
        };
        self.advance_gate(graph, node, len, own.chain(halted_by));
    }

    fn advance_gate(&mut self, graph: GraphNo, node: NodeNo, by: u32, failures: impl Iterator<Item = (NodeNo, u32)>) {
        let Some(record) = self.graph_mut(graph) else { return };
        let opened = record.gates.get_mut(node.0 as usize).is_some_and(|gate| gate.advance(by, failures));
        let shape = &record.shape;
        if opened && (shape.has_successors(node) || shape.owner(node).is_some() || defers_halt(shape, node)) {
            self.defer(graph, Task::OpenGate { node, next: 0 });
        }
    }

    /// Notifies the successor at index `next` that the gate of `node` has opened.
    pub(super) fn pass_gate(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo, next: u32) {
        let Some(gate) = self.state.graph(graph).and_then(|record| record.gates.get(node.0 as usize)) else { return };
        let (failures, successors) = (gate.failures.clone(), shape.successors(node));
        if next == 0 {
            self.halt_after_items(graph, shape, node);
            self.count_ended_node(graph, shape, node);
        }
        let Some(successor) = successors.get(next as usize) else { return };
        if (next as usize) + 1 < successors.len() {
            self.run_next(Task::OpenGate { node, next: next + 1 });
        }
        self.charge(cost::STEP + failures.len());
        self.advance_gate(graph, successor.node, 1, failures.into_iter());
        if successor.conditional
            && let Some(progress) = self.graph_mut(graph).and_then(|record| record.progress_mut(successor.node))
        {
            progress.unresolved =
                if planted(Bug::HandlerStartsEarly) { 0 } else { progress.unresolved.saturating_sub(1) };
            self.resolve_node(graph, shape, successor.node);
        }
    }

    /// Applies the `fail_graph` policy that [`defers_halt`] has put off, now that all items have ended.
    fn halt_after_items(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo) {
        let Some(record) = self.state.graph(graph).filter(|_| defers_halt(shape, node)) else { return };
        let (on_failure, on_deadline) = shape.policies(node);
        let halts = |one: &Instance| {
            let failed = one.state == InstanceState::Failed && on_failure == OnFailure::FailGraph;
            !one.is_done() && (failed || (one.state == InstanceState::Expired && on_deadline == OnDeadline::FailGraph))
        };
        let all = record.all_of(node);
        let by = all.iter().find(|id| record.instance(node, id.index).is_some_and(halts));
        self.charge(all.len as usize / cost::BULK);
        let halt = by.and_then(|by| self.halt_graph(shape, by));
        self.spawn(graph, [halt]);
    }

    /// Skips a node whose `when` or `if` is not met, and its dependents.
    pub(super) fn skip_untriggered(&mut self, graph: GraphNo, node: NodeNo) {
        self.mark_skipped(graph, node);
        let dependents = Task::Skip { node, edges: Edges::Any, only_results: false, next: 0 };
        self.spawn(graph, [Some(Task::Sweep { node, next: 0, change: Change::Skip }), Some(dependents)]);
    }

    /// Halts a failing graph or child: only its handlers (see `Shape::is_handler`) may still run, and the attempts of all other
    /// nodes are cancelled. Returns the task that skips those other nodes.
    pub(super) fn halt_graph(&mut self, shape: &Shape, by: InstanceId) -> Option<Task> {
        if let Some(child) = shape.owner(by.node).filter(|_| self.is_active(by.graph)) {
            let progress = self.graph_mut(by.graph)?.children.get_mut(child.no as usize)?;
            return (!std::mem::replace(&mut progress.halted, true)).then(|| Task::Halt { next: child.first().0 });
        }
        if !self.is_active(by.graph) || self.state.graph(by.graph)?.stopped_by.is_some() {
            return None;
        }
        self.graph_mut(by.graph)?.stopped_by = Some(by);
        self.cancel_blocked_attempts(by.graph);
        Some(Task::Halt { next: 0 })
    }

    pub(super) fn halt_node(&mut self, graph: GraphNo, shape: &Shape, next: u32) {
        let node = NodeNo(next);
        let Some(progress) = self.state.graph(graph).and_then(|record| record.progress(node).copied()) else { return };
        if !shape.is_boundary(next + 1) {
            self.run_next(Task::Halt { next: next + 1 });
        }
        if let Some(halt) =
            self.state.graph(graph).and_then(|record| record.halt(node)).filter(|_| progress.unsettled > 0)
        {
            self.mark_skipped(graph, node);
            if halt != Halt::Cleanup {
                self.run_next(Task::Skip { node, edges: Edges::Any, only_results: false, next: 0 });
            }
            self.sweep(graph, node, 0, Change::Halt);
        }
    }

    fn mark_skipped(&mut self, graph: GraphNo, node: NodeNo) {
        if let Some(progress) = self.graph_mut(graph).and_then(|record| record.progress_mut(node)) {
            progress.skipped = true;
        }
    }
}

/// Whether `fail_graph` waits for all of the node's instances. Each item goes through a sub-graph by itself, so a failed
/// one must not stop the others.
pub(super) fn defers_halt(shape: &Shape, node: NodeNo) -> bool {
    shape.options(node).sub_graph().is_some() && shape.has_items(node) && !planted(Bug::ItemHaltsOthers)
}
