//! Applies a [`ResourceCommand`], and keeps the requests of open attempts within their forager's capacity.

use antfarm_model::{ForagerNo, Resources};

use super::Answer;
use super::step::Step;
use crate::command::{Refusal, ResourceCommand};
use crate::state::{AttemptId, Instances, Observed, Reply, Reservation};

impl Step<'_> {
    pub(super) fn resources(&mut self, command: &ResourceCommand) -> Answer {
        match command {
            ResourceCommand::SetCapacity { forager, incarnation, capacity } => {
                self.incarnation(*forager, *incarnation)?;
                let capacity = capacity.clone().filter(|capacity| capacity.resources.is_valid());
                self.change_forager(*forager, |record| record.capacity = capacity);
                self.state.index.offers.touch(*forager);
            }
            ResourceCommand::Reserve(all) => {
                let is_valid = |one: &&Reservation| {
                    self.state.awaits_forager(one.instance)
                        && self.state.request_of(one.instance).as_ref() == Some(&one.request)
                };
                self.state.core.reservations = all.iter().filter(is_valid).cloned().collect();
                self.index_reservations();
            }
            ResourceCommand::ReportUsage { forager, usages } => {
                for (id, usage) in usages {
                    self.record_usage(*forager, *id, usage);
                }
            }
        }
        Ok(Reply::Done)
    }

    /// Allocates the requests of instances that are being assigned, and ends their reservations.
    pub(super) fn allocate(
        &mut self,
        forager: ForagerNo,
        instances: &Instances,
        request: &Resources,
    ) -> Result<(), Refusal> {
        let mut total = Resources::default();
        total.add(request, instances.len);
        if !total.fits(&self.state.unallocated(forager)) {
            return Err(Refusal::NoResources);
        }
        self.state.index.allocations.allocate(forager, request, instances.len);
        let is_assigned = |Reservation { instance: id, .. }: &mut Reservation| {
            (id.graph, id.node) == (instances.graph, instances.node) && instances.range().contains(&id.index)
        };
        if self.state.core.reservations.extract_if(.., is_assigned).filter(|it| it.forager.is_some()).count() > 0 {
            self.index_reservations();
        }
        Ok(())
    }

    fn index_reservations(&mut self) {
        for forager in self.state.index.allocations.set_reservations(&self.state.core.reservations) {
            self.change_forager(forager, |_| {});
        }
    }

    fn record_usage(&mut self, forager: ForagerNo, AttemptId { instance, fence }: AttemptId, observed: &Observed) {
        let Some((graph, known)) = self.state.instance(instance) else { return };
        if known.forager_of(fence) != Some(forager) || known.usage(fence).is_some() {
            return;
        }
        let (tool, request) = (graph.shape().tool(instance.node).tool, graph.shape().request(instance.node));
        if let Some(tool) = self.state.core.tools.get_mut(&tool) {
            tool.usage.add(&observed.usage, &request.unwrap_or_default());
        }
        if let Some(instance) = self.instance_mut(instance) {
            let details = observed.details.clone().filter(|json| json.len() <= Observed::MAX_DETAILS_BYTES);
            instance.add_observed(fence, Observed { details, ..*observed });
        }
    }
}
