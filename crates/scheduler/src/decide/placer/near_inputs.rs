//! Places instances with `near_inputs` on the foragers of their producers.
//!
//! On a busy cluster only one slot is free at a time, so the choice of a forager is not enough. Its slot therefore goes
//! to one of the next few nodes of the same graph, if that node's inputs are there and those of the first are not.

use antfarm_model::{CostClass, ForagerNo, NodeNo};

use super::{Place, Placer};
use crate::index::{Capacity, QueueItem, SubqueueId};
use crate::state::InstanceId;

/// A node can be overtaken only by this many nodes after it in its graph. A search examines as many instances.
const WINDOW: u32 = 32;

impl Placer<'_> {
    /// For a node with `near_inputs`, the foragers to try before the policy's order. They have the tool, but perhaps no
    /// capacity.
    pub(super) fn near_inputs(&self, subqueue: &SubqueueId, id: InstanceId) -> std::vec::IntoIter<ForagerNo> {
        let graph = self.state.graph(id.graph);
        let graph = graph.filter(|graph| subqueue.pin.is_none() && graph.shape().options(id.node).near_inputs);
        let mut foragers = graph.map_or_default(|graph| graph.foragers_of_inputs(id.node));
        foragers.retain(|no| self.state.forager(*no).is_some_and(|forager| forager.may_use(subqueue.tool)));
        foragers.into_iter()
    }

    /// Places a later instance near its inputs, if no producer of `head` has capacity.
    pub(in crate::decide) fn place_early(
        &mut self,
        class: CostClass,
        subqueue: &SubqueueId,
        head: QueueItem,
    ) -> Option<(ForagerNo, InstanceId)> {
        let InstanceId { graph, node: first, .. } = head.instance;
        let is_free = |no: ForagerNo| self.accepts(class, Some(subqueue.tool), no) && self.meets(no, subqueue);
        let mut own = self.near_inputs(subqueue, head.instance);
        // Requests keep their order, because reservations rely on it.
        if subqueue.size.is_some() || own.len() == 0 || own.any(is_free) {
            return None;
        }
        let after = (head.deadline, graph, NodeNo(first.0.saturating_add(1)));
        let later = self.state.index.ready.iter_graph(class, subqueue, after).take(WINDOW as usize);
        let id = later
            .take_while(|item| item.deadline == head.deadline && item.instance.node.0 - first.0 <= WINDOW)
            .map(|item| item.instance)
            .filter(|id| !self.in_flight.is_assigned(id) && !self.placed_early.contains(id))
            .filter(|id| self.wanted == Capacity::Slot || !self.state.is_never_prefetched(graph, id.node))
            .find(|id| self.near_inputs(subqueue, *id).next().is_some_and(is_free))?;
        let Place::At(forager) = self.place(class, subqueue, id) else { return None };
        self.placed_early.insert(id);
        Some((forager, id))
    }
}
