//! Runs `when: failure` and `when: always` nodes by opening their [gates](crate::state::Gate). If a graph fails, these
//! nodes can still run; its other nodes are skipped or cancelled.

use antfarm_model::{GraphNo, NodeNo};
use antfarm_planted::{Bug, planted};

use super::Step;
use super::work::cost;
use crate::state::{Change, Edges, InstanceId, InstanceState, Instances, Shape, Task};

impl Step<'_> {
    /// If the instances have ended, counts them towards opening their node's gate. The instances must be identical.
    /// Call this once per change that can end an instance.
    pub(super) fn note_if_ended(&mut self, instances: &Instances) {
        let Instances { graph, node, start, len } = *instances;
        let Some(record) = self.state.graph(graph).filter(|record| !record.gates.is_empty()) else { return };
        let Some(state) = record.instance(node, start).filter(|first| first.has_ended()).map(|first| first.state)
        else {
            return;
        };
        let failed = matches!(state, InstanceState::Failed | InstanceState::Expired);
        let own = instances.range().take_while(|_| failed).map(|index| (node, index));
        let halted_by =
            record.stopped_by.filter(|_| !failed && state != InstanceState::Succeeded && record.forbids_start(node));
        self.advance_gate(graph, node, len, own.chain(halted_by.map(|id| (id.node, id.index))));
    }

    fn advance_gate(&mut self, graph: GraphNo, node: NodeNo, by: u32, failures: impl Iterator<Item = (NodeNo, u32)>) {
        let Some(record) = self.graph_mut(graph) else { return };
        let opened = record.gates.get_mut(node.0 as usize).is_some_and(|gate| gate.advance(by, failures));
        if opened && record.shape.has_successors(node) {
            self.defer(graph, Task::OpenGate { node, next: 0 });
        }
    }

    /// Notifies the successor at index `next` that the gate of `node` has opened.
    pub(super) fn pass_gate(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo, next: u32) {
        let Some(gate) = self.state.graph(graph).and_then(|record| record.gates.get(node.0 as usize)) else { return };
        let (failures, successors) = (gate.failures.clone(), shape.successors(node));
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

    /// Skips a `when: failure` node that has no upstream failure, and its dependents.
    pub(super) fn skip_untriggered(&mut self, graph: GraphNo, node: NodeNo) {
        self.mark_skipped(graph, node);
        let dependents = Task::Skip { node, edges: Edges::Any, only_results: false, next: 0 };
        self.spawn(graph, [Some(Task::Sweep { node, next: 0, change: Change::Skip }), Some(dependents)]);
    }

    /// Halts a failing graph: only its handlers (see `Shape::is_handler`) may still run, and the attempts of all other
    /// nodes are cancelled. Returns the task that skips those other nodes.
    pub(super) fn halt_graph(&mut self, by: InstanceId) -> Option<Task> {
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
        self.run_next(Task::Halt { next: next + 1 });
        if progress.unsettled > 0 && !shape.is_handler(node) {
            self.mark_skipped(graph, node);
            self.run_next(Task::Skip { node, edges: Edges::Any, only_results: false, next: 0 });
            self.sweep(graph, node, 0, Change::Halt);
        }
    }

    fn mark_skipped(&mut self, graph: GraphNo, node: NodeNo) {
        if let Some(progress) = self.graph_mut(graph).and_then(|record| record.progress_mut(node)) {
            progress.skipped = true;
        }
    }
}
