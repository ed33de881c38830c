//! The subqueues of one cost class, ordered by their first ready instance. A subqueue holds the ready instances that
//! the same foragers may run.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use antfarm_model::{GraphNo, Labels, Name, NodeNo, ToolNo, WallTime};

use super::ready::Bucket;
use super::size::{SizeClass, SizeMap};
use super::throttle::Throttle;
use crate::state::{FileSupport, InstanceId, Shape};

/// Identifies a subqueue: the ready instances that the same foragers may run, under the same limits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SubqueueId {
    pub(crate) tool: ToolNo,
    pub(crate) pin: Option<Name>,
    pub(crate) requires: Option<Arc<Labels>>,
    pub(crate) files: FileSupport,
    /// The instances' graph if it has `max_parallel`; such a graph gets subqueues of its own.
    pub(crate) capped: Option<GraphNo>,
    /// `None` for instances without a request.
    pub(crate) size: Option<SizeClass>,
}

impl SubqueueId {
    /// The subqueue of a node's instances.
    pub(crate) fn of(shape: &Shape, graph: GraphNo, node: NodeNo) -> Self {
        Self {
            tool: shape.tool(node).tool,
            pin: shape.pin_and_deadline(node).0.cloned(),
            requires: shape.requires(node).cloned(),
            files: shape.file_support(node),
            capped: shape.max_parallel().map(|_| graph),
            size: shape.request(node).as_ref().map(SizeClass::of),
        }
    }

    /// A range bound that sorts before all other subqueues of the tool.
    pub(super) const fn first_of(tool: ToolNo) -> Self {
        Self { tool, pin: None, requires: None, files: FileSupport::None, capped: None, size: None }
    }
}

/// A ready instance with its deadline. The derived order is the assignment order within a cost class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct QueueItem {
    pub(crate) deadline: WallTime,
    pub(crate) instance: InstanceId,
}

/// A place in a subqueue to seek to: a deadline, a graph and a node.
pub(crate) type QueuePosition = (WallTime, GraphNo, NodeNo);

/// A subqueue's buckets, by deadline and graph. No bucket is empty.
pub(super) type Buckets = BTreeMap<(WallTime, GraphNo), Bucket>;

/// The non-empty subqueues of a class.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Subqueues {
    all: BTreeMap<SubqueueId, Subqueue>,
    /// The subqueues that are not at a limit, keyed by their first instance as of the last `reorder`.
    unthrottled: BTreeMap<QueueItem, SubqueueId>,
    /// The subqueues whose tool or graph is at a limit, keyed by their first instance.
    throttled: BTreeMap<QueueItem, SubqueueId>,
    /// Subqueues that have changed since the last `reorder`.
    changed: Vec<SubqueueId>,
}

/// The ready instances of a subqueue.
#[derive(Debug, Clone, Default, PartialEq)]
struct Subqueue {
    buckets: Buckets,
    /// The subqueue's key in `unthrottled` or `throttled`.
    front: Option<QueueItem>,
    is_throttled: bool,
    /// The smallest request in each bucket, as of the last `reorder`.
    sizes: SizeMap<(WallTime, GraphNo)>,
    /// The buckets with requests that have changed since then.
    resized: Vec<(WallTime, GraphNo)>,
}

impl Subqueues {
    /// A subqueue's buckets.
    pub(super) fn buckets(&self, subqueue: &SubqueueId) -> Option<&Buckets> {
        self.all.get(subqueue).map(|queue| &queue.buckets)
    }

    /// A subqueue's buckets, and the smallest request in each.
    pub(super) fn sizes(&self, subqueue: &SubqueueId) -> Option<(&Buckets, &SizeMap<(WallTime, GraphNo)>)> {
        self.all.get(subqueue).map(|queue| (&queue.buckets, &queue.sizes))
    }

    /// Mutable access to a bucket. Marks it and its subqueue as changed.
    pub(super) fn bucket(
        &mut self,
        subqueue: &SubqueueId,
        key: (WallTime, GraphNo),
    ) -> Entry<'_, (WallTime, GraphNo), Bucket> {
        if self.changed.last() != Some(subqueue) {
            self.changed.push(subqueue.clone());
        }
        let queue = self.all.entry(subqueue.clone()).or_default();
        if subqueue.size.is_some() && queue.resized.last() != Some(&key) {
            queue.resized.push(key);
        }
        queue.buckets.entry(key)
    }

    /// Reorders the changed subqueues, so that a subqueue moves at most once per entry. O(log n) for each change.
    pub(super) fn reorder(&mut self, throttle: &Throttle) {
        let Self { all, unthrottled, throttled, changed } = self;
        for subqueue in changed.drain(..) {
            let Some(queue) = all.get_mut(&subqueue) else { continue };
            for key in queue.resized.drain(..) {
                queue.sizes.set(key, queue.buckets.get(&key).and_then(Bucket::least));
            }
            let (front, is_throttled) = (first_of(&queue.buckets), throttle.is_throttled(&subqueue));
            if (front, is_throttled) != (queue.front, queue.is_throttled) {
                let from = if queue.is_throttled { &mut *throttled } else { &mut *unthrottled };
                queue.front.take().map(|before| from.remove(&before));
                (queue.front, queue.is_throttled) = (front, is_throttled);
                let to = if is_throttled { &mut *throttled } else { &mut *unthrottled };
                front.map(|front| to.insert(front, subqueue.clone()));
            }
            if front.is_none() {
                all.remove(&subqueue);
            }
        }
    }

    /// Marks these subqueues as changed, so that the next [`reorder`](Self::reorder) reorders them.
    pub(super) fn touch(&mut self, subqueues: Vec<SubqueueId>) {
        self.changed.extend(subqueues);
    }

    pub(super) fn of_tool(&self, tool: ToolNo) -> impl Iterator<Item = &SubqueueId> {
        self.all
            .range(SubqueueId::first_of(tool)..)
            .map(|(subqueue, _)| subqueue)
            .take_while(move |subqueue| subqueue.tool == tool)
    }

    /// The subqueues whose tool or graph is at a limit, ordered by their first instances.
    pub(super) fn throttled(&self) -> impl Iterator<Item = (&QueueItem, &SubqueueId)> {
        self.throttled.iter()
    }

    /// The unthrottled subqueues with their first instances, ordered by those instances.
    pub(super) fn unthrottled(&self) -> impl Iterator<Item = (&QueueItem, &SubqueueId)> {
        self.unthrottled.iter()
    }

    /// The buckets of all subqueues.
    pub(super) fn all_buckets(&self) -> impl Iterator<Item = &Bucket> {
        self.all.values().flat_map(|queue| queue.buckets.values())
    }
}

fn first_of(buckets: &Buckets) -> Option<QueueItem> {
    let ((deadline, graph), bucket) = buckets.first_key_value()?;
    let ((node, index), _) = bucket.ranges.first_key_value()?;
    Some(QueueItem { deadline: *deadline, instance: InstanceId { graph: *graph, node: *node, index: *index } })
}
