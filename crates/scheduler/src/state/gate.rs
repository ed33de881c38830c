//! Tracks when all upstream nodes of a node have ended, for `when` and for the end of a child.
//!
//! In a graph with `when`, `if` or `graph`, every node has a gate. A gate opens when the node's instances are final and have no
//! open attempt, and the gates of all its dependencies are open. An opening gate passes its list of failures to its
//! successors.

use antfarm_model::NodeNo;

use super::instance::Instance;
use super::shape::Shape;
use crate::collections::{Chunked, allocated};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Gate {
    /// The number of the node's instances that have not ended, plus the number of its dependencies whose gates are
    /// closed.
    pub(crate) pending: u32,
    /// The first instances that failed or expired, in this node or upstream of it.
    pub(crate) failures: Vec<(NodeNo, u32)>,
    pub(crate) condition: super::ConditionState,
}

impl Gate {
    /// Maximum number of failures that a gate keeps, and that `$failures` lists.
    pub(crate) const MAX_FAILURES: usize = 10;

    /// The gates of a new graph; none unless it has a conditional node.
    pub(crate) fn all(shape: &Shape) -> Chunked<Self> {
        shape.nodes().take_while(|_| shape.has_conditions()).map(|(node, _)| Self::closed(shape, node)).collect()
    }

    pub(crate) fn closed(shape: &Shape, node: NodeNo) -> Self {
        Self { pending: shape.instances(node) + shape.dependency_count(node), ..Self::default() }
    }

    /// Adds failures and subtracts `number` from `pending`. Returns whether that opened the gate.
    pub(crate) fn advance(&mut self, number: u32, failures: impl Iterator<Item = (NodeNo, u32)>) -> bool {
        for failure in failures.take(Self::MAX_FAILURES) {
            if self.failures.len() < Self::MAX_FAILURES && !self.failures.contains(&failure) {
                self.failures.push(failure);
            }
        }
        let was_closed = self.pending > 0;
        self.pending = self.pending.saturating_sub(number);
        was_closed && self.pending == 0
    }

    pub(crate) fn heap_bytes(gates: &[Self]) -> usize {
        gates.iter().map(|gate| allocated(gate.failures.capacity() * size_of::<(NodeNo, u32)>())).sum()
    }
}

impl Instance {
    /// Whether the instance is final and none of its attempts can still be running.
    pub(crate) fn has_ended(&self) -> bool {
        self.state.is_final() && self.open.is_empty()
    }
}
