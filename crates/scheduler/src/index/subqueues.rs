//! The subqueues of one cost class. A subqueue holds the ready instances that the same foragers may run.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use antfarm_model::{CostClass, GraphNo, Name, NodeNo, ToolNo, WallTime};

use super::needs::Needs;
use super::offers::OfferChange;
use super::pools::{PoolId, PoolInputs, Pools, Priority};
use super::ready::Bucket;
use super::size::{SizeClass, SizeMap};
use crate::collections::of_map;
use crate::state::{InstanceId, Requirements, Shape};

/// Identifies a subqueue: the ready instances that the same foragers may run, under the same limits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SubqueueId {
    pub(crate) tool: ToolNo,
    pub(crate) pin: Option<Name>,
    pub(crate) requirements: Requirements,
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
            requirements: shape.requirements(node),
            capped: shape.max_parallel().map(|_| graph),
            size: shape.request(node).as_ref().map(SizeClass::of),
        }
    }

    /// A range bound that sorts before all other subqueues of the tool.
    pub(super) const fn first_of(tool: ToolNo) -> Self {
        Self { tool, pin: None, requirements: Requirements::NONE, capped: None, size: None }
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
    pub(super) pools: Pools,
    /// The members of the pools, by what they need of a forager.
    needs: Needs,
    /// Subqueues that have changed since the last `reorder`.
    changed: Vec<SubqueueId>,
}

/// The ready instances of a subqueue.
#[derive(Debug, Clone, Default, PartialEq)]
struct Subqueue {
    buckets: Buckets,
    /// The subqueue's pool and its place there, as of the last `reorder`.
    membership: Option<(Arc<PoolId>, Priority)>,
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
    pub(super) fn reorder(&mut self, class: CostClass, inputs: PoolInputs<'_>) {
        let Self { all, pools, needs, changed } = self;
        for subqueue in changed.drain(..) {
            let Some(queue) = all.get_mut(&subqueue) else { continue };
            for key in queue.resized.drain(..) {
                queue.sizes.set(key, queue.buckets.get(&key).and_then(Bucket::least));
            }
            let before = queue.membership.as_ref();
            let after = first_of(&queue.buckets).map(|front| {
                let same = before.map(|(pool, _)| pool).filter(|pool| pool.cap == inputs.cap(&subqueue));
                let pool = same.map_or_else(|| pools.id_for(&subqueue, inputs), Arc::clone);
                (pool, inputs.priority(class, &subqueue, front))
            });
            match (before, &after) {
                (None, Some(_)) => needs.insert(&subqueue),
                (Some(_), None) => needs.remove(&subqueue),
                (None, None) | (Some(_), Some(_)) => {}
            }
            if before != after.as_ref() || subqueue.size.is_some() {
                queue.move_to(after, &subqueue, pools, inputs);
            }
            if queue.buckets.is_empty() {
                all.remove(&subqueue);
            }
        }
    }

    /// Moves the subqueues that have gained or lost a forager. O(log n) for each.
    pub(super) fn rematch(&mut self, changes: &[OfferChange], inputs: PoolInputs<'_>) {
        for subqueue in self.needs.affected_by(changes) {
            let queue = self.all.get_mut(subqueue).expect("a subqueue leaves `needs` before it is removed");
            let after = queue.membership.as_ref().map(|(_, priority)| (self.pools.id_for(subqueue, inputs), *priority));
            queue.move_to(after, subqueue, &mut self.pools, inputs);
        }
    }

    /// Marks these subqueues as changed, so that the next [`reorder`](Self::reorder) reorders them.
    pub(super) fn touch(&mut self, subqueues: Vec<SubqueueId>) {
        self.changed.extend(subqueues);
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &SubqueueId> {
        self.all.keys()
    }

    /// Memory use in bytes, without the buckets. O(pools).
    pub(super) fn bytes(&self) -> usize {
        of_map(&self.all) + self.pools.bytes() + self.needs.bytes()
    }

    /// The buckets of all subqueues.
    pub(super) fn all_buckets(&self) -> impl Iterator<Item = &Bucket> {
        self.all.values().flat_map(|queue| queue.buckets.values())
    }
}

impl Subqueue {
    /// Replaces the membership. A pool that the subqueue stays in is changed in one step, so that it is not rebuilt.
    fn move_to(
        &mut self,
        after: Option<(Arc<PoolId>, Priority)>,
        id: &SubqueueId,
        pools: &mut Pools,
        inputs: PoolInputs<'_>,
    ) {
        let mut before = std::mem::replace(&mut self.membership, after);
        let after = self.membership.as_ref();
        if let Some((left, priority)) = before.take_if(|(old, _)| after.is_none_or(|(new, _)| new != old)) {
            pools.change(&left, inputs, |pool| pool.remove(priority));
        }
        let Some((joined, priority)) = after else { return };
        pools.change(joined, inputs, |pool| {
            if let Some((_, former)) = before {
                pool.remove(former);
            }
            pool.insert(*priority, id.clone(), self.sizes.least().copied());
        });
    }
}

fn first_of(buckets: &Buckets) -> Option<QueueItem> {
    let ((deadline, graph), bucket) = buckets.first_key_value()?;
    let ((node, index), _) = bucket.ranges.first_key_value()?;
    Some(QueueItem { deadline: *deadline, instance: InstanceId { graph: *graph, node: *node, index: *index } })
}
