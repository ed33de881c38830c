//! `Assign`: opens attempts, if the leader's assignment is still valid in the current state.

use std::sync::Arc;

use antfarm_model::{ForagerNo, Incarnation};
use antfarm_planted::{Bug, planted};

use super::{Answer, Step};
use crate::command::Refusal;
use crate::state::{Attempts, Forager, ForagerState, GraphPhase, InstanceState, Instances, Reply};

impl Step<'_> {
    pub(super) fn assign(&mut self, forager: ForagerNo, incarnation: Incarnation, instances: &Instances) -> Answer {
        self.check_assignment(forager, incarnation, instances)?;
        let fence = self.fence();
        let graph = self.graph(instances.graph)?;
        let shape = Arc::clone(&graph.shape);
        let mut alike = graph.equal_ranges(instances);
        let (first, others) = (alike.next(), alike.collect::<Vec<_>>()); // a single range needs no allocation
        if let Some(request) = shape.request(instances.node) {
            self.allocate(forager, instances, &request)?;
        }
        for instances in first.into_iter().chain(others) {
            self.open(&Attempts { instances, fence }, forager, &shape);
        }
        self.state.core.turns.serve(shape.tool(instances.node).class);
        self.state.index.last_assigned = Some(forager);
        Ok(Reply::Done)
    }

    fn check_assignment(
        &self,
        forager: ForagerNo,
        incarnation: Incarnation,
        instances: &Instances,
    ) -> Result<(), Refusal> {
        let record = self.incarnation(forager, incarnation)?;
        if record.state() != ForagerState::Ready {
            return Err(Refusal::ForagerUnavailable);
        }
        let graph = self.graph(instances.graph)?;
        let shape = graph.shape();
        if !graph.contains(instances) {
            return Err(Refusal::UnknownInstance);
        }
        let tool = shape.tool(instances.node);
        if !record.tools.contains(&tool.tool) || self.state.is_too_old_for(forager, instances.first()) {
            return Err(Refusal::NoSuchToolThere);
        }
        if record.standing.tool_quarantined_until(tool.tool).is_some()
            || self.state.command_quarantined_until(forager, instances.first()).is_some()
        {
            return Err(Refusal::ToolQuarantined);
        }
        if record.standing.backs_off(instances.graph, instances.node, self.elapsed()).is_some() {
            return Err(Refusal::BacksOff);
        }
        let needs_slot =
            self.state.needs_slot(instances.graph, instances.node) || !self.state.prefetch_covers(forager, tool.tool);
        let left = if needs_slot { Forager::free } else { Forager::room };
        if left(record, tool.class, &[0; 3]) < instances.len {
            return Err(Refusal::NoSlot);
        }
        let (pin, deadline) = shape.pin_and_deadline(instances.node);
        if pin.is_some_and(|pin| *pin != record.name) {
            return Err(Refusal::PinnedElsewhere);
        }
        if !self.state.meets(forager, shape.requires(instances.node)) {
            return Err(Refusal::LabelsNotMet);
        }
        if !self.state.has_secrets(forager, shape.secrets(instances.node)) {
            return Err(Refusal::SecretsNotThere);
        }
        if !self.state.supports_files(forager, shape.file_support(instances.node)) {
            return Err(Refusal::NoStoreThere);
        }
        self.check_limits(shape, instances)?;
        let expired = deadline.is_some_and(|deadline| deadline <= self.wall());
        let running = (graph.phase == GraphPhase::Running && !graph.forbids_start(instances.node))
            || planted(Bug::CancelNotChecked);
        let fence = self.fence();
        let ready = graph.equal_ranges(instances).all(|alike| {
            graph.instance(alike.node, alike.start).is_some_and(|instance| {
                instance.state == InstanceState::Ready
                    && instance.closed.iter().all(|closed| closed.fence != fence)
                    && instance.open.iter().all(|open| open.fence != fence && open.forager != forager)
            })
        });
        let waits = self.state.restore_wait(instances.first(), self.elapsed()).is_some()
            || self.state.graph_restore_wait(instances.graph, self.elapsed()).is_some();
        if ready && running && !expired && !waits { Ok(()) } else { Err(Refusal::NotReady) }
    }
}
