//! The children of a graph: for each started instance of a node with `graph`, the nodes that it added.
//!
//! A child's nodes are ordinary nodes of the graph, numbered after all earlier ones and named `NODE.INNER` or
//! `NODE.INDEX.INNER`. Whatever applies to a whole graph therefore covers its children.

use std::sync::Arc;

use antfarm_model::{Args, GraphDefinition, Name, NodeNo, SubGraph, WallTime};

use super::Shape;
use super::builder::Builder;
use super::kind::Anchor;
use super::part::Part;
use crate::collections::{Chunked, SharedMap, allocated, of_shared};

#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Children {
    /// The children in the order in which they started.
    pub(super) slots: Chunked<Slot>,
    /// For each node after the submitted ones, its position in `slots`.
    pub(super) owners: Chunked<u32>,
    of_parent: SharedMap<(NodeNo, u32), u32>,
    /// The number of instance positions after those of the submitted nodes.
    pub(super) instances: u32,
    /// The nodes of the children that are not discarded.
    nodes: usize,
    encoded_bytes: usize,
}

impl Eq for Children {}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Slot {
    Live(Arc<Child>),
    /// A child that a retry has discarded. Its node numbers are never reused.
    Discarded {
        nodes: u32,
        instances: u32,
    },
}

/// One run of a sub-graph.
#[derive(Debug, PartialEq)]
pub struct Child {
    /// The child's position among all children of its graph.
    pub(crate) no: u32,
    pub(crate) origin: Origin,
    pub(crate) result: Option<Args>,
    prefix_len: usize,
    pub(super) part: Part,
}

/// What snapshots store of a child.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Origin {
    pub(crate) node: NodeNo,
    pub(crate) index: u32,
    /// The start of the child's relative times.
    pub(crate) started_at: WallTime,
    /// The compiled sub-graph, as the leader logged it.
    pub(crate) encoded: Arc<[u8]>,
}

impl Child {
    /// The node and the index of the instance that runs this child.
    pub fn parent(&self) -> (NodeNo, u32) {
        (self.origin.node, self.origin.index)
    }

    /// When the child started.
    pub fn started_at(&self) -> WallTime {
        self.origin.started_at
    }

    /// The child's own nodes, without those of its children.
    pub fn nodes(&self) -> impl Iterator<Item = NodeNo> + use<> {
        self.part.numbers()
    }

    pub(crate) fn first(&self) -> NodeNo {
        NodeNo(self.part.first)
    }
}

impl Slot {
    pub(super) fn live(&self) -> Option<&Child> {
        if let Self::Live(child) = self { Some(child) } else { None }
    }
}

impl Shape {
    /// The child that a node belongs to; `None` for a submitted node.
    #[doc(hidden)]
    #[inline]
    pub fn owner(&self, node: NodeNo) -> Option<&Child> {
        self.child(*self.children.owners.get((node.0 as usize).checked_sub(self.root.len())?)?)
    }

    /// The child that an instance has started.
    #[doc(hidden)]
    pub fn child_of(&self, node: NodeNo, index: u32) -> Option<&Child> {
        self.child(*self.children.of_parent.get(&(node, index))?)
    }

    /// The children around a node, from the innermost to the outermost.
    #[doc(hidden)]
    pub fn owners(&self, node: NodeNo) -> impl Iterator<Item = &Child> {
        std::iter::successors(self.owner(node), |child| self.owner(child.origin.node))
    }

    /// All children at all depths, in the order in which they started.
    #[doc(hidden)]
    pub fn children(&self) -> impl Iterator<Item = &Child> {
        self.children.slots.iter().filter_map(Slot::live)
    }

    /// The number of nodes that the graph was submitted with. They have the lowest numbers.
    #[doc(hidden)]
    pub fn submitted_count(&self) -> usize {
        self.root.len()
    }

    /// The nodes that the graph was submitted with.
    pub(crate) fn submitted(&self) -> impl Iterator<Item = NodeNo> + use<> {
        self.root.numbers()
    }

    /// Looks up a node of a child by its local name, or without a child, a submitted node.
    pub(crate) fn sibling_named(&self, child: Option<&Child>, name: &str) -> Option<NodeNo> {
        let Some(Child { part, prefix_len, .. }) = child else { return self.root.named(name) };
        part.named(&format!("{}{name}", &part.names.get(0)[..*prefix_len]))
    }

    /// A node's name as its own graph or sub-graph spells it.
    #[doc(hidden)]
    pub fn local_name(&self, node: NodeNo) -> &str {
        let (part, row) = self.locate(node);
        &part.names.get(row)[self.owner(node).map_or(0, |child| child.prefix_len)..]
    }

    pub(crate) fn child(&self, no: u32) -> Option<&Child> {
        self.children.slots.get(no as usize)?.live()
    }

    pub(crate) fn slots(&self) -> &Chunked<Slot> {
        &self.children.slots
    }

    /// Whether a loop over the nodes of one graph or child must stop before this number.
    pub(crate) fn is_boundary(&self, number: u32) -> bool {
        let owner = |number: u32| self.children.owners.get((number as usize).checked_sub(self.root.len())?);
        owner(number).is_some() && owner(number) != owner(number - 1)
    }

    /// The number of children, the number of all nodes, and the encoded size of the children.
    pub(crate) fn extent(&self) -> (usize, usize, usize) {
        (self.children.of_parent.len(), self.root.len() + self.children.nodes, self.children.encoded_bytes)
    }

