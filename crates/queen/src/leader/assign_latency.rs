//! Measures the time from an instance becoming ready to its assignment being sent.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use antfarm_model::{GraphNo, NodeNo};
use antfarm_scheduler::{AttemptId, Event, InstanceId, InstanceState};

use super::context::Context;

/// Maximum number of tracked instances. Further instances are not measured.
const MAX_TRACKED: usize = 100_000;

#[derive(Default)]
pub(super) struct AssignLatency {
    /// The monotonic time at which each tracked instance became ready.
    ready_at: BTreeMap<InstanceId, Duration>,
}

impl AssignLatency {
    /// Starts tracking instances that became ready, and stops tracking those that will never be assigned.
    pub(super) fn on_events(&mut self, events: &[Event], now: Duration) {
        for event in events {
            match event {
                Event::Instances { instances, state: InstanceState::Ready, .. } => {
                    if self.ready_at.len() + (instances.len as usize) < MAX_TRACKED {
                        self.ready_at.extend(instances.iter().map(|id| (id, now)));
                    }
                }
                Event::Instances { instances, state, .. } if state.is_final() => {
                    let id = |index| InstanceId { graph: instances.graph, node: instances.node, index };
                    self.forget(id(instances.start)..id(instances.range().end));
                }
                Event::Graph { graph, finished: true, .. } => self.forget_graph(*graph),
                Event::Instances { .. }
                | Event::Graph { .. }
                | Event::GraphRemoved { .. }
                | Event::Rejected { .. }
                | Event::Forager { .. }
                | Event::ForagerForgotten { .. }
                | Event::Drill { .. }
                | Event::Schedule { .. }
                | Event::Access(_)
                | Event::Author(_)
                | Event::Tool { .. } => {}
            }
        }
    }

    fn forget_graph(&mut self, graph: GraphNo) {
        let first = |graph| InstanceId { graph, node: NodeNo(0), index: 0 };
        self.forget(first(graph)..first(GraphNo(graph.0 + 1)));
    }

    /// Stops tracking a range of instances. Visits only the tracked ones, because one event can cover millions.
    fn forget(&mut self, range: Range<InstanceId>) {
        while let Some(id) = self.ready_at.range(range.clone()).next().map(|(id, _)| *id) {
            self.ready_at.remove(&id);
        }
    }

    pub(super) fn on_sent(&mut self, context: &Context, assigned: &[AttemptId]) {
        let now = context.clock.monotonic();
        for id in assigned {
            if let Some(ready_at) = self.ready_at.remove(&id.instance) {
                context.shared.metrics.assign_latency(now.saturating_sub(ready_at));
            }
        }
    }
}
