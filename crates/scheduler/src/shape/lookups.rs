//! Sorted tables derived from a shape, so that `apply` never searches all of its nodes.

use std::collections::BTreeSet;

use antfarm_model::{Name, NodeNo, WallTime};

use super::Shape;
use super::packed::Successor;

/// Something that happens to a graph at a fixed wall time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scheduled {
    /// The nodes of this kind expire.
    Deadline(u32),
    NotBefore(NodeNo),
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Lookups {
    schedule: Box<[(WallTime, Scheduled)]>,
    pointed_into: Box<[NodeNo]>,
    listed: Box<[NodeNo]>,
    pins: Box<[Name]>,
}

impl Lookups {
    pub(super) fn of(shape: &Shape) -> Self {
        let mut schedule: Vec<_> = shape.deadlines().map(|(kind, at)| (at, Scheduled::Deadline(kind))).collect();
        let (mut pointed_into, mut listed) = (BTreeSet::new(), BTreeSet::new());
        for (no, node) in shape.nodes() {
            schedule.extend(node.not_before.map(|at| (at, Scheduled::NotBefore(no))));
            for reference in node.references() {
                let of = reference.of;
                if reference.pointer.is_some_and(|pointer| !pointer.is_empty()) {
                    pointed_into.insert(of.node);
                } else if of.index.is_none() && shape.node(of.node).is_some_and(|node| node.array.is_some()) {
                    listed.insert(of.node);
                }
            }
        }
        schedule.sort_unstable();
        let pins: BTreeSet<Name> = shape.kinds.iter().filter_map(|kind| kind.pin.clone()).collect();
        Self {
            schedule: schedule.into(),
            pointed_into: pointed_into.into_iter().collect(),
            listed: listed.into_iter().collect(),
            pins: pins.into_iter().collect(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let Self { schedule, pointed_into, listed, pins } = self;
        size_of_val(&**schedule) + size_of_val(&**pointed_into) + size_of_val(&**listed) + size_of_val(&**pins)
    }
}

impl Shape {
    /// All deadlines and `not_before` times in firing order. Snapshots store positions in this list.
    pub(crate) fn schedule(&self) -> &[(WallTime, Scheduled)] {
        &self.lookups.schedule
    }

    /// Whether a reference with a JSON pointer names the node.
    pub(crate) fn is_pointed_into(&self, node: NodeNo) -> bool {
        self.lookups.pointed_into.binary_search(&node).is_ok()
    }

    /// Whether a reference takes the list of all results of this array node.
    pub(crate) fn is_listed(&self, node: NodeNo) -> bool {
        self.lookups.listed.binary_search(&node).is_ok()
    }

    /// Whether a node is pinned to that forager.
    pub(crate) fn pins(&self, forager: &Name) -> bool {
        self.lookups.pins.binary_search(forager).is_ok()
    }

    /// The successors of the whole node, then those of each instance. Snapshots store positions in this list.
    pub(crate) fn successors(&self, node: NodeNo) -> &[Successor] {
        self.successors.get(node.0 as usize)
    }
}
