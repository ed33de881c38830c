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
        let mut of_kinds: BTreeMap<u32, Vec<NodeNo>> = BTreeMap::new();
        for node in nodes {
            of_kinds.entry(outline.kind_of(*node)).or_default().push(*node);
        }
        let mut of_queues: BTreeMap<QueueKey, Vec<NodeNo>> = BTreeMap::new();
        for (kind, nodes) in of_kinds {
            of_queues.entry(outline.queue_of(kind)).or_default().extend(nodes);
        }
        let bucket = |nodes: Vec<NodeNo>| {
            let range = |node| ((node, 0), outline.shape().instances(node));
            let ranges: BTreeMap<_, _> = nodes.into_iter().map(range).collect();
            let size = ranges.values().map(|len| u64::from(*len)).sum();
            Bucket { ranges, size, requests: None }
        };
        Self(of_queues.into_iter().map(|(key, nodes)| (key, bucket(nodes))).collect())
    }
}

impl ReadyQueues {
    /// Queues the roots of a new graph without requests or cost classes of its own. O(log n) for each queue.
    pub(crate) fn add_roots(&mut self, graph: GraphNo, shape: &Shape, roots: Roots) {
        for ((tool, pin, requires, files, deadline), bucket) in roots.0 {
            let tool = &shape.tools()[tool as usize];
            let subqueue = SubqueueId {
                tool: tool.tool,
                pin,
                requires,
                files,
                capped: shape.max_parallel().map(|_| graph),
                size: None,
            };
            self.attach(graph, (tool.class.index(), subqueue, deadline.unwrap_or(NEVER)), bucket);
        }
    }
}
