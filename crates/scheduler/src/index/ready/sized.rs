//! Finds the next ready node whose request fits, and adds up the requests that wait.

use std::collections::BTreeMap;

use antfarm_model::{CostClass, GraphNo, NodeNo, Resource, Resources, WallTime};

use super::{Bucket, NEVER, ReadyQueues};
use crate::index::size::{Size, SizeMap, size_of_request};
use crate::index::throttle::Throttle;
use crate::index::{QueuePosition, SubqueueId};
use crate::state::Instances;

/// The requests of the ready instances that no limit holds back.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Demand {
    /// The number of instances that have a request.
    pub instances: u64,
    /// The sum of their requests, in each resource's unit.
    pub amounts: BTreeMap<Resource, u128>,
}

/// The requests in a bucket.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::index) struct Requests {
    nodes: SizeMap<NodeNo>,
    /// The sums of the CPUs, the memory, the GPUs and each named resource of the size class.
    totals: Vec<u128>,
}

impl Bucket {
    /// A lower bound on the requests.
    pub(in crate::index) fn least(&self) -> Option<Size> {
        self.requests.as_ref()?.nodes.least().copied()
    }

    /// Counts the request of instances that were added to the ranges.
    pub(super) fn add_request(&mut self, instances: &Instances, request: &Resources) {
        let requests = self.requests.get_or_insert_default();
        requests.nodes.set(instances.node, Some(size_of_request(request)));
        requests.totals.resize(amounts(request, 0).count(), 0);
        requests.totals.iter_mut().zip(amounts(request, instances.len)).for_each(|(total, amount)| *total += amount);
    }

    /// Stops counting the request of instances that were taken from the ranges.
    pub(super) fn take_request(&mut self, instances: &Instances, request: &Resources) {
        let Some(requests) = &mut self.requests else { return };
        requests.totals.iter_mut().zip(amounts(request, instances.len)).for_each(|(total, amount)| *total -= amount);
        if self.ranges.range((instances.node, 0)..).next().is_none_or(|((node, _), _)| *node != instances.node) {
            requests.nodes.set(instances.node, None);
        }
    }

    pub(super) fn request_bytes(&self) -> usize {
        self.requests.as_ref().map_or(0, |_| size_of::<Requests>() + SizeMap::<NodeNo>::bytes(self.ranges.len() + 1))
    }
}

fn amounts(request: &Resources, instances: u32) -> impl Iterator<Item = u128> {
    let built_in = [request.millicpus, request.memory_bytes, request.gpus].map(Option::unwrap_or_default);
    built_in.into_iter().chain(request.named.values().copied()).map(move |it| u128::from(it) * u128::from(instances))
}

impl ReadyQueues {
    /// The first node of a subqueue from `from` on whose size `fits`, in one graph or in any. `fits` must also hold
    /// for every smaller size. O(log n) calls of it, unless a group's minimum fits although none of its members does.
    pub(crate) fn next_fitting(
        &self,
        (class, subqueue, only): (CostClass, &SubqueueId, Option<GraphNo>),
        from: QueuePosition,
        fits: &impl Fn(&Size) -> bool,
    ) -> Option<QueuePosition> {
        let (buckets, sizes) = self.classes[class.index()].sizes(subqueue)?;
        let in_bucket = |(deadline, graph): (WallTime, GraphNo)| {
            let bucket = buckets.get(&(deadline, graph)).filter(|_| !self.is_hidden(graph))?;
            let first = if (deadline, graph) == (from.0, from.1) { from.2 } else { NodeNo(0) };
            bucket.requests.as_ref()?.nodes.find_map(first, fits, &|node| Some((deadline, graph, node)))
        };
        let Some(graph) = only else { return sizes.find_map((from.0, from.1), fits, &in_bucket) };
        let key = |deadline| (graph, (class.index(), subqueue.clone(), deadline));
        self.of_graph.range(key(from.0)..=key(NEVER)).find_map(|(_, (_, _, deadline))| in_bucket((*deadline, graph)))
    }

    /// A lower bound on the requests in a subqueue.
    pub(crate) fn least(&self, class: CostClass, subqueue: &SubqueueId) -> Option<&Size> {
        self.classes[class.index()].sizes(subqueue)?.1.least()
    }

    /// O(buckets).
    pub(crate) fn demand(&self, throttle: &Throttle) -> Demand {
        let mut demand = Demand::default();
        for subqueues in &self.classes {
            for subqueue in subqueues.ids().filter(|it| it.size.is_some() && !throttle.is_throttled(it)) {
                let (Some(size), Some(buckets)) = (&subqueue.size, subqueues.buckets(subqueue)) else { continue };
                let named = size.names().iter().cloned().map(Resource::Named);
                let resources = [Resource::Cpus, Resource::Memory, Resource::Gpus].into_iter().chain(named);
                demand.instances += buckets.values().map(|bucket| bucket.size).sum::<u64>();
                for (at, resource) in resources.enumerate() {
                    let totals = buckets.values().filter_map(|bucket| bucket.requests.as_ref()?.totals.get(at));
                    *demand.amounts.entry(resource).or_default() += totals.sum::<u128>();
                }
            }
        }
        demand
    }
}
