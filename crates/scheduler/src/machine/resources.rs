//! Queries about requests, capacities and usage.

use antfarm_model::{ForagerNo, Name, Resources};

use super::State;
use crate::index::Demand;
use crate::state::{ForagerCapacity, GraphPhase, InstanceId, InstanceState, Reservation, UsageTotals};

impl State {
    /// What each attempt of an instance takes from its forager's capacity, if anything.
    #[doc(hidden)]
    pub fn request_of(&self, id: InstanceId) -> Option<Resources> {
        self.graph(id.graph)?.shape().request(id.node)
    }

    /// The default request in a tool's manifest.
    #[doc(hidden)]
    pub fn tool_resources(&self, name: &str) -> Option<&Resources> {
        self.tool_record(name)?.resources.as_deref()
    }

    /// The totals of each tool that has measured attempts. They last as long as the state knows the tool.
    #[doc(hidden)]
    pub fn usage_totals(&self) -> impl Iterator<Item = (&Name, &UsageTotals)> {
        self.core.tools.values().filter(|tool| tool.usage.attempts > 0).map(|tool| (&tool.name, &tool.usage))
    }

    /// The totals of a tool, if it has measured attempts.
    #[doc(hidden)]
    pub fn usage_of_tool(&self, name: &str) -> Option<&UsageTotals> {
        Some(&self.tool_record(name)?.usage).filter(|usage| usage.attempts > 0)
    }

    /// The instance for which a forager keeps resources free, as `GRAPH/NODE`.
    #[doc(hidden)]
    pub fn reserved_for(&self, forager: ForagerNo) -> Option<String> {
        let id = self.index.allocations.reserved.get(&forager)?.instance;
        let graph = self.graph(id.graph).filter(|_| self.awaits_forager(id))?;
        Some(format!("{}/{}", graph.shape().graph().id, graph.instance_name(id.node, id.index)))
    }

    /// The capacity that a forager's current incarnation has reported.
    #[doc(hidden)]
    pub fn forager_capacity(&self, forager: ForagerNo) -> Option<&ForagerCapacity> {
        self.forager_record(forager)?.capacity.as_deref()
    }

    /// The sum of the requests of a forager's open attempts.
    #[doc(hidden)]
    pub fn allocated(&self, forager: ForagerNo) -> Resources {
        self.index.allocations.allocated(forager)
    }

    /// All reservations, the oldest first.
    #[doc(hidden)]
    pub fn reservations(&self) -> &[Reservation] {
        &self.core.reservations
    }

    /// What more foragers could start now. O(ready buckets).
    #[doc(hidden)]
    pub fn demand(&self) -> Demand {
        self.index.ready.demand(&self.index.throttle)
    }

    /// Whether a forager has the capacity for a request when it runs nothing else.
    #[doc(hidden)]
    pub fn could_hold(&self, forager: ForagerNo, request: &Resources) -> bool {
        self.forager_capacity(forager).is_some_and(|capacity| request.fits(&capacity.resources))
    }

    pub(crate) fn unallocated(&self, forager: ForagerNo) -> Resources {
        self.forager_record(forager).and_then(|record| self.index.allocations.unallocated(record)).unwrap_or_default()
    }

    /// What a forager has neither allocated nor reserved for another instance than `id`.
    pub(crate) fn spare_for(&self, forager: ForagerNo, id: InstanceId) -> Resources {
        let mut spare = self.unallocated(forager);
        if let Some(other) = self.index.allocations.reserved.get(&forager).filter(|it| it.instance != id) {
            spare.subtract(&other.request, 1);
        }
        spare
    }

    /// Whether an instance is ready, and its graph lets it start.
    pub(crate) fn awaits_forager(&self, id: InstanceId) -> bool {
        self.instance(id).is_some_and(|(graph, instance)| {
            instance.state == InstanceState::Ready
                && graph.phase == GraphPhase::Running
                && !graph.forbids_start(id.node)
        })
    }
}
