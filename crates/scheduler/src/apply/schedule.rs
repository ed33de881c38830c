//! Fires a graph's deadlines and `not_before` times. Each graph has a timer only for the next of these times.

use antfarm_model::GraphNo;

use super::Step;
use super::work::cost;
use crate::state::{Change, GraphRecord, Scheduled, Shape, Task};

impl Step<'_> {
    pub(super) fn fire_schedule(&mut self, graph: GraphNo) {
        let (wall, budgeted) = (self.wall(), self.is_budgeted());
        let Some(record) = self.graph_mut(graph) else { return };
        let next = record.checkpoint.fired;
        // Without a work budget (feature level 1), fire only one item, so that the deadlines and `not_before` times of
        // all graphs fire in global time order.
        let end = if budgeted {
            let due = record.shape().schedule().partition_point(|(moment, _)| *moment <= wall);
            u32::try_from(due).expect("a node has at most two items")
        } else {
            next + 1
        };
        record.checkpoint.fired = end;
        self.state.index.timers.set_schedule(&self.state.core.graphs[&graph]);
        self.spawn(graph, [Some(Task::Schedule { next, end })]);
        self.charge(cost::MOVE);
    }

    pub(super) fn fire_scheduled(&mut self, graph: GraphNo, shape: &Shape, next: u32, end: u32) {
        let Some((moment, item)) = shape.schedule().get(next as usize).filter(|_| self.is_active(graph)) else {
            return;
        };
        if next + 1 < end {
            self.run_next(Task::Schedule { next: next + 1, end });
        }
        match *item {
            _ if *moment > self.wall() => {} // the clock was set back, so it fires again later
            Scheduled::Deadline(_) if self.state.graph(graph).is_some_and(GraphRecord::holds_deadlines) => {}
            Scheduled::Deadline(kind) => self.expire_kind(graph, shape, kind, 0),
            Scheduled::NotBefore(node) => self.resolve_node(graph, shape, node),
        }
    }

    pub(super) fn expire_kind(&mut self, graph: GraphNo, shape: &Shape, kind: u32, next: u32) {
        let Some(node) = shape.with_deadline(kind).get(next as usize).filter(|_| self.is_active(graph)) else { return };
        self.run_next(Task::Deadline { kind, next: next + 1 });
        self.sweep(graph, *node, 0, Change::Expire);
    }
}
