//! Ready instances: one queue per cost class, divided into subqueues of instances that the same foragers may run.
//!
//! A class is ordered by deadline (instances without a deadline come last), then by submission. A subqueue holds one
//! bucket for each deadline of each graph, and a bucket holds ranges of consecutive indices. Pausing or stopping a
//! graph therefore moves few buckets, and an array of a million instances is one range.

mod moves;
mod sized;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};

use antfarm_model::{CostClass, GraphNo, NodeNo, Resources, ToolNo, WallTime};

use super::offers::OfferChange;
use super::pools::{PoolInputs, Pools};
use super::subqueues::{QueueItem, QueuePosition, SubqueueId, Subqueues};
use super::throttle::Throttle;
use crate::collections::{of_map, of_set};
use crate::state::{CLASSES, GraphPhase, GraphRecord, InstanceId, InstanceState, Instances, Shape};
use moves::Move;

pub use sized::Demand;

pub(super) const NEVER: WallTime = WallTime(u64::MAX);

/// Ranges of consecutive instance indices: `(node, start) → length`.
pub(super) type Ranges = BTreeMap<(NodeNo, u32), u32>;
pub(super) type BucketKey = (usize, SubqueueId, WallTime);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Bucket {
    pub(super) ranges: Ranges,
    /// The number of instances in the bucket.
    pub(super) size: u64,
    /// `None` in a subqueue without requests.
    pub(super) requests: Option<Box<sized::Requests>>,
}

/// A range bound that sorts before all other bucket keys of a graph.
const FIRST_KEY: BucketKey = (0, SubqueueId::first_of(ToolNo(0)), WallTime(0));

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ReadyQueues {
    classes: [Subqueues; CLASSES],
    counts: [u64; CLASSES],
    /// The keys of each graph's buckets in the subqueues. All graphs share one set, because most graphs have very few
    /// buckets.
    of_graph: BTreeSet<(GraphNo, BucketKey)>,
    /// The buckets of paused graphs, detached from their subqueues. A resumed or stopped graph stays here until all its
    /// buckets are moved.
    parked: BTreeMap<GraphNo, BTreeMap<BucketKey, Bucket>>,
    moves: BTreeMap<GraphNo, Move>,
    /// Graphs for which `of_graph` has changed in the current entry.
    pub(super) changed: Vec<GraphNo>,
}

fn key_of(shape: &Shape, graph: GraphNo, node: NodeNo) -> BucketKey {
    let (_, deadline) = shape.pin_and_deadline(node);
    (shape.tool(node).class.index(), SubqueueId::of(shape, graph, node), deadline.unwrap_or(NEVER))
}

impl Bucket {
    /// The bucket's instances, starting at node `from`.
    fn items(&self, (deadline, graph): (WallTime, GraphNo), from: NodeNo) -> impl Iterator<Item = QueueItem> {
        self.ranges.range((from, 0)..).flat_map(move |((node, start), len)| {
            (*start..start + len)
                .map(move |index| QueueItem { deadline, instance: InstanceId { graph, node: *node, index } })
        })
    }

    fn take(&mut self, instances: &Instances, request: Option<&Resources>) -> bool {
        let taken = take_range(&mut self.ranges, instances);
        self.size -= if taken { u64::from(instances.len) } else { 0 };
        if let Some(request) = request.filter(|_| taken) {
            self.take_request(instances, request);
        }
        taken
    }
}

impl ReadyQueues {
    /// The number of ready instances of a class, excluding paused graphs. The count lags while a large graph is being
    /// paused, resumed or stopped.
    pub(crate) fn count(&self, class: CostClass) -> u64 {
        self.counts[class.index()]
    }

