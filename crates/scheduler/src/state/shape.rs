//! The immutable part of a submitted graph: its nodes, its edges, and its tools' settings at submission.

mod builder;
mod files;
mod kind;
mod lookups;
mod outline;
mod packed;
mod spec;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use antfarm_model::{
    Backoff, Control, CostClass, EffectClass, GraphDefinition, Labels, Manifest, Name, NodeNo, OnDeadline, OnFailure,
    Span, ToolNo, WallTime, When, label_bytes,
};
use serde::{Deserialize, Serialize};

use super::ids::Instances;
use crate::collections::{Memo, Rows, Texts, of_text};
use files::ShapeFiles;
use kind::Kind;
use lookups::Lookups;
use packed::{InstanceSelector, PackedDependency, PackedReference};

pub(crate) use files::{FileSupport, files_bytes};
pub(crate) use kind::Anchor;
pub(crate) use lookups::Scheduled;
pub(crate) use outline::{Outline, QueueKey};
pub(crate) use packed::Successor;
pub use spec::NodeSpec;

/// A tool's settings, copied at submission so that later changes to the manifest do not affect the graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolUse {
    /// The tool.
    pub tool: ToolNo,
    /// The tool's cost class.
    pub class: CostClass,
    /// The tool's effect class.
    pub effects: EffectClass,
    /// The attempt timeout, unless a node overrides it.
    pub timeout: Span,
    /// The number of retries, unless a node overrides it.
    pub retries: u32,
    /// The backoff between retries.
    pub backoff: Backoff,
    /// How long attempts may outlive their lease.
    #[serde(skip)]
    pub(crate) disconnect_grace: Option<Span>,
}

impl ToolUse {
    pub(crate) fn new(tool: ToolNo, manifest: &Manifest) -> Self {
        Self {
            tool,
            class: manifest.cost_class,
            effects: manifest.effects,
            timeout: manifest.timeout,
            retries: manifest.retries,
            backoff: manifest.backoff,
            disconnect_grace: None,
        }
    }
}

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

