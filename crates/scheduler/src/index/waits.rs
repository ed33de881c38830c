//! The nodes and instances that wait for the leader or for a person.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{GraphNo, NodeNo};

use super::ready::{Ranges, insert_range, take_range};
use crate::collections::{of_map, of_set};
use crate::state::{ConditionState, GraphPhase, GraphRecord, InstanceId, Instances, Stage};

/// What is waited for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Wait {
    /// The verdict on a whole node, which is listed as its first instance.
    NodeVerdict,
    ItemVerdict,
    ChildStart,
    Answer,
    /// Unlike the others, this outlasts the stop of its graph.
    Decision,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Waits {
    /// The waiting instances of each graph, and their number.
    all: BTreeMap<(Wait, GraphNo), (Ranges, u64)>,
    totals: [u64; Wait::Decision as usize + 1],
    /// The keys of `all` that the leader can serve now.
    for_leader: BTreeSet<(Wait, GraphNo)>,
    paused: BTreeSet<GraphNo>,
}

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
        let key = (wait, instances.graph);
        let (ranges, count) = self.all.entry(key).or_default();
        insert_range(ranges, (instances.node, instances.start), instances.len);
        *count += u64::from(instances.len);
        self.totals[wait as usize] += u64::from(instances.len);
        if Wait::OF_LEADER.contains(&wait) && !self.paused.contains(&instances.graph) {
            self.for_leader.insert(key);
        }
    }

    pub(crate) fn take(&mut self, wait: Wait, instances: &Instances) {
        if let Some((ranges, count)) = self.all.get_mut(&(wait, instances.graph))
            && take_range(ranges, instances)
        {
            *count -= u64::from(instances.len);
            self.totals[wait as usize] -= u64::from(instances.len);
            if ranges.is_empty() {
                self.remove(wait, instances.graph);
            }
        }
    }

    fn remove(&mut self, wait: Wait, graph: GraphNo) {
        if let Some((_, count)) = self.all.remove(&(wait, graph)) {
            self.totals[wait as usize] -= count;
            self.for_leader.remove(&(wait, graph));
        }
    }

    pub(crate) fn pause(&mut self, graph: GraphNo) {
        self.paused.insert(graph);
        for wait in Wait::OF_LEADER {
            self.for_leader.remove(&(wait, graph));
        }
    }

    pub(crate) fn resume(&mut self, graph: GraphNo) {
        self.paused.remove(&graph);
        let keys = Wait::OF_LEADER.map(|wait| (wait, graph));
        self.for_leader.extend(keys.into_iter().filter(|key| self.all.contains_key(key)));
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

    /// Adds everything that waits in a graph. O(instances) if a node has options or needs a decision.
    pub(crate) fn add_graph(&mut self, graph: &GraphRecord) {
        graph.undecided().for_each(|id| self.add(Wait::Decision, &Instances::one(id)));
        self.paused.extend((graph.phase == GraphPhase::Paused).then_some(graph.no));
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
            self.remove(wait, graph);
        }
        self.paused.remove(&graph);
    }

    /// The running graphs in which something waits for the leader, from this number on.
    pub(crate) fn graphs(&self, wait: Wait, from: GraphNo) -> impl Iterator<Item = GraphNo> {
        self.for_leader.range((wait, from)..=(wait, GraphNo(u64::MAX))).map(|(_, graph)| *graph)
    }

    pub(crate) fn of(&self, wait: Wait, graph: GraphNo) -> impl Iterator<Item = Instances> {
        let ranges = self.all.get(&(wait, graph)).into_iter().flat_map(|(ranges, _)| ranges);
        ranges.map(move |(&(node, start), &len)| Instances { graph, node, start, len })
    }

    /// The number of waiting instances, in one graph or in all.
    pub(crate) fn count(&self, wait: Wait, graph: Option<GraphNo>) -> u64 {
        graph.map_or(self.totals[wait as usize], |graph| self.all.get(&(wait, graph)).map_or(0, |(_, count)| *count))
    }

    /// The waiting instances from `first` on, in order.
    pub(crate) fn instances_from(&self, wait: Wait, first: InstanceId) -> impl Iterator<Item = InstanceId> {
        self.all.range((wait, first.graph)..=(wait, GraphNo(u64::MAX))).flat_map(move |(&(_, graph), (ranges, _))| {
            let from = if graph == first.graph { (first.node, first.index) } else { (NodeNo(0), 0) };
            let around = ranges.range((from.0, 0)..from).next_back();
            around.into_iter().chain(ranges.range(from..)).flat_map(move |(&(node, start), len)| {
                (from.max((node, start)).1..start + len).map(move |index| InstanceId { graph, node, index })
            })
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        let ranges: usize = self.all.values().map(|(ranges, _)| of_map(ranges)).sum();
        of_map(&self.all) + ranges + of_set(&self.for_leader) + of_set(&self.paused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_can_start_before_inside_or_after_any_range() {
        let ranges = [(1, 0, 1, 2), (1, 0, 4, 1), (1, 2, 0, 3), (3, 1, 2, 2)]
            .map(|(graph, node, start, len)| Instances { graph: GraphNo(graph), node: NodeNo(node), start, len });
        let mut waits = Waits::default();
        for range in &ranges {
            waits.add(Wait::Answer, range);
        }
        for at in 0..120_u32 {
            let first = InstanceId { graph: GraphNo((at / 24).into()), node: NodeNo(at / 6 % 4), index: at % 6 };
            let expected = ranges.iter().flat_map(Instances::iter).filter(|id| *id >= first);
            assert!(waits.instances_from(Wait::Answer, first).eq(expected), "{first}");
        }
        assert_eq!([None, Some(GraphNo(1))].map(|graph| waits.count(Wait::Answer, graph)), [8, 6]);
    }
}
