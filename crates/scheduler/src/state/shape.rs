//! The definition of a graph: its nodes, its edges, and its tools' settings at submission.

mod builder;
mod children;
mod files;
mod kind;
mod lookups;
mod outline;
mod packed;
mod part;
mod requirements;
mod spec;
mod tools;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use antfarm_model::{
    Backoff, Control, EffectClass, GivenParams, GraphDefinition, Labels, Name, NodeNo, NodeOptions, OnCancel,
    OnDeadline, OnFailure, Span, ToolNo, WallTime, When,
};

use super::ids::Instances;
use crate::collections::{of_shared, of_text};
use children::Children;
use kind::Kind;
use packed::InstanceSelector;
use part::Part;

pub use children::Child;
pub(crate) use children::{Origin, Slot};
pub(crate) use files::{FileSupport, files_bytes};
pub(crate) use kind::Anchor;
pub(crate) use lookups::Scheduled;
pub(crate) use outline::{Outline, QueueKey};
pub(crate) use packed::Successor;
pub(crate) use requirements::Requirements;
pub use spec::NodeSpec;
pub(crate) use tools::ToolUse;

/// A graph's id and policies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GraphSpec {
    /// The name, which is also the submission's idempotency key.
    pub id: Name,
    /// How a failed node affects the graph.
    pub on_failure: OnFailure,
    /// How an expired node affects the graph.
    pub on_deadline: OnDeadline,
}

/// The nodes of a graph: those that were submitted, and those that its sub-graphs have added. A node never changes.
/// [`NodeSpec`] is a view of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    graph: GraphSpec,
    tools: Vec<ToolUse>,
    /// The shell tool's settings for each pair of classes. Empty unless a node may set its own.
    shell_variants: Box<[ToolUse]>,
    /// Derived from `tools` and the nodes' own effect classes.
    irrevocable_tools: BTreeSet<ToolNo>,
    tool_names: Vec<Name>,
    max_parallel: Option<u32>,
    on_cancel: OnCancel,
    params: Option<Arc<GivenParams>>,
    document: Option<Arc<str>>,
    anchor: Anchor,
    root: Arc<Part>,
    children: Children,
}

impl Shape {
    /// Compiles a validated graph. `tool` looks up each tool's settings by name. O(n log n) in nodes and dependencies.
    ///
    /// # Errors
    /// The sorted names of the tools for which `tool` returns `None`.
    pub(crate) fn new(
        graph: impl Into<GraphDefinition>,
        tool: impl Fn(&str) -> Option<ToolUse>,
    ) -> Result<Self, Vec<Name>> {
        Outline::new(graph.into()).using(tool)
    }

    /// The graph's id and policies.
    pub fn graph(&self) -> &GraphSpec {
        &self.graph
    }

    /// What a cancellation does unless the request chooses.
    #[doc(hidden)]
    pub fn on_cancel(&self) -> OnCancel {
        self.on_cancel
    }

    /// The values that the document's parameters were given, if it has any and the cluster has recorded them.
    #[doc(hidden)]
    pub fn params(&self) -> Option<&Arc<GivenParams>> {
        self.params.as_ref()
    }

    /// The failure policies of the graph or child that a node belongs to.
    pub(crate) fn policies(&self, node: NodeNo) -> (OnFailure, OnDeadline) {
        let (part, _) = self.locate(node);
        (part.on_failure, part.on_deadline)
    }

    /// The number of nodes. It includes the unused numbers of children that a retry has discarded.
    pub fn node_count(&self) -> usize {
        self.root.len() + self.children.owners.len()
    }

