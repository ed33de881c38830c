//! Sorted tables derived from a shape, so that `apply` never searches all of its nodes.

use std::collections::BTreeSet;

use antfarm_model::{Control, Name, NodeNo, WallTime, When};

use super::Shape;
use super::kind::Anchor;
use super::packed::Successor;

/// A deadline or `not_before` time that a graph must fire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scheduled {
    /// The deadline of all nodes that share the `Kind` at this index.
    Deadline(u32),
    NotBefore(NodeNo),
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Lookups {
    schedule: Box<[(WallTime, Scheduled)]>,
    pointed_into: Box<[NodeNo]>,
    listed: Box<[NodeNo]>,
    pins: Box<[Name]>,
    handlers: Box<[NodeNo]>,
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
                } else if of.index.is_none() && (shape.kind(of.node).array.is_some() || shape.expands(of.node)) {
                    listed.insert(of.node);
                }
            }
        }
        pointed_into.extend(shape.controls.values().filter_map(Control::list_source).map(|of| of.node));
        schedule.sort_unstable();
        let pins: BTreeSet<Name> = shape.kinds.iter().filter_map(|kind| kind.pin.clone()).collect();
        Self {
            schedule: schedule.into(),
            pointed_into: pointed_into.into_iter().collect(),
            listed: listed.into_iter().collect(),
            pins: pins.into_iter().collect(),
            handlers: handlers(shape).into_iter().collect(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let Self { schedule, pointed_into, listed, pins, handlers } = self;
        size_of_val(&**handlers)
            + size_of_val(&**schedule)
            + size_of_val(&**pointed_into)
            + size_of_val(&**listed)
            + size_of_val(&**pins)
    }
}

/// The conditional nodes, and everything downstream of a node with `when: failure`.
fn handlers(shape: &Shape) -> BTreeSet<NodeNo> {
    let with = |when| shape.controls.iter().filter(move |(_, control)| control.when == when).map(|(node, _)| *node);
    let mut handlers = BTreeSet::new();
    let mut unvisited: Vec<NodeNo> = with(When::Failure).collect();
    while let Some(node) = unvisited.pop() {
        if handlers.insert(node) {
            unvisited.extend(shape.successors(node).iter().map(|successor| successor.node));
        }
    }
    handlers.extend(with(When::Always));
    handlers
}

impl Shape {
    /// Sets the reference times for relative deadlines and `not_before` times. O(kinds), plus sorting those times.
    pub(crate) fn set_anchor(&mut self, anchor: Anchor) {
        self.anchor = anchor;
        if anchor.retried_at.or(anchor.waived_until).is_none() && !self.has_relative_times() {
            return;
        }
        let starts = self.schedule().iter().filter_map(|(_, item)| match *item {
            Scheduled::NotBefore(node) => Some((self.kind(node).not_before_from(anchor)?, *item)),
            Scheduled::Deadline(_) => None,
        });
        let deadlines = self.deadlines().map(|(kind, at)| (at, Scheduled::Deadline(kind)));
        let mut schedule: Box<[_]> = starts.chain(deadlines).collect();
        schedule.sort_unstable();
        self.lookups.schedule = schedule;
    }

    /// Whether any node has `when: failure` or `when: always`.
    pub(crate) fn has_conditions(&self) -> bool {
        !self.lookups.handlers.is_empty()
    }

    /// Whether the node may run after a failure has halted its graph.
    pub fn is_handler(&self, node: NodeNo) -> bool {
        self.lookups.handlers.binary_search(&node).is_ok()
    }

    /// All deadlines and `not_before` times in firing order. Snapshots store positions in this list.
    pub(crate) fn schedule(&self) -> &[(WallTime, Scheduled)] {
        &self.lookups.schedule
    }

    /// Whether any reference selects a part of this node's result with a JSON pointer.
    pub(crate) fn is_pointed_into(&self, node: NodeNo) -> bool {
        self.lookups.pointed_into.binary_search(&node).is_ok()
    }

    /// Whether a reference takes the list of all results of this array node.
    pub(crate) fn is_listed(&self, node: NodeNo) -> bool {
        self.lookups.listed.binary_search(&node).is_ok()
    }

    /// Whether any node is pinned to `forager`.
    pub(crate) fn pins(&self, forager: &Name) -> bool {
        self.lookups.pins.binary_search(forager).is_ok()
    }

    /// The successors of the whole node, then those of each instance. Snapshots store positions in this list.
    pub(crate) fn successors(&self, node: NodeNo) -> &[Successor] {
        self.successors.get(node.0 as usize)
    }
}
