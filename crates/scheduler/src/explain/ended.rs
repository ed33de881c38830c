//! Explains instances in a final state.

use antfarm_model::{NodeNo, OnDeadline, When};

use super::View;
use super::reason::{Cause, Reason};
use crate::state::{GraphPhase, GraphState, InstanceId, InstanceState, VerdictKind};

/// Maximum length of a chain of skipped nodes that is followed back to its cause.
const MAX_STEPS: usize = 1_000;

impl View<'_> {
    pub(super) fn succeeded(&self) -> Reason {
        let last = self.instance.closed.last();
        let decided = last.and_then(|last| last.decided.as_deref());
        let decided = decided.filter(|decided| decided.verdict == VerdictKind::Succeed);
        Reason::Succeeded {
            forager: last.and_then(|last| self.state.forager(last.forager)).map(|forager| forager.name.clone()),
            decided_by: decided.map(|decided| decided.by.to_string()),
        }
    }

    /// Why the whole graph ended.
    pub(super) fn end_of_graph(&self) -> Cause {
        match (self.graph.phase, self.graph.stopped_by) {
            (GraphPhase::Stopped(GraphState::Cancelled), _) => Cause::GraphCancelled,
            (_, Some(id)) => self.node(id, true),
            (_, None) => Cause::Unknown,
        }
    }

    /// Finds why an instance was skipped, by following the chain of skipped nodes back to its start.
    pub(super) fn skipped(&self) -> Cause {
        if self.instance.state != InstanceState::Skipped {
            return self.end_of_graph(); // the graph ended before this node could start
        }
        let mut node = self.id.node;
        for _ in 0..MAX_STEPS {
            let shape = self.graph.shape();
            if shape.when(node) == When::Failure {
                return Cause::NoFailure(shape.node(node).map(|spec| spec.id.to_owned()).unwrap_or_default());
            }
            match self.without_result(node) {
                Some((before, InstanceState::Skipped)) => node = before.node,
                Some((id, _)) => return self.node(id, false),
                None if self.graph.stopped_by.is_some() => return self.end_of_graph(),
                None => break,
            }
        }
        Cause::Unknown
    }

    /// The node's first dependency that failed or expired, or else the first that was skipped.
    fn without_result(&self, node: NodeNo) -> Option<(InstanceId, InstanceState)> {
        let shape = self.graph.shape();
        let continues = shape.graph().on_deadline == OnDeadline::Continue;
        let mut skipped = None;
        for (of, needs_result) in shape.node(node)?.dependencies() {
            let count = self.graph.instance_count(of.node);
            for index in of.index.map_or(0..count, |index| index..index + 1) {
                let id = InstanceId { graph: self.id.graph, node: of.node, index };
                match self.graph.instance(of.node, index)?.state {
                    InstanceState::Expired if continues && !needs_result => {}
                    ended @ (InstanceState::Failed | InstanceState::Expired) => return Some((id, ended)),
                    InstanceState::Skipped => {
                        skipped.get_or_insert((id, InstanceState::Skipped));
                    }
                    InstanceState::Waiting
                    | InstanceState::Ready
                    | InstanceState::Assigned
                    | InstanceState::Running
                    | InstanceState::Succeeded
                    | InstanceState::Cancelled
                    | InstanceState::NeedsDecision => {}
                }
            }
        }
        skipped
    }

    fn node(&self, id: InstanceId, ended_graph: bool) -> Cause {
        let state = self.graph.instance(id.node, id.index).map(|one| one.state).unwrap_or_default();
        Cause::Node { name: self.name(id), state, ended_graph }
    }
}