    /// Adds the nodes of a child. Returns `None`, and changes nothing, if `graph` does not fit its parent.
    pub(crate) fn attach(&mut self, origin: Origin, mut graph: GraphDefinition) -> Option<u32> {
        let (parent, imports) = (self.node(origin.node)?, &self.options(origin.node).sub_graph()?.imports);
        graph.check_sound_with(imports.len()).ok()?;
        let instances: u32 = graph.nodes.iter().map(antfarm_model::NodeDefinition::instances).sum();
        if graph.nodes.len() > SubGraph::MAX_NODES
            || self.owners(origin.node).count() >= SubGraph::MAX_DEPTH
            || self.child_of(origin.node, origin.index).is_some()
            || self.instance_count() + instances > GraphDefinition::MAX_INSTANCES
        {
            return None;
        }
        let index = if self.has_items(origin.node) { format!("{}.", origin.index) } else { String::new() };
        let prefix = format!("{}.{index}", parent.id);
        let (first, count) = (u32::try_from(self.node_count()).ok()?, graph.nodes.len());
        let number = |no: NodeNo| (no.0 as usize).checked_sub(count).map_or(NodeNo(first + no.0), |at| imports[at].1);
        let mut builder = Builder::new(&graph, first, self.instance_count());
        for node in &mut graph.nodes {
            node.id = Name::new(&format!("{prefix}{}", node.id)).ok()?;
            node.renumber(number);
            builder.add(node);
        }
        let (mut part, tools) = builder.finish();
        for tool in part.kinds.iter_mut().filter_map(|kind| kind.tool.as_mut().ok()) {
            *tool = u32::try_from(self.tool_names.iter().position(|name| *name == tools[*tool as usize])?).ok()?;
        }
        for reference in graph.result.iter_mut().flat_map(|result| &mut result.references) {
            reference.of.node = number(reference.of.node);
        }
        let children = &mut self.children;
        let no = u32::try_from(children.slots.len()).ok()?;
        children.of_parent.insert((origin.node, origin.index), no);
        children.nodes += count;
        children.encoded_bytes += origin.encoded.len();
        let child = Child { no, origin, result: graph.result, prefix_len: prefix.len(), part };
        children.push(Slot::Live(Arc::new(child)), count, instances)?;
        Some(no)
    }

    /// Reserves the numbers of a discarded child while a snapshot is loaded.
    pub(crate) fn attach_discarded(&mut self, nodes: u32, instances: u32) -> Option<()> {
        let total = self.instance_count().checked_add(instances)?;
        (nodes as usize <= SubGraph::MAX_NODES && total <= GraphDefinition::MAX_INSTANCES).then_some(())?;
        self.children.push(Slot::Discarded { nodes, instances }, nodes as usize, instances)
    }

    /// Removes the nodes of a child.
    pub(crate) fn discard(&mut self, no: u32) {
        let children = &mut self.children;
        let Some(slot) = children.slots.get_mut(no as usize) else { return };
        let Some(Child { origin, part, .. }) = slot.live() else { return };
        children.of_parent.remove(&(origin.node, origin.index));
        children.nodes -= part.len();
        children.encoded_bytes -= origin.encoded.len();
        let nodes = u32::try_from(part.len()).expect("a child's size is bounded");
        *slot = Slot::Discarded { nodes, instances: part.instances_end() - part.first_instance[0] };
    }

    /// Finds a node by its full name, in `part` or below it.
    pub(super) fn find(&self, part: &Part, name: &str) -> Option<NodeNo> {
        let in_child = |(at, _): (usize, &str)| {
            let parent = part.named(&name[..at])?;
            let index = if self.has_items(parent) { name[at + 1..].split('.').next()?.parse().ok()? } else { 0 };
            self.find(&self.child_of(parent, index)?.part, name)
        };
        part.named(name).or_else(|| name.match_indices('.').find_map(in_child))
    }

    /// A node's deadline. In a child, all nodes but the handlers also have the deadline of their parent.
    #[inline]
    pub(crate) fn deadline(&self, node: NodeNo) -> Option<WallTime> {
        if (node.0 as usize) < self.root.len() {
            self.kind(node).deadline_from(self.anchor)
        } else {
            self.deadline_in_child(node)
        }
    }

    #[inline(never)]
    fn deadline_in_child(&self, node: NodeNo) -> Option<WallTime> {
        let own = self.kind(node).deadline_from(self.anchor_of(node));
        let Some(child) = self.owner(node).filter(|_| !self.is_handler(node)) else { return own };
        own.into_iter().chain(self.deadline(child.origin.node)).min()
    }

    pub(super) fn anchor_of(&self, node: NodeNo) -> Anchor {
        Anchor { child_started_at: self.owner(node).map(Child::started_at), ..self.anchor }
    }
}

impl Children {
    fn push(&mut self, slot: Slot, nodes: usize, instances: u32) -> Option<()> {
        self.owners.push_copies(&u32::try_from(self.slots.len()).ok()?, nodes);
        self.instances += instances;
        self.slots.push(slot);
        Some(())
    }

    /// Memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        /// The allocator's rounding of a small part's columns.
        const ROUNDING: usize = 320;
        let of_child = |child: &Child| {
            of_shared::<Child>() + allocated(child.origin.encoded.len()) + child.part.bytes() + ROUNDING
        };
        let slots = self.slots.bytes(|slots| slots.iter().filter_map(Slot::live).map(of_child).sum());
        slots + self.owners.bytes(|_| 0) + self.of_parent.bytes()
    }
}
