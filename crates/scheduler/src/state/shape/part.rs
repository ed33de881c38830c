//! The nodes of a submitted graph or of one child, in columns: one buffer for all names, one for all arguments, and so on.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{Control, NodeNo, NodeOptions, OnDeadline, OnFailure, WallTime, label_bytes};

use super::files::ShapeFiles;
use super::kind::{Anchor, Kind};
use super::lookups::Lookups;
use super::packed::{PackedDependency, PackedReference, Successor};
use crate::collections::{Memo, Rows, Texts, of_text};

/// Nodes with consecutive numbers, one per row. No edge leaves a part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Part {
    /// The number of the node in the first row.
    pub(super) first: u32,
    pub(super) on_failure: OnFailure,
    pub(super) on_deadline: OnDeadline,
    pub(super) kinds: Vec<Kind>,
    pub(super) pointers: Vec<Arc<str>>,
    pub(super) names: Texts,
    pub(super) args: Texts,
    pub(super) references: Rows<PackedReference>,
    pub(super) after: Rows<PackedDependency>,
    pub(super) kind_of: Vec<u32>,
    /// For each node `Kind` with a deadline, the nodes of that kind.
    pub(super) with_deadline: Rows<NodeNo>,
    pub(super) first_instance: Vec<u32>,
    pub(super) successors: Rows<Successor>,
    pub(super) dependencies: Vec<u32>,
    pub(super) by_name: Vec<NodeNo>,
    pub(super) controls: BTreeMap<NodeNo, Control>,
    pub(super) options: BTreeMap<NodeNo, Arc<NodeOptions>>,
    pub(super) files: Option<Box<ShapeFiles>>,
    pub(super) lookups: Lookups,
    pub(super) digest: Memo<[u8; 32]>,
    pub(super) bytes: Memo<usize>,
}

impl Part {
    pub(super) fn len(&self) -> usize {
        self.kind_of.len()
    }

    pub(super) fn numbers(&self) -> impl Iterator<Item = NodeNo> + use<> {
        (self.first..).map(NodeNo).take(self.len())
    }

    /// The row of one of the part's nodes.
    pub(super) fn row(&self, node: NodeNo) -> usize {
        (node.0 - self.first) as usize
    }

    /// The kind of one of the part's nodes.
    pub(super) fn kind(&self, node: NodeNo) -> &Kind {
        &self.kinds[self.kind_of[self.row(node)] as usize]
    }

    /// Looks up a node by its full name. O(log n).
    pub(super) fn named(&self, name: &str) -> Option<NodeNo> {
        let place = self.by_name.binary_search_by(|no| self.names.get(self.row(*no)).cmp(name)).ok()?;
        self.by_name.get(place).copied()
    }

    /// The position after the part's last instance.
    pub(super) fn instances_end(&self) -> u32 {
        self.first_instance.last().copied().unwrap_or(0)
    }

    /// The index and the deadline of each `Kind` that has a deadline.
    pub(super) fn deadlines(&self, anchor: Anchor) -> impl Iterator<Item = (u32, WallTime)> {
        (0..).zip(&self.kinds).filter_map(move |(number, kind)| Some((number, kind.deadline_from(anchor)?)))
    }

    /// Memory use in bytes, without the struct itself.
    pub(super) fn bytes(&self) -> usize {
        *self.bytes.of(|| self.count_bytes())
    }

    fn count_bytes(&self) -> usize {
        let columns = self.kind_of.capacity()
            + self.first_instance.capacity()
            + self.dependencies.capacity()
            + self.by_name.capacity();
        let lists = self.references.bytes() + self.after.bytes() + self.successors.bytes() + self.with_deadline.bytes();
        let pointers: usize = self.pointers.iter().map(|pointer| size_of::<Arc<str>>() + of_text(pointer)).sum();
        self.names.bytes()
            + self.args.bytes()
            + lists
            + self.lookups.bytes()
            + self.files.as_deref().map_or(0, ShapeFiles::bytes)
            + pointers
            + self.kinds.iter().filter_map(|kind| kind.requires.as_deref()).map(label_bytes).sum::<usize>()
            + self.controls.values().map(Control::bytes).sum::<usize>()
            + self.options.values().map(|options| options.bytes()).sum::<usize>()
            + columns * size_of::<u32>()
            + self.kinds.capacity() * size_of::<Kind>()
    }
}
