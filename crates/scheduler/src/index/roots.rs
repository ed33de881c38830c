//! Groups a new graph's root nodes into ready-queue buckets before the graph and its tools have numbers.

use std::collections::BTreeMap;

use antfarm_model::{GraphNo, NodeNo};

use super::ready::{Bucket, NEVER, ReadyQueues};
use super::subqueues::SubqueueId;
use crate::state::{Outline, QueueKey, Shape};

/// The nodes that are ready on submission, by queue.
#[derive(Debug, Default)]
pub(crate) struct Roots(BTreeMap<QueueKey, Bucket>);

impl Roots {
    pub(crate) fn bucket_count(&self) -> usize {
        self.0.len()
    }

    /// Collects all instances of `nodes`, which must be in ascending order. O(n log n).
    pub(crate) fn of(outline: &Outline, nodes: &[NodeNo]) -> Self {
        let mut buckets: BTreeMap<QueueKey, Bucket> = BTreeMap::new();
        for alike in nodes.chunk_by(|one, next| outline.kind_of(*one) == outline.kind_of(*next)) {
            let bucket = buckets.entry(outline.queue_of(outline.kind_of(alike[0]))).or_default();
            let instances = outline.shape().instances(alike[0]);
            let ranges = alike.iter().map(|node| ((*node, 0), instances));
            if bucket.ranges.is_empty() {
                bucket.ranges = ranges.collect(); // builds full tree nodes in one pass
            } else {
                bucket.ranges.extend(ranges);
            }
            bucket.size += u64::from(instances) * alike.len() as u64;
        }
        Self(buckets)
    }
}

impl ReadyQueues {
    /// Queues the roots of a new graph without requests or cost classes of its own. O(log n) for each queue.
    pub(crate) fn add_roots(&mut self, graph: GraphNo, shape: &Shape, roots: Roots) {
        for ((tool, pin, requirements, deadline), bucket) in roots.0 {
            let tool = &shape.tools()[tool as usize];
            let subqueue = SubqueueId {
                tool: tool.tool,
                pin,
                requirements,
                capped: shape.max_parallel().map(|_| graph),
                size: None,
            };
            self.attach(graph, (tool.class.index(), subqueue, deadline.unwrap_or(NEVER)), bucket);
        }
    }
}
