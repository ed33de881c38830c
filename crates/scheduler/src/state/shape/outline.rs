//! The part of a shape that depends only on the submitted graph, not on tool manifests.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{GraphDefinition, Name, NodeNo, WallTime};

use super::builder::Builder;
use super::{Anchor, Children, GraphSpec, Requirements, Shape, ToolUse};

/// A [`Shape`] without its tool settings, which are copied from the state at submission.
#[derive(Debug)]
pub(crate) struct Outline(Shape);

/// Identifies a node's ready-queue bucket: the index of its tool in the graph, its pin, its requirements and
/// its deadline.
pub(crate) type QueueKey = (u32, Option<Name>, Requirements, Option<WallTime>);

impl Outline {
    /// Compiles a validated graph. O(n log n) in nodes and dependencies.
    pub(crate) fn new(graph: GraphDefinition) -> Self {
        let mut builder = Builder::new(&graph, 0, 0);
        let GraphDefinition { id, on_failure, on_deadline, on_cancel, max_parallel, params, document, nodes, .. } =
            graph;
        for node in nodes {
            builder.add(&node);
        }
        let (root, tool_names) = builder.finish();
        Self(Shape {
            graph: GraphSpec { id, on_failure, on_deadline },
            tools: Vec::new(),
            shell_variants: Box::default(),
            irrevocable_tools: BTreeSet::new(),
            tool_names,
            max_parallel,
            on_cancel,
            params: (!params.is_empty()).then(|| Arc::new(params)),
            document,
            anchor: Anchor::default(),
            root: Arc::new(root),
            children: Children::default(),
        })
    }

    /// The shape, whose tool settings are still empty.
    pub(crate) fn shape(&self) -> &Shape {
        &self.0
    }

    /// The number of a node's `Kind`.
    pub(crate) fn kind_of(&self, node: NodeNo) -> u32 {
        self.0.root.kind_of[node.0 as usize]
    }

    /// The ready-queue bucket for the nodes that share the `Kind` at index `kind`.
    pub(crate) fn queue_of(&self, kind: u32) -> QueueKey {
        let kind = &self.0.root.kinds[kind as usize];
        let tool = *kind.tool.as_ref().expect("only a node with a tool is ready on submission");
        (tool, kind.pin.clone(), self.0.requirements_of(kind), kind.deadline)
    }

    /// Whether [`Self::queue_of`] cannot tell which nodes share a queue. A node's request and its own cost class must
    /// first be combined with the manifest. `has_default` selects the tools with a default request. O(kinds).
    pub(crate) fn queues_depend_on_manifests(&self, has_default: impl Fn(&Name) -> bool) -> bool {
        self.0.root.kinds.iter().any(|kind| kind.resources.is_some() || kind.run.cost_class.is_some())
            || self.0.tool_names.iter().any(has_default)
    }

    /// The sorted names of the graph's tools that `has_manifest` rejects.
    pub(crate) fn tools_without(&self, has_manifest: impl Fn(&str) -> bool) -> Vec<Name> {
        let mut unknown: Vec<Name> =
            self.0.tool_names.iter().filter(|name| !has_manifest(name.as_str())).cloned().collect();
        unknown.sort_unstable();
        unknown
    }

    /// Completes the shape. `tool` looks up each tool's settings by name. O(tools).
    ///
    /// # Errors
    /// The sorted names of the tools for which `tool` returns `None`.
    pub(crate) fn using(mut self, tool: impl Fn(&str) -> Option<ToolUse>) -> Result<Shape, Vec<Name>> {
        let mut uses = Vec::with_capacity(self.0.tool_names.len());
        for name in &self.0.tool_names {
            uses.push(tool(name.as_str()).ok_or_else(|| self.tools_without(|name| tool(name).is_some()))?);
        }
        self.0.tools = uses;
        self.0.derive_from_tools();
        Ok(self.0)
    }
}
