//! Explains instances in a final state.

use antfarm_model::{NodeNo, OnDeadline, When};

use super::View;
use super::reason::{Cause, Reason};
use crate::state::{GraphPhase, GraphState, Halt, Instance, InstanceId, InstanceState, Stage, VerdictKind};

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

    /// Why the whole graph ended, or the child that the instance belongs to.
    pub(super) fn end_of_graph(&self) -> Cause {
        let of_graph = self.graph.stopped_by.map(|id| Halt::Failure((id.node, id.index)));
        match (self.graph.phase, self.graph.halt(self.id.node).or(of_graph)) {
            (GraphPhase::Stopped(GraphState::Cancelled), _) | (_, Some(Halt::Cleanup)) => Cause::GraphCancelled,
            (_, Some(Halt::Failure((node, index)))) => self.node(InstanceId { node, index, ..self.id }, true),
            (_, None) => Cause::Unknown,
        }
    }

    /// Finds why an instance was skipped, by following the chain of skipped nodes back to its start.
    pub(super) fn skipped(&self) -> Cause {
        if self.instance.state != InstanceState::Skipped {
            return self.end_of_graph(); // the graph ended before this node could start
        }
        let InstanceId { mut node, mut index, .. } = self.id;
        let (mut join, mut without_success) = (None, None);
        for _ in 0..MAX_STEPS {
            let shape = self.graph.shape();
            if let Some(cause) = self.declined(node, index, join) {
                return self.for_join(without_success, cause);
            }
            let gate = self.graph.gates.get(node.0 as usize).filter(|_| shape.options(node).none_failed);
            if let Some(&(node, index)) = gate.and_then(|gate| gate.failures.first()) {
                return self.node(InstanceId { node, index, ..self.id }, false);
            }
            if shape.when(node) == When::Failure {
                return Cause::NoFailure(shape.node(node).map_or_default(|spec| spec.id.to_owned()));
            }
            let lacks_success = self.graph.lacks_success(node);
            without_success = without_success.or(lacks_success.then_some(node));
            match self.without_result(node, lacks_success) {
                Some((before, InstanceState::Skipped)) => {
                    if shape.options(node).any_succeeded {
                        join = None;
                    } else if shape.node(node).is_some_and(|spec| spec.needs().any(|of| of.node != before.node)) {
                        join = Some(node);
                    }
                    (node, index) = (before.node, before.index);
                }
                Some((id, _)) if self.graph.instance(id.node, id.index).is_some_and(Instance::is_done) => {
                    return self.for_join(without_success, self.node(id, false));
                }
                Some((id, _)) => return self.node(id, false),
                None => return self.end_of_graph(),
            }
        }
        Cause::Unknown
    }

    /// Makes the cause an example if it led through a join of which no dependency succeeded.
    fn for_join(&self, join: Option<NodeNo>, cause: Cause) -> Cause {
        match join.and_then(|join| self.graph.shape().node(join)) {
            Some(join) => Cause::NoSuccess { join: join.id.to_owned(), example: Box::new(cause) },
            None => cause,
        }
    }

    /// The node's first dependency that failed or expired, or else the first that was skipped. An optional one counts
    /// only for a join that `lacks_success`.
    fn without_result(&self, node: NodeNo, lacks_success: bool) -> Option<(InstanceId, InstanceState)> {
        let shape = self.graph.shape();
        let mut skipped = None;
        for (of, needs_result) in shape.node(node)?.dependencies() {
            let count = self.graph.instance_count(of.node);
            let continues = shape.policies(of.node).1 == OnDeadline::Continue && !shape.has_guards(node);
            let is_filter = of.index.is_none() && !self.graph.is_declined(of.node);
            for index in of.index.map_or(0..count, |index| index..index + 1) {
                let id = InstanceId { graph: self.id.graph, node: of.node, index };
                let instance = self.graph.instance(of.node, index)?;
                match instance.state {
                    // A kept instance passes on what skipped its node.
                    _ if self.graph.is_unreleased(of.node, index) => {
                        skipped.get_or_insert((id, InstanceState::Skipped));
                    }
                    _ if instance.stage == Stage::Tolerated && lacks_success => {
                        return Some((id, instance.state));
                    }
                    _ if instance.is_done() || (is_filter && instance.stage == Stage::Filtered) => {}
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
        let state = self.graph.instance(id.node, id.index).map_or_default(|one| one.state);
        Cause::Node { name: self.name(id), state, ended_graph }
    }
}
