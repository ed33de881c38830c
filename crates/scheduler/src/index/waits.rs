//! The nodes and instances of active graphs that wait for the leader or for a person.

use std::collections::BTreeMap;

use antfarm_model::GraphNo;

use super::ready::{Ranges, insert_range, take_range};
use crate::collections::of_map;
use crate::state::{ConditionState, GraphPhase, GraphRecord, Instances, Stage};

/// What is waited for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Wait {
    /// The verdict on a whole node, which is listed as its first instance.
    NodeVerdict,
    ItemVerdict,
    ChildStart,
    Answer,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Waits(BTreeMap<(Wait, GraphNo), Ranges>);

impl Wait {
    pub(crate) const OF_LEADER: [Self; 3] = [Self::NodeVerdict, Self::ItemVerdict, Self::ChildStart];

    const fn of(stage: Stage) -> Option<Self> {
        match stage {
            Stage::Evaluating => Some(Self::ItemVerdict),
            Stage::Starting => Some(Self::ChildStart),
            Stage::Asking => Some(Self::Answer),
            Stage::None | Stage::InChild | Stage::Filtered | Stage::Tolerated => None,
        }
    }
}

impl Waits {
    pub(crate) fn add(&mut self, wait: Wait, instances: &Instances) {
        insert_range(
            self.0.entry((wait, instances.graph)).or_default(),
            (instances.node, instances.start),
            instances.len,
        );
    }

    pub(crate) fn take(&mut self, wait: Wait, instances: &Instances) {
        let key = (wait, instances.graph);
        if self.0.get_mut(&key).is_some_and(|ranges| take_range(ranges, instances) && ranges.is_empty()) {
            self.0.remove(&key);
        }
    }

    /// Follows a change of stage.
    pub(crate) fn shift(&mut self, instances: &Instances, from: Stage, to: Stage) {
        if let Some(wait) = Wait::of(from) {
            self.take(wait, instances);
        }
        if let Some(wait) = Wait::of(to) {
            self.add(wait, instances);
        }
    }

    /// Adds everything that waits in a graph. O(instances) if a node has options.
    pub(crate) fn add_graph(&mut self, graph: &GraphRecord) {
        if matches!(graph.phase, GraphPhase::Stopped(_)) || graph.shape.all_options().is_empty() {
            return;
        }
        for (id, instance) in graph.each_instance() {
            self.shift(&Instances::one(id), Stage::None, instance.stage);
            if id.index == 0 && graph.condition(id.node) == ConditionState::Evaluating {
                self.add(Wait::NodeVerdict, &Instances::one(id));
            }
        }
    }

    pub(crate) fn remove_graph(&mut self, graph: GraphNo) {
        for wait in Wait::OF_LEADER.into_iter().chain([Wait::Answer]) {
            self.0.remove(&(wait, graph));
        }
    }

    /// The graphs in which something waits, from this number on.
    pub(crate) fn graphs(&self, wait: Wait, from: GraphNo) -> impl Iterator<Item = GraphNo> {
        self.0.range((wait, from)..=(wait, GraphNo(u64::MAX))).map(|((_, graph), _)| *graph)
    }

    pub(crate) fn of(&self, wait: Wait, graph: GraphNo) -> impl Iterator<Item = Instances> {
        let ranges = self.0.get(&(wait, graph)).into_iter().flatten();
        ranges.map(move |(&(node, start), &len)| Instances { graph, node, start, len })
    }

    pub(crate) fn bytes(&self) -> usize {
        of_map(&self.0) + self.0.values().map(of_map).sum::<usize>()
    }
}