    /// A node; `None` if there is no such number.
    #[inline]
    pub fn node(&self, node: NodeNo) -> Option<NodeSpec<'_>> {
        let (part, row) = self.locate(node);
        (row < part.len()).then(|| NodeSpec::new(self, node))
    }

    /// All nodes with their numbers, in submission order. The nodes of children come last.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeNo, NodeSpec<'_>)> {
        (0..).map(NodeNo).take(self.node_count()).filter_map(|no| Some((no, self.node(no)?)))
    }

    /// Looks up a node by name. O(log n).
    pub fn node_named(&self, name: &str) -> Option<NodeNo> {
        self.find(&self.root, name)
    }

    /// The part and the row of a node. The row is out of range if there is no such node.
    #[inline]
    fn locate(&self, node: NodeNo) -> (&Part, usize) {
        let row = node.0 as usize;
        if row < self.root.len() { (&self.root, row) } else { self.locate_in_child(node) }
    }

    #[inline(never)]
    fn locate_in_child(&self, node: NodeNo) -> (&Part, usize) {
        self.owner(node).map_or((&self.root, node.0 as usize), |child| (&child.part, child.part.row(node)))
    }

    /// Each assignment calls this dozens of times, so the lookup of a submitted node is kept small enough to inline.
    #[inline]
    fn kind(&self, node: NodeNo) -> &Kind {
        self.root
            .kind_of
            .get(node.0 as usize)
            .map_or_else(|| self.kind_in_child(node), |kind| &self.root.kinds[*kind as usize])
    }

    #[inline(never)]
    fn kind_in_child(&self, node: NodeNo) -> &Kind {
        static ABSENT: LazyLock<Kind> = LazyLock::new(Kind::absent);
        let (part, row) = self.locate(node);
        part.kind_of.get(row).map_or_else(|| &*ABSENT, |kind| &part.kinds[*kind as usize])
    }

    fn tool_name_of<'a>(&'a self, kind: &'a Kind) -> &'a Name {
        kind.tool.as_ref().map_or_else(|shown| shown, |tool| &self.tool_names[*tool as usize])
    }

    /// A node's condition, action and other rare fields.
    #[doc(hidden)]
    pub fn options(&self, node: NodeNo) -> &NodeOptions {
        static DEFAULTS: LazyLock<NodeOptions> = LazyLock::new(NodeOptions::default);
        self.locate(node).0.options.get(&node).map_or_else(|| &*DEFAULTS, Arc::as_ref)
    }

    /// The options of the submitted nodes that have any.
    pub(crate) fn all_options(&self) -> &BTreeMap<NodeNo, Arc<NodeOptions>> {
        &self.root.options
    }

    /// O(nodes with options).
    pub(crate) fn has_sub_graph(&self) -> bool {
        self.root.options.values().any(|options| options.sub_graph().is_some())
    }

    /// Whether the node's instances become ready as soon as its dependencies, its arguments and `not_before` allow.
    pub(crate) fn is_unconditional(&self, node: NodeNo) -> bool {
        let options = self.options(node);
        self.control(node).is_none() && options.condition.is_none() && options.action.is_none()
    }

    /// Whether the node is an array, or becomes one.
    pub(crate) fn has_items(&self, node: NodeNo) -> bool {
        let kind = self.kind(node);
        kind.array.is_some() || kind.expands
    }

    /// The backoff between a node's attempts.
    #[doc(hidden)]
    pub fn backoff(&self, node: NodeNo) -> Backoff {
        self.options(node).backoff.unwrap_or(self.tool(node).backoff)
    }

    /// Whether a node's attempts must never be repeated automatically.
    pub(crate) fn is_irrevocable(&self, node: NodeNo) -> bool {
        self.tool(node).effects == EffectClass::Irrevocable
    }

    /// The forager that a node is pinned to, and the node's deadline.
    pub(crate) fn pin_and_deadline(&self, node: NodeNo) -> (Option<&Name>, Option<WallTime>) {
        (self.kind(node).pin.as_ref(), self.deadline(node))
    }

    /// The labels that a forager needs to run a node.
    pub fn requires(&self, node: NodeNo) -> Option<&Arc<Labels>> {
        self.kind(node).requires.as_ref()
    }

    /// The submitted nodes that require labels. O(nodes) if there are any, else O(kinds).
    pub(crate) fn required_labels(&self) -> impl Iterator<Item = (NodeNo, Arc<Labels>)> {
        let nodes = if self.root.kinds.iter().any(|kind| kind.requires.is_some()) { self.root.len() } else { 0 };
        (0..).map(NodeNo).take(nodes).filter_map(|node| Some((node, Arc::clone(self.requires(node)?))))
    }

    /// Maximum number of open attempts in the graph.
    pub fn max_parallel(&self) -> Option<u32> {
        self.max_parallel
    }

    /// The submitted nodes that share the `Kind` at index `kind`; empty unless that `Kind` has a deadline.
    pub(crate) fn with_deadline(&self, kind: u32) -> &[NodeNo] {
        self.root.with_deadline.get(kind as usize)
    }

    /// A node's `for_each`, `when` and relative times; `None` if it uses none of them.
    pub fn control(&self, node: NodeNo) -> Option<&Control> {
        self.locate(node).0.controls.get(&node)
    }

    pub(crate) fn controls(&self) -> &BTreeMap<NodeNo, Control> {
        &self.root.controls
    }

    /// The condition under which a node runs. It is `Always` for `when: none_failed`.
    pub fn when(&self, node: NodeNo) -> When {
        self.kind(node).when
    }

    /// Whether a node's number of instances depends on a result.
    pub fn expands(&self, node: NodeNo) -> bool {
        self.kind(node).expands
    }

    pub(crate) fn anchor(&self) -> Anchor {
        self.anchor
    }

    /// Whether any node has a relative deadline or `not_before` time. O(kinds).
    pub(crate) fn has_relative_times(&self) -> bool {
        self.root.kinds.iter().any(|kind| kind.relative_deadline.is_some() || kind.relative_not_before.is_some())
    }

    /// The timeout of a node's attempts.
    pub fn timeout(&self, node: NodeNo) -> Span {
        self.kind(node).timeout.unwrap_or(self.tool(node).timeout)
    }

    /// The number of retries that a node has after its first attempt.
    pub fn retries(&self, node: NodeNo) -> u32 {
        self.kind(node).retries.unwrap_or(self.tool(node).retries)
    }

    /// The number of instances of all nodes, counting one for a node that [expands](Self::expands).
    pub fn instance_count(&self) -> u32 {
        self.root.instances_end() + self.children.instances
    }

    /// The number of instances of a node as submitted, or 0 if there is no such node. See
    /// [`GraphRecord::instance_count`](crate::GraphRecord::instance_count) for the current number.
    pub fn instances(&self, node: NodeNo) -> u32 {
        u32::try_from(self.all_positions(node).len()).unwrap_or(u32::MAX)
    }

    /// The position of an instance among all instances of the graph; `None` if there is no such instance.
    pub(crate) fn position(&self, node: NodeNo, index: u32) -> Option<usize> {
        self.all_positions(node).nth(index as usize)
    }

    /// The positions of a range of existing instances; see [`Shape::position`].
    pub(crate) fn positions(&self, instances: &Instances) -> Option<Range<usize>> {
        let end = instances.start.checked_add(instances.len)?;
        let all = self.all_positions(instances.node);
        (instances.len > 0 && end as usize <= all.len())
            .then(|| all.start + instances.start as usize..all.start + end as usize)
    }

    fn all_positions(&self, node: NodeNo) -> Range<usize> {
        let (part, row) = self.locate(node);
        part.first_instance.get(row + 1).map_or(0..0, |end| part.first_instance[row] as usize..*end as usize)
    }

    /// The number of distinct dependencies of a node.
    pub(crate) fn dependency_count(&self, node: NodeNo) -> u32 {
        let (part, row) = self.locate(node);
        part.dependencies.get(row).copied().unwrap_or(0)
    }

    /// The submitted nodes or those of one child, with each node after its dependencies.
    pub(crate) fn in_dependency_order(&self, nodes: &[NodeNo]) -> Vec<NodeNo> {
        let mut unvisited: Vec<u32> = nodes.iter().map(|node| self.dependency_count(*node)).collect();
        let mut free: Vec<NodeNo> = nodes.iter().copied().filter(|node| self.dependency_count(*node) == 0).collect();
        let mut ordered = Vec::with_capacity(nodes.len());
        while let Some(node) = free.pop() {
            for successor in self.successors(node) {
                let left = &mut unvisited[(successor.node.0 - nodes[0].0) as usize];
                *left -= 1;
                free.extend((*left == 0).then_some(successor.node));
            }
            ordered.push(node);
        }
        ordered
    }

    /// Whether any node depends on this node or on one of its instances.
    pub(crate) fn has_successors(&self, node: NodeNo) -> bool {
        !self.successors(node).is_empty()
    }

    /// The successors that wait for all instances of a node.
    pub(crate) fn successors_of_all(&self, node: NodeNo) -> &[Successor] {
        let all = self.successors(node);
        &all[..all.partition_point(|successor| successor.which == InstanceSelector::ALL)]
    }

    /// Whether any successor depends on an individual instance of the node.
    pub(crate) fn has_successors_of_one(&self, node: NodeNo) -> bool {
        self.successors(node).last().is_some_and(|last| last.which != InstanceSelector::ALL)
    }

    /// The successors that wait for one instance of a node.
    pub(crate) fn successors_of_one(&self, node: NodeNo, index: u32) -> &[Successor] {
        let (all, one) = (self.successors(node), InstanceSelector::from(Some(index)));
        let from = all.partition_point(|successor| successor.which < one);
        let to = all.partition_point(|successor| successor.which <= one);
        &all[from..to]
    }

    /// The text that was submitted, if the cluster has kept it.
    #[doc(hidden)]
    pub fn document(&self) -> Option<&Arc<str>> {
        self.document.as_ref()
    }

    /// The digest of the submitted nodes. `compute` is called once, and its result is cached.
    pub(crate) fn digest(&self, compute: impl FnOnce() -> [u8; 32]) -> &[u8; 32] {
        self.root.digest.of(compute)
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let tool_names: usize = self.tool_names.iter().map(|name| size_of::<Name>() + of_text(name.as_str())).sum();
        let params = self.params.iter().flat_map(|params| params.iter());
        let texts = params.flat_map(|(name, value)| value.iter().chain([name]));
        of_text(self.graph.id.as_str())
            + texts.map(|text| size_of::<String>() + of_text(text)).sum::<usize>()
            + self.document.as_deref().map_or(0, of_text)
            + tool_names
            + of_shared::<Part>()
            + self.root.bytes()
            + self.children.bytes()
            + (self.tools.capacity() + self.shell_variants.len()) * size_of::<ToolUse>()
    }
}