    /// Adds instances that have become ready.
    pub(crate) fn add(&mut self, shape: &Shape, instances: Instances) {
        let key = key_of(shape, instances.graph, instances.node);
        let graph = instances.graph;
        let request = key.1.size.as_ref().and_then(|_| shape.request(instances.node));
        let bucket = if let Some(buckets) = self.parking_for(graph, &key) {
            buckets.entry(key).or_default()
        } else {
            let (class, subqueue, deadline) = &key;
            self.counts[*class] += u64::from(instances.len);
            match self.classes[*class].bucket(subqueue, (*deadline, graph)) {
                Entry::Occupied(bucket) => bucket.into_mut(),
                Entry::Vacant(place) => {
                    self.of_graph.insert((graph, key));
                    self.changed.push(graph);
                    place.insert(Bucket::default())
                }
            }
        };
        bucket.size += u64::from(instances.len);
        if let Some(request) = &request {
            bucket.add_request(&instances, request);
        }
        if instances.len == shape.instances(instances.node) && !shape.expands(instances.node) {
            bucket.ranges.insert((instances.node, 0), instances.len); // a whole node has no adjacent ranges to merge with
        } else {
            insert_range(&mut bucket.ranges, (instances.node, instances.start), instances.len);
        }
    }

    /// Removes instances if they are queued. The instances of a stopped graph are not queued.
    pub(crate) fn take(&mut self, shape: &Shape, instances: &Instances) {
        let (graph, key) = (instances.graph, key_of(shape, instances.graph, instances.node));
        let request = key.1.size.as_ref().and_then(|_| shape.request(instances.node));
        if let Some(buckets) = self.parking_for(graph, &key) {
            let Entry::Occupied(mut bucket) = buckets.entry(key) else { return };
            bucket.get_mut().take(instances, request.as_ref());
            if bucket.get().size == 0 {
                bucket.remove();
            }
            return;
        }
        let (class, subqueue, deadline) = &key;
        let Entry::Occupied(mut bucket) = self.classes[*class].bucket(subqueue, (*deadline, graph)) else {
            return;
        };
        if bucket.get_mut().take(instances, request.as_ref()) {
            self.counts[*class] -= u64::from(instances.len);
        }
        if bucket.get().size == 0 {
            bucket.remove();
            self.of_graph.remove(&(graph, key));
            self.changed.push(graph);
        }
    }

    /// The graph's parked buckets; `None` if the graph is not parked, or the bucket with `key` is still in its
    /// subqueue.
    fn parking_for(&mut self, graph: GraphNo, key: &BucketKey) -> Option<&mut BTreeMap<BucketKey, Bucket>> {
        self.parked.get_mut(&graph).filter(|_| !self.of_graph.contains(&(graph, key.clone())))
    }

    /// Adds a bucket to its subqueue, which must not already have a bucket with that key.
    pub(super) fn attach(&mut self, graph: GraphNo, key: BucketKey, bucket: Bucket) {
        let (class, subqueue, deadline) = &key;
        self.counts[*class] += bucket.size;
        self.classes[*class].bucket(subqueue, (*deadline, graph)).or_insert(bucket);
        self.of_graph.insert((graph, key));
        self.changed.push(graph);
    }

    /// Adds a graph's ready instances during a rebuild of the index.
    pub(crate) fn add_graph(&mut self, graph: &GraphRecord) {
        match graph.phase {
            GraphPhase::Stopped(_) => return,
            GraphPhase::Paused => {
                self.parked.insert(graph.no, BTreeMap::new());
            }
            GraphPhase::Running => {}
        }
        for (id, _) in graph.each_instance().filter(|(_, instance)| instance.state == InstanceState::Ready) {
            self.add(&graph.shape, Instances::one(id));
        }
    }

    /// Updates the order of the subqueues, which only decisions read.
    pub(crate) fn reorder(&mut self, inputs: PoolInputs<'_>) {
        for (class, subqueues) in CostClass::ALL.into_iter().zip(&mut self.classes) {
            subqueues.reorder(class, inputs);
        }
        self.changed.clear();
    }

    /// Updates the pools after a forager's properties have changed.
    pub(super) fn rematch(&mut self, changes: &[OfferChange], inputs: PoolInputs<'_>) {
        self.classes.iter_mut().for_each(|subqueues| subqueues.rematch(changes, inputs));
    }

