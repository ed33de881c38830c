//! Sorted tables derived from a shape, so that `apply` never searches all of its nodes.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{Control, Dependency, Name, NodeNo, WallTime, When};

use super::kind::Anchor;
use super::packed::Successor;
use super::{Part, Shape};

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
    /// The successors of optional nodes and of nodes that filter their items.
    lenient: Box<[NodeNo]>,
    has_gates: bool,
    has_guards: bool,
}

impl Lookups {
    pub(super) fn of(part: &Part) -> Self {
        let anchor = Anchor::default();
        let mut schedule: Vec<_> = part.deadlines(anchor).map(|(kind, at)| (at, Scheduled::Deadline(kind))).collect();
        let (mut pointed_into, mut listed) = (BTreeSet::new(), BTreeSet::new());
        for no in part.numbers() {
            schedule.extend(part.kind(no).not_before_from(anchor).map(|at| (at, Scheduled::NotBefore(no))));
            for reference in part.references.get(part.row(no)) {
                let of = Dependency::from(reference.of);
                if reference.pointer.index().is_some_and(|row| !part.pointers[row as usize].is_empty()) {
                    pointed_into.insert(of.node);
                } else if of.index.is_none() && (part.kind(of.node).array.is_some() || part.kind(of.node).expands) {
                    listed.insert(of.node);
                }
            }
        }
        pointed_into.extend(part.controls.values().filter_map(Control::list_source).map(|of| of.node));
        schedule.sort_unstable();
        let pins: BTreeSet<Name> = part.kinds.iter().filter_map(|kind| kind.pin.clone()).collect();
        let may_lack_results = part.options.iter().filter(|(_, options)| options.optional || options.filters_items());
        let lenient: BTreeSet<NodeNo> = may_lack_results.flat_map(|(node, _)| successors(part, *node)).collect();
        let has_gates = part.controls.values().any(|control| control.when != When::Success)
            || part.options.values().any(|options| options.condition.is_some() || options.sub_graph().is_some());
        Self {
            schedule: schedule.into(),
            pointed_into: pointed_into.into_iter().collect(),
            listed: listed.into_iter().collect(),
            pins: pins.into_iter().collect(),
            handlers: handlers(part).into_iter().collect(),
            lenient: lenient.into_iter().collect(),
            has_gates,
            has_guards: part.options.values().any(|options| options.condition.is_some() || options.action.is_some()),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let Self { schedule, pointed_into, listed, pins, handlers, lenient, .. } = self;
        let nodes: usize = [pointed_into, listed, handlers, lenient].map(|nodes| size_of_val(&**nodes)).iter().sum();
        nodes + size_of_val(&**schedule) + size_of_val(&**pins)
    }
}

fn successors(part: &Part, node: NodeNo) -> impl Iterator<Item = NodeNo> {
    part.successors.get(part.row(node)).iter().map(|successor| successor.node)
}

/// The nodes with `when: always` or `when: failure`, and everything downstream of the latter.
fn handlers(part: &Part) -> BTreeSet<NodeNo> {
    let with = |when| part.controls.iter().filter(move |(_, control)| control.when == when).map(|(node, _)| *node);
    let mut handlers = BTreeSet::new();
    let mut unvisited: Vec<NodeNo> = with(When::Failure).collect();
    while let Some(node) = unvisited.pop() {
        if handlers.insert(node) {
            unvisited.extend(successors(part, node));
        }
    }
    handlers.extend(with(When::Always).filter(|node| part.options.get(node).is_none_or(|it| !it.none_failed)));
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
        let deadlines = self.root.deadlines(anchor).map(|(kind, at)| (at, Scheduled::Deadline(kind)));
        let mut schedule: Box<[_]> = starts.chain(deadlines).collect();
        schedule.sort_unstable();
        if schedule != self.root.lookups.schedule {
            let root = Arc::make_mut(&mut self.root);
            root.lookups.schedule = schedule;
            root.bytes.clear();
        }
    }

    /// Whether any node has `when`, `if` or `graph`, so that the graph has gates.
    #[doc(hidden)]
    pub fn has_conditions(&self) -> bool {
        self.root.lookups.has_gates
    }

    /// Whether the node's graph or child has an `if`, an approval or a sub-graph.
    pub(crate) fn has_guards(&self, node: NodeNo) -> bool {
        self.locate(node).0.lookups.has_guards
    }

    /// Whether the node has `when: always`.
    #[doc(hidden)]
    pub fn is_cleanup(&self, node: NodeNo) -> bool {
        self.when(node) == When::Always && !self.options(node).none_failed
    }

    /// Whether the node gets `null` for a missing result.
    pub(crate) fn is_lenient(&self, node: NodeNo) -> bool {
        self.when(node) != When::Success || self.locate(node).0.lookups.lenient.binary_search(&node).is_ok()
    }

    /// Whether the node may run after a failure has halted its graph.
    pub fn is_handler(&self, node: NodeNo) -> bool {
        self.locate(node).0.lookups.handlers.binary_search(&node).is_ok()
    }

    /// The submitted nodes' deadlines and `not_before` times in firing order. Snapshots store positions in this list.
    pub(crate) fn schedule(&self) -> &[(WallTime, Scheduled)] {
        &self.root.lookups.schedule
    }

    /// Whether any reference selects a part of this node's result with a JSON pointer.
    pub(crate) fn is_pointed_into(&self, node: NodeNo) -> bool {
        self.locate(node).0.lookups.pointed_into.binary_search(&node).is_ok()
    }

    /// Whether a reference takes the list of all results of this array node.
    pub(crate) fn is_listed(&self, node: NodeNo) -> bool {
        self.locate(node).0.lookups.listed.binary_search(&node).is_ok()
    }

    /// Whether any node is pinned to `forager`.
    pub(crate) fn pins(&self, forager: &Name) -> bool {
        let mut parts = self.children().map(|child| &child.part).chain([&*self.root]);
        parts.any(|part| part.lookups.pins.binary_search(forager).is_ok())
    }

    /// The nodes that use the result or the outputs of an instance, each with whether it takes the outputs.
    #[doc(hidden)]
    pub fn users_of(&self, node: NodeNo, index: u32) -> impl Iterator<Item = (NodeNo, bool)> {
        let all = self.successors_of_all(node).iter().chain(self.successors_of_one(node, index));
        let takes_outputs = move |user| super::files::producers(self.files(user)).any(|of| of.node == node);
        all.filter(|next| next.needs_result).map(move |next| (next.node, takes_outputs(next.node)))
    }

    /// The successors of the whole node, then those of each instance. Snapshots store positions in this list.
    pub(crate) fn successors(&self, node: NodeNo) -> &[Successor] {
        let (part, row) = self.locate(node);
        part.successors.get(row)
    }
}
