//! Enforces dependency order and deadlines in a restored graph, whose instances the previous cluster may have run.

use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo};
use antfarm_planted::{Bug, planted};

use super::work::cost;
use super::{Answer, Step};
use crate::command::{PassedDeadlines, Refusal};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{Anchor, ConditionState, InstanceId, InstanceState, Instances, Shape, Task};

impl Step<'_> {
    /// Whether the graph was submitted before the latest restore. Always `false` at feature level 2, whose logs must
    /// replay without this module's rules.
    pub(super) fn is_restored(&self, graph: GraphNo) -> bool {
        self.state.is_from_backup(graph) && self.state.follows(Rule::RestoredGraphs)
    }

    /// Whether a node waits for no dependency, verdict or `not_before`.
    fn may_start(&self, graph: GraphNo, node: NodeNo) -> bool {
        self.state.graph(graph).is_some_and(|record| {
            let not_before = record.shape().node(node).and_then(|spec| spec.not_before);
            record.is_reached(node) && not_before.is_none_or(|moment| moment <= self.wall())
        })
    }

    /// In a restored graph, defers releasing the successors of succeeded instances while their own node still waits for
    /// a dependency or `not_before`. Returns whether the release was deferred.
    pub(super) fn withhold(&mut self, instances: &Instances) -> bool {
        let Instances { graph, node, .. } = *instances;
        if !self.is_restored(graph) || self.may_start(graph, node) || planted(Bug::RestoreIgnoresOrder) {
            return false;
        }
        let Some(record) = self.graph_mut(graph) else { return false };
        record.continuation_mut().withhold(node, instances.range());
        // A failed evaluation leaves no verdict, so only another evaluation can release these instances.
        if record.condition(node) == ConditionState::Unknown && !record.is_reached(node) {
            let shape = Arc::clone(&record.shape);
            self.resolve_node(graph, &shape, node);
        }
        true
    }

    /// Releases the successors that [`Step::withhold`] deferred, now that the node may start or its `if` has failed.
    pub(super) fn release_withheld(&mut self, graph: GraphNo, node: NodeNo) {
        let restored = self.state.graph(graph).and_then(|record| record.continuation.as_ref());
        let Some(indexes) = restored.and_then(|restored| restored.unreleased.get(&node)).cloned() else { return };
        if let Some(record) = self.graph_mut(graph) {
            record.continuation_mut().unreleased.remove(&node);
        }
        self.charge(cost::STEP + indexes.len() / cost::BULK);
        let settle =
            |(&index, ()): (&u32, &())| self.settle_now(&Instances::one(InstanceId { graph, node, index }), true);
        let releases: Vec<Task> = indexes.iter().filter_map(settle).collect();
        for task in releases {
            self.spawn(graph, [Some(task)]);
        }
    }

    /// Retries an instance that a restore moved to `needs_decision`. Its dependencies may be unmet, so it may have to
    /// wait instead of becoming ready.
    pub(super) fn retry_restored(&mut self, id: InstanceId) {
        let Some(shape) = self.shape(id.graph) else { return };
        let progress = self.state.graph(id.graph).and_then(|graph| graph.progress(id.node).copied());
        let (Some(spec), Some(progress)) = (shape.node(id.node), progress) else { return };
        let is_literal = spec.references().len() == 0 && shape.control(id.node).is_none();
        let is_cleared = !progress.skipped && !shape.options(id.node).filters_items();
        if self.may_start(id.graph, id.node) && is_cleared && (is_literal || self.has_valid_arguments(id)) {
            return self.requeue(id);
        }
        if self.cancel_or_expire(id) {
            return;
        }
        self.set_equal(&Instances::one(id), InstanceState::Waiting, None, |instance| {
            instance.history_mut().text = None;
        });
        if progress.skipped {
            self.set(id, InstanceState::Skipped, None);
            self.finish_graph(id.graph);
        } else {
            self.resolve_node(id.graph, &shape, id.node);
        }
    }

    /// Whether the arguments of one instance can be rendered. Resolving the whole node instead would visit all its
    /// instances for every operator decision.
    fn has_valid_arguments(&mut self, id: InstanceId) -> bool {
        let record = self.state.graph(id.graph).filter(|it| self.is_restored(id.graph) && !it.lacks_list(id.node));
        let rendered = record.map(|record| record.measured_arguments(id.node, Some(id.index), self.state.args_limit()));
        let Some(Ok(json)) = rendered else { return false };
        self.charge(json.len() / cost::BULK);
        self.note_arguments_size(id.graph, id.node, json.len());
        true
    }

    /// Ends the pause that began with a restore. If deadlines passed during the pause, the operator must give a
    /// `choice`.
    fn end_restore_pause(&mut self, graph: GraphNo, choice: Option<PassedDeadlines>) -> Result<(), Refusal> {
        let record = self.graph(graph)?;
        if record.restore_pause().is_none() {
            return Ok(());
        }
        match (record.held_deadline(self.wall()), choice) {
            (Some((node, deadline)), None) => {
                let node = record.shape().node(node).ok_or(Refusal::UnknownInstance)?.name();
                return Err(Refusal::DeadlinePassedInRestore { node, deadline });
            }
            (Some(_), Some(PassedDeadlines::Waive)) => self.waive_deadlines(graph),
            (Some(_), Some(PassedDeadlines::Expire)) | (None, _) => {}
        }
        if let Some(record) = self.graph_mut(graph) {
            record.continuation_mut().pause = None;
        }
        Ok(())
    }

    pub(super) fn resume_graph(&mut self, graph: GraphNo, choice: Option<PassedDeadlines>) -> Answer {
        let held = self.graph(graph)?.holds_deadlines();
        self.end_restore_pause(graph, choice)?;
        let answer = self.unpause_graph(graph)?;
        if held {
            self.rewind_schedule(graph, |_| {});
            self.fire_schedule(graph);
        }
        Ok(answer)
    }

    /// Waives the deadlines that have passed, and rebuilds the ready queues, which are ordered by deadline.
    /// O(instances).
    fn waive_deadlines(&mut self, graph: GraphNo) {
        let waived_until = Some(self.wall());
        self.rewind_schedule(graph, |shape| {
            let shape = Arc::make_mut(shape);
            shape.set_anchor(Anchor { waived_until, ..shape.anchor() });
        });
        let State { core, index, garbage, .. } = &mut *self.state;
        index.ready.finish_removal(graph, garbage);
        index.ready.add_graph(&core.graphs[&graph]);
    }

    /// Marks all of the graph's deadlines and `not_before` times as not fired, and applies `change` to its shape. The
    /// graph has no timer until [`Step::fire_schedule`] runs.
    fn rewind_schedule(&mut self, graph: GraphNo, change: impl FnOnce(&mut Arc<Shape>)) {
        let State { core, index, .. } = &mut *self.state;
        let Some(record) = core.graphs.get_mut(&graph).map(Arc::make_mut) else { return };
        index.timers.cancel_schedule(record);
        record.checkpoint.fired = 0;
        index.timers.wake_children(record);
        change(&mut record.shape);
    }
}