    /// Opens or closes a tool's pools.
    pub(super) fn refresh_tool(&mut self, tool: ToolNo, inputs: PoolInputs<'_>) {
        self.classes.iter_mut().for_each(|subqueues| subqueues.pools.refresh_tool(tool, inputs));
    }

    /// Marks all subqueues as changed.
    pub(crate) fn touch_all(&mut self) {
        for subqueues in &mut self.classes {
            subqueues.touch(subqueues.ids().cloned().collect());
        }
    }

    /// Marks a graph's subqueues as changed after it has reached or left its limit, or got another rank.
    pub(super) fn touch_graph(&mut self, graph: GraphNo) {
        for class in CostClass::ALL {
            let subqueues = self.subqueues_of_graph(class, graph).cloned().collect();
            self.classes[class.index()].touch(subqueues);
        }
    }

    pub(crate) fn pools(&self, class: CostClass) -> &Pools {
        &self.classes[class.index()].pools
    }

    /// The subqueues of a class that hold instances of a graph. O(log n) for each.
    pub(crate) fn subqueues_of_graph(&self, class: CostClass, graph: GraphNo) -> impl Iterator<Item = &SubqueueId> {
        let from = move |bound| {
            let (of, (at, subqueue, _)) = self.of_graph.range((bound, Bound::Unbounded)).next()?;
            (*of == graph && *at == class.index()).then_some(subqueue)
        };
        let first = from(Bound::Included((graph, (class.index(), FIRST_KEY.1, WallTime(0)))));
        std::iter::successors(first, move |subqueue| {
            from(Bound::Excluded((graph, (class.index(), (*subqueue).clone(), NEVER))))
        })
    }

    pub(crate) fn subqueues(&self, class: CostClass) -> impl Iterator<Item = &SubqueueId> {
        self.classes[class.index()].ids()
    }

    /// The instances of a subqueue, in order.
    pub(crate) fn iter_subqueue<'a>(
        &'a self,
        class: CostClass,
        subqueue: &SubqueueId,
    ) -> impl Iterator<Item = QueueItem> + use<'a> {
        self.iter_from(class, subqueue, (WallTime(0), GraphNo(0), NodeNo(0)))
    }

    /// The instances of a subqueue in order, from the given position on. The seek costs O(log n).
    pub(crate) fn iter_from<'a>(
        &'a self,
        class: CostClass,
        subqueue: &SubqueueId,
        (deadline, graph, node): QueuePosition,
    ) -> impl Iterator<Item = QueueItem> + use<'a> {
        let first = (deadline, graph);
        let buckets = self.classes[class.index()].buckets(subqueue);
        let buckets = buckets.into_iter().flat_map(move |buckets| buckets.range(first..));
        buckets
            .filter(|((_, graph), _)| !self.is_hidden(*graph))
            .flat_map(move |(key, bucket)| bucket.items(*key, if *key == first { node } else { NodeNo(0) }))
    }

    /// Like [`iter_from`](Self::iter_from), for the instances of one graph.
    pub(crate) fn iter_graph<'a>(
        &'a self,
        class: CostClass,
        subqueue: &SubqueueId,
        (deadline, graph, node): QueuePosition,
    ) -> impl Iterator<Item = QueueItem> + use<'a> {
        let key = |deadline| (graph, (class.index(), subqueue.clone(), deadline));
        let buckets = self.classes[class.index()].buckets(subqueue).filter(|_| !self.is_hidden(graph));
        let deadlines = self.of_graph.range(key(deadline)..=key(NEVER)).map(|(_, (_, _, deadline))| *deadline);
        deadlines
            .map_while(move |at| Some((at, buckets?.get(&(at, graph))?)))
            .flat_map(move |(at, bucket)| bucket.items((at, graph), if at == deadline { node } else { NodeNo(0) }))
    }

    /// The last instance of a subqueue.
    pub(crate) fn last(&self, class: CostClass, subqueue: &SubqueueId) -> Option<InstanceId> {
        let ((_, graph), bucket) = self.classes[class.index()].buckets(subqueue)?.last_key_value()?;
        let ((node, start), len) = bucket.ranges.last_key_value()?;
        Some(InstanceId { graph: *graph, node: *node, index: start + len - 1 })
    }

    /// The number of instances ahead of `id` in its class, counted up to `bound`. Under the fair order, only one
    /// graph may be waiting.
    pub(crate) fn count_ahead(&self, shape: &Shape, id: InstanceId, throttle: &Throttle, bound: usize) -> usize {
        let (class, _, deadline) = key_of(shape, id.graph, id.node);
        let head = QueueItem { deadline, instance: id };
        let mut before = 0;
        let all = self.pools(CostClass::ALL[class]).unthrottled_first();
        for (_, subqueue) in all.take_while(|(front, it)| *front < head && !throttle.is_throttled(it)).take(bound) {
            before += self
                .iter_subqueue(CostClass::ALL[class], subqueue)
                .take_while(|other| *other < head)
                .take(bound - before)
                .count();
        }
        before
    }

    /// Memory use of the ranges in bytes. O(buckets).
    pub(crate) fn bytes(&self) -> usize {
        let buckets = self.classes.iter().flat_map(Subqueues::all_buckets);
        let ranges: usize = buckets
            .chain(self.parked.values().flat_map(BTreeMap::values))
            .map(|bucket| of_map(&bucket.ranges) + bucket.request_bytes())
            .sum();
        ranges + of_set(&self.of_graph) + self.classes.iter().map(Subqueues::bytes).sum::<usize>()
    }
}

