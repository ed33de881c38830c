//! Stops a graph early, or finishes it when all its instances are final.

use antfarm_model::{ForagerNo, GraphNo};

use super::Step;
use super::work::cost;
use crate::command::Event;
use crate::state::{AttemptId, CancelReason, GraphPhase, GraphState, InstanceId, InstanceState};

impl Step<'_> {
    /// Sets a graph's final state, stops its assignments and cancels its open attempts. Unstarted instances are not
    /// modified, only reported as cancelled or skipped. O(log n) plus the open attempts.
    pub(super) fn stop_graph(&mut self, graph: GraphNo, final_state: GraphState, by: Option<InstanceId>) {
        let Some(record) = self.graph_mut(graph) else { return };
        if matches!(record.phase, GraphPhase::Stopped(_)) {
            return;
        }
        record.phase = GraphPhase::Stopped(final_state);
        record.stopped_by = by;
        self.drop_pending_work(graph);
        self.cancel_blocked_attempts(graph);
        self.emit(Event::Graph { graph, state: final_state, finished: false });
        self.finish_graph(graph);
    }

    /// Cancels the attempts of the nodes that may no longer run.
    pub(super) fn cancel_blocked_attempts(&mut self, graph: GraphNo) {
        let Some(record) = self.state.graph(graph) else { return };
        let open = self.state.open_attempts(graph).filter(|(id, _)| record.forbids_start(id.instance.node));
        let open: Vec<_> = open.map(|(id, forager)| (*id, forager)).collect();
        for (id, forager) in open {
            self.cancel_blocked(id, forager);
        }
    }

    pub(super) fn cancel_blocked(&mut self, id: AttemptId, forager: ForagerNo) {
        self.charge(cost::TRANSITION);
        self.cancel_attempt(id, forager, CancelReason::GraphStopped);
        let irrevocable = self.shape(id.instance.graph).is_some_and(|shape| shape.is_irrevocable(id.instance.node));
        let running = self.instance(id.instance).is_some_and(|instance| !instance.state.is_final());
        if running && !irrevocable {
            self.set(id.instance, InstanceState::Cancelled, None);
        }
    }

    fn drop_pending_work(&mut self, graph: GraphNo) {
        self.state.index.ready.remove(graph);
        self.state.index.timers.cancel_schedule(&self.state.core.graphs[&graph]);
        self.state.index.timers.cancel_children(&self.state.core.graphs[&graph]);
        self.state.index.waits.remove_graph(graph);
        self.drop_tasks(graph);
    }

    /// Marks the graph as finished if none of its instances can change any more.
    pub(super) fn finish_graph(&mut self, graph: GraphNo) {
        let (wall, elapsed) = (self.wall(), self.elapsed());
        let Some(record) = self.state.graph(graph) else { return };
        if record.finished_at.is_some() || record.has_unfinished() {
            return;
        }
        let any = |state| record.counts.of(state) > record.results.failures.counts.of(state);
        let halted_by = record.stopped_by.and_then(|id| record.instance(id.node, id.index)).map(|by| by.state);
        let final_state = match record.phase {
            GraphPhase::Stopped(final_state) => final_state,
            GraphPhase::Running | GraphPhase::Paused if record.cleaning_up => GraphState::Cancelled,
            GraphPhase::Running | GraphPhase::Paused if halted_by == Some(InstanceState::Expired) => {
                GraphState::Expired
            }
            GraphPhase::Running | GraphPhase::Paused
                if any(InstanceState::Failed) || halted_by == Some(InstanceState::Failed) =>
            {
                GraphState::Failed
            }
            GraphPhase::Running | GraphPhase::Paused if any(InstanceState::Expired) => GraphState::Expired,
            GraphPhase::Running | GraphPhase::Paused => GraphState::Succeeded,
        };
        let Some(record) = self.graph_mut(graph) else { return };
        record.phase = GraphPhase::Stopped(final_state);
        record.finished_at = Some((wall, elapsed));
        self.drop_pending_work(graph);
        self.state.index.finished.insert((elapsed, graph), final_state);
        self.emit(Event::Graph { graph, state: final_state, finished: true });
        self.update_run(graph);
    }
}
