//! Indexes of a graph's results, so that the cost of resolving a reference does not depend on the size of the result.
//!
//! The indexes depend only on the results: they are updated when a result is applied, and rebuilt when a snapshot is
//! loaded. All replicas therefore have the same indexes, and work-budget costs may depend on them.

use std::sync::Arc;

use antfarm_model::NodeNo;
use antfarm_model::pointer::PointerIndex;

use super::graph::GraphRecord;
use super::instance::Instance;
use super::shape::Shape;
use super::{Counts, InstanceState};
use crate::collections::{COUNTERS, SharedMap, allocated};

#[derive(Debug, Clone, Default)]
pub(crate) struct ResultIndex {
    /// A pointer index for each large result that a JSON pointer refers into.
    pointers: SharedMap<(NodeNo, u32), Arc<PointerIndex>>,
    /// For each array node that is referenced as a list: the number of its results, and their total length.
    lists: SharedMap<NodeNo, (u32, usize)>,
    /// The most recently indexed result, with its pointer index. One `End` can give the same result to thousands of
    /// instances, which then share that index.
    last: Option<(Arc<str>, Option<Arc<PointerIndex>>)>,
    pointer_bytes: usize,
    /// The number of results that were changed by masking a secret.
    pub(crate) masked: usize,
    pub(crate) failures: Excused,
}

/// Counts the instances that failed or expired but do not decide the graph's state: those of optional nodes, and those
/// in children, whose parents fail in their place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Excused {
    pub(crate) counts: Counts,
    pub(crate) tolerated: u32,
}

impl Excused {
    pub(crate) fn add(&mut self, shape: &Shape, node: NodeNo, state: InstanceState, number: u32) {
        if matches!(state, InstanceState::Failed | InstanceState::Expired) && Self::covers(shape, node) {
            self.counts.add(state, number);
            self.tolerated += if shape.options(node).optional { number } else { 0 };
        }
    }

    fn covers(shape: &Shape, node: NodeNo) -> bool {
        shape.options(node).optional || shape.owner(node).is_some()
    }
}

impl ResultIndex {
    /// Indexes all results of a graph.
    pub(crate) fn of(graph: &GraphRecord) -> Self {
        let (mut index, shape) = (Self::default(), graph.shape());
        for (node, _) in shape.nodes().filter(|(node, _)| shape.is_listed(*node) || shape.is_pointed_into(*node)) {
            for at in 0..graph.instance_count(node) {
                if let Some(result) = graph.instance(node, at).and_then(Instance::result) {
                    index.add(shape, node, at..at + 1, result);
                }
            }
        }
        for (node, _) in shape
            .nodes()
            .take_while(|_| !shape.all_options().is_empty())
            .filter(|(node, _)| Excused::covers(shape, *node))
        {
            for instance in (0..graph.instance_count(node)).filter_map(|at| graph.instance(node, at)) {
                index.failures.add(shape, node, instance.state, 1);
            }
        }
        let expanded = graph.expanded.iter().flat_map(|(_, instances)| instances.iter());
        index.masked = graph.instances.iter().chain(expanded).filter(|instance| instance.masked).count();
        index
    }

    /// Records that these instances have succeeded with `result`.
    pub(crate) fn add(&mut self, shape: &Shape, node: NodeNo, indices: std::ops::Range<u32>, result: &Arc<str>) {
        if shape.is_listed(node) {
            let (count, bytes) = self.lists.get(&node).copied().unwrap_or_default();
            let added = result.trim_ascii().len().saturating_mul(indices.len());
            self.lists.insert(node, (count + indices.end - indices.start, bytes.saturating_add(added)));
        }
        if result.len() <= PointerIndex::SCAN_BYTES || !shape.is_pointed_into(node) {
            return;
        }
        if !self.last.as_ref().is_some_and(|(last, _)| Arc::ptr_eq(last, result) || last == result) {
            let built = PointerIndex::new(result);
            let bytes = |built: &PointerIndex| allocated(COUNTERS + size_of::<PointerIndex>()) + built.bytes();
            self.pointer_bytes += built.as_ref().map_or(0, bytes);
            self.last = Some((Arc::clone(result), built.map(Arc::new)));
        }
        if let Some((last, Some(built))) = &mut self.last {
            last.clone_from(result);
            indices.for_each(|index| self.pointers.insert((node, index), Arc::clone(built)));
        }
    }

    pub(crate) fn pointers(&self, node: NodeNo, index: u32) -> Option<&PointerIndex> {
        self.pointers.get(&(node, index)).map(Arc::as_ref)
    }

    /// The length of the JSON list of an array node's results, if all `count` of them exist.
    pub(crate) fn list_len(&self, node: NodeNo, count: u32) -> Option<usize> {
        let (_, bytes) = self.lists.get(&node).filter(|(found, _)| *found == count)?;
        Some(bytes.saturating_add(count as usize + 1)) // commas and brackets
    }

    pub(crate) fn bytes(&self) -> usize {
        self.pointers.bytes() + self.lists.bytes() + self.pointer_bytes
    }
}

/// Ignores `last` and `pointer_bytes`, which depend on the order in which the results arrived.
impl PartialEq for ResultIndex {
    fn eq(&self, other: &Self) -> bool {
        self.pointers == other.pointers
            && self.lists == other.lists
            && self.masked == other.masked
            && self.failures == other.failures
    }
}