/// Inserts a range and merges it with adjacent ranges, so that equal sets of instances give equal buckets.
pub(super) fn insert_range(bucket: &mut Ranges, (node, mut start): (NodeNo, u32), mut len: u32) {
    if let Some(after) = bucket.remove(&(node, start + len)) {
        len += after;
    }
    if let Some((&(before_node, before), &before_len)) = bucket.range(..(node, start)).next_back()
        && before_node == node
        && before + before_len == start
    {
        start = before;
        len += before_len;
    }
    bucket.insert((node, start), len);
}

/// Removes instances from the range that contains them. Returns `false` if no range does.
pub(super) fn take_range(bucket: &mut Ranges, instances: &Instances) -> bool {
    let Range { start: from, end: to } = instances.range();
    // Fast path: assignments usually take the whole first range.
    if let Some(first) = bucket.first_entry()
        && (*first.key(), *first.get()) == ((instances.node, from), instances.len)
    {
        first.remove();
        return true;
    }
    let before = bucket.range_mut(..=(instances.node, from)).next_back();
    let Some((&(node, start), len)) =
        before.filter(|((node, start), len)| *node == instances.node && to <= start + **len)
    else {
        return false;
    };
    let behind = start + *len - to;
    *len = from - start;
    if *len == 0 {
        bucket.remove(&(node, start));
    }
    if behind > 0 {
        bucket.insert((node, to), behind);
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(start: u32, len: u32) -> Instances {
        Instances { graph: GraphNo(1), node: NodeNo(0), start, len }
    }

    #[test]
    fn removing_instances_splits_a_range_and_reinserting_them_merges_it() {
        let mut bucket = Ranges::new();
        insert_range(&mut bucket, (NodeNo(0), 0), 10);
        assert!(take_range(&mut bucket, &range(4, 2)));
        assert!(
            !take_range(&mut bucket, &range(4, 1))
                && !take_range(&mut bucket, &range(3, 2))
                && !take_range(&mut bucket, &range(5, 2))
        );
        assert!(take_range(&mut bucket, &range(0, 1)));
        assert_eq!(bucket, Ranges::from([((NodeNo(0), 1), 3), ((NodeNo(0), 6), 4)]));
        insert_range(&mut bucket, (NodeNo(0), 4), 2);
        assert_eq!(bucket, Ranges::from([((NodeNo(0), 1), 9)]));
        assert!(!take_range(&mut bucket, &range(9, 2)));
        assert!(take_range(&mut bucket, &range(1, 9)) && bucket.is_empty());
    }
}