/// The immutable part of a submitted graph, stored in columns: one buffer for all node names, one for all arguments,
/// and so on. Each node is a row, and [`NodeSpec`] is a view of one row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    graph: GraphSpec,
    tools: Vec<ToolUse>,
    tool_names: Vec<Name>,
    kinds: Vec<Kind>,
    pointers: Vec<Arc<str>>,
    names: Texts,
    args: Texts,
    references: Rows<PackedReference>,
    after: Rows<PackedDependency>,
    kind_of: Vec<u32>,
    /// For each node `Kind` with a deadline, the nodes of that kind.
    with_deadline: Rows<NodeNo>,
    first_instance: Vec<u32>,
    successors: Rows<Successor>,
    dependencies: Vec<u32>,
    by_name: Vec<NodeNo>,
    controls: BTreeMap<NodeNo, Control>,
    max_parallel: Option<u32>,
    files: Option<Box<ShapeFiles>>,
    anchor: Anchor,
    lookups: Lookups,
    digest: Memo<[u8; 32]>,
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

    /// The number of nodes.
    pub fn node_count(&self) -> usize {
        self.names.len()
    }

    /// A node; `None` if there is no such number.
    pub fn node(&self, node: NodeNo) -> Option<NodeSpec<'_>> {
        ((node.0 as usize) < self.node_count()).then(|| NodeSpec::new(self, node))
    }

    /// All nodes with their numbers, in submission order.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeNo, NodeSpec<'_>)> {
        (0..).map(NodeNo).take(self.node_count()).map(|no| (no, NodeSpec::new(self, no)))
    }

    /// Looks up a node by name. O(log n).
    pub fn node_named(&self, name: &str) -> Option<NodeNo> {
        let id = |no: &NodeNo| self.names.get(no.0 as usize);
        let place = self.by_name.binary_search_by(|no| id(no).cmp(name)).ok()?;
        self.by_name.get(place).copied()
    }

    fn kind(&self, node: NodeNo) -> &Kind {
        &self.kinds[self.kind_of[node.0 as usize] as usize]
    }

    /// The settings of a node's tool.
    pub fn tool(&self, node: NodeNo) -> &ToolUse {
        &self.tools[self.kind(node).tool as usize]
    }

    /// Whether a node's attempts must never be repeated automatically.
    pub(crate) fn is_irrevocable(&self, node: NodeNo) -> bool {
        self.tool(node).effects == EffectClass::Irrevocable
    }

    /// The forager that a node is pinned to, and the node's deadline.
    pub(crate) fn pin_and_deadline(&self, node: NodeNo) -> (Option<&Name>, Option<WallTime>) {
        let kind = self.kind(node);
        (kind.pin.as_ref(), kind.deadline_from(self.anchor))
    }

    /// The labels that a forager needs to run a node.
    pub fn requires(&self, node: NodeNo) -> Option<&Arc<Labels>> {
        self.kind(node).requires.as_ref()
    }

    /// The nodes that require labels. O(nodes) if there are any, else O(kinds).
    pub(crate) fn requirements(&self) -> impl Iterator<Item = (NodeNo, Arc<Labels>)> {
        let nodes = if self.kinds.iter().any(|kind| kind.requires.is_some()) { self.node_count() } else { 0 };
        (0..).map(NodeNo).take(nodes).filter_map(|node| Some((node, Arc::clone(self.requires(node)?))))
    }

    /// Maximum number of open attempts in the graph.
    pub fn max_parallel(&self) -> Option<u32> {
        self.max_parallel
    }

    /// The index and the deadline of each node `Kind` that has a deadline.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (u32, WallTime)> {
        (0..).zip(&self.kinds).filter_map(|(number, kind)| Some((number, kind.deadline_from(self.anchor)?)))
    }

    /// The nodes that share the `Kind` at index `kind`; empty unless that `Kind` has a deadline.
    pub(crate) fn with_deadline(&self, kind: u32) -> &[NodeNo] {
        self.with_deadline.get(kind as usize)
    }

    /// A node's `for_each`, `when` and relative times; `None` if it uses none of them.
    pub fn control(&self, node: NodeNo) -> Option<&Control> {
        self.controls.get(&node)
    }

    pub(crate) fn controls(&self) -> &BTreeMap<NodeNo, Control> {
        &self.controls
    }

    /// The condition under which a node runs.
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
        self.kinds.iter().any(|kind| kind.relative_deadline.is_some() || kind.relative_not_before.is_some())
    }

    /// The graph's distinct tools.
    pub fn tools(&self) -> &[ToolUse] {
        &self.tools
    }

    /// Sets the disconnect graces of the graph's tools.
    pub(crate) fn set_graces(&mut self, graces: &BTreeMap<ToolNo, Span>) {
        self.tools.iter_mut().for_each(|used| used.disconnect_grace = graces.get(&used.tool).copied());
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
        self.first_instance.last().copied().unwrap_or(0)
    }

    /// The number of instances of a node as submitted, or 0 if there is no such node. See
    /// [`GraphRecord::instance_count`](crate::GraphRecord::instance_count) for the current number.
    pub fn instances(&self, node: NodeNo) -> u32 {
        let at = node.0 as usize;
        self.first_instance.get(at + 1).map_or(0, |end| end - self.first_instance[at])
    }

    /// The position of an instance among all instances of the graph; `None` if there is no such instance.
    pub(crate) fn position(&self, node: NodeNo, index: u32) -> Option<usize> {
        (index < self.instances(node)).then(|| self.first_instance[node.0 as usize] as usize + index as usize)
    }

    /// The positions of a range of existing instances; see [`Shape::position`].
    pub(crate) fn positions(&self, instances: &Instances) -> Option<Range<usize>> {
        let end = instances.start.checked_add(instances.len)?;
        let start = self.position(instances.node, instances.start)?;
        (instances.len > 0 && end <= self.instances(instances.node)).then_some(start..start + instances.len as usize)
    }

    /// The number of distinct dependencies of a node.
    pub(crate) fn dependency_count(&self, node: NodeNo) -> u32 {
        self.dependencies[node.0 as usize]
    }

    /// Whether any node depends on this node or on one of its instances.
    pub(crate) fn has_successors(&self, node: NodeNo) -> bool {
        !self.successors.get(node.0 as usize).is_empty()
    }

    /// The successors that wait for all instances of a node.
    pub(crate) fn successors_of_all(&self, node: NodeNo) -> &[Successor] {
        let all = self.successors.get(node.0 as usize);
        &all[..all.partition_point(|successor| successor.which == InstanceSelector::ALL)]
    }

    /// Whether any successor depends on an individual instance of the node.
    pub(crate) fn has_successors_of_one(&self, node: NodeNo) -> bool {
        self.successors.get(node.0 as usize).last().is_some_and(|last| last.which != InstanceSelector::ALL)
    }

    /// The successors that wait for one instance of a node.
    pub(crate) fn successors_of_one(&self, node: NodeNo, index: u32) -> &[Successor] {
        let (all, one) = (self.successors.get(node.0 as usize), InstanceSelector::from(Some(index)));
        let from = all.partition_point(|successor| successor.which < one);
        let to = all.partition_point(|successor| successor.which <= one);
        &all[from..to]
    }

    /// The shape's digest. `compute` is called once, and its result is cached.
    pub(crate) fn digest(&self, compute: impl FnOnce() -> [u8; 32]) -> &[u8; 32] {
        self.digest.of(compute)
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let columns = self.kind_of.capacity()
            + self.first_instance.capacity()
            + self.dependencies.capacity()
            + self.by_name.capacity();
        let lists = self.references.bytes() + self.after.bytes() + self.successors.bytes() + self.with_deadline.bytes();
        let pointers: usize = self.pointers.iter().map(|pointer| size_of::<Arc<str>>() + of_text(pointer)).sum();
        let tool_names: usize = self.tool_names.iter().map(|name| size_of::<Name>() + of_text(name.as_str())).sum();
        of_text(self.graph.id.as_str())
            + tool_names
            + self.names.bytes()
            + self.args.bytes()
            + lists
            + self.lookups.bytes()
            + self.files.as_deref().map_or(0, ShapeFiles::bytes)
            + pointers
            + self.kinds.iter().filter_map(|kind| kind.requires.as_deref()).map(label_bytes).sum::<usize>()
            + self.controls.values().map(Control::bytes).sum::<usize>()
            + columns * size_of::<u32>()
            + self.kinds.capacity() * size_of::<Kind>()
            + self.tools.capacity() * size_of::<ToolUse>()
    }
}
