//! Dispatches the `Flow` commands, and moves waiting instances between their stages.

use std::sync::Arc;

use antfarm_model::{Action, GraphNo};

use super::{Answer, Step};
use crate::command::{Event, FlowCommand, Refusal};
use crate::machine::State;
use crate::state::{GraphPhase, GraphRecord, InstanceId, InstanceState, Instances, Reply, Shape, Stage};

impl Step<'_> {
    pub(super) fn flow(&mut self, command: &FlowCommand) -> Answer {
        match *command {
            FlowCommand::Verdict { graph, run, node, item: None, ref verdict } => {
                self.node_verdict(graph, run, node, verdict)
            }
            FlowCommand::Verdict { graph, run, node, item: Some(index), ref verdict } => {
                self.item_verdict(InstanceId { graph, node, index }, run, verdict)
            }
            FlowCommand::StartChild { instance, run, ref child } => self.start_child(instance, run, child),
            FlowCommand::Answer { instance, run, ref value, ref by, ref why } => {
                self.answer(instance, run, value.as_ref(), by, why)
            }
            FlowCommand::Defer { .. } => Ok(Reply::Done), // it took effect at the start of the entry
            FlowCommand::Outgrown { instance, run, needed, limit } => self.fail_outgrown(instance, run, needed, limit),
        }
    }

    /// The graph, if it is running and in this run.
    pub(super) fn in_run(&self, graph: GraphNo, run: u32) -> Result<&GraphRecord, Refusal> {
        Some(self.graph(graph)?).filter(|it| it.run == run && it.phase == GraphPhase::Running).ok_or(Refusal::NotReady)
    }

    /// Checks that an instance still waits for a command of the leader.
    pub(super) fn check_stage(&self, id: InstanceId, run: u32, stage: Stage) -> Result<(), Refusal> {
        let graph = self.in_run(id.graph, run)?;
        let waits = graph.instance(id.node, id.index).is_some_and(|instance| instance.stage == stage);
        if waits && !graph.forbids_start(id.node) { Ok(()) } else { Err(Refusal::NotReady) }
    }

    /// Starts the work of identical instances that have passed every check.
    pub(super) fn admit(&mut self, shape: &Shape, instances: &Instances) {
        match shape.options(instances.node).action {
            None => self.set_equal(instances, InstanceState::Ready, None, |_| {}),
            Some(Action::Graph(_)) => self.set_stage(instances, Stage::Starting),
            Some(Action::Approval(_)) => self.ask(instances),
        }
    }

    /// Changes the stage of identical waiting instances in an active graph.
    pub(super) fn set_stage(&mut self, instances: &Instances, stage: Stage) {
        let State { core, index, .. } = &mut *self.state;
        let Some(graph) = core.graphs.get_mut(&instances.graph).map(Arc::make_mut) else { return };
        graph.change_equal(instances, |first| {
            index.waits.shift(instances, std::mem::replace(&mut first.stage, stage), stage);
        });
    }

    /// Gives a waiting instance a result that no attempt produced.
    pub(super) fn succeed_without_attempt(&mut self, id: InstanceId, result: &Arc<str>) {
        self.set(id, InstanceState::Ready, None);
        self.succeed(&Instances::one(id), result, None);
    }

    /// Makes watchers read the graph again after a change that no instance event shows. One event per entry suffices.
    pub(super) fn announce(&mut self, graph: GraphNo) {
        if let Some(state) = self.state.graph(graph).map(GraphRecord::state)
            && self.announced.insert(graph)
        {
            self.emit(Event::Graph { graph, state, finished: false });
        }
    }
}
