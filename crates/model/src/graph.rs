//! A validated, compiled task graph, in which nodes refer to each other by number.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    ContentDigest, FilePattern, ForEach, Labels, Name, NodeFiles, NodeNo, NodeOptions, OnCancel, Placeholder, Span,
    WallTime, When,
};

/// The policy for the rest of a graph when one of its nodes fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnFailure {
    /// The graph fails: running nodes are cancelled and waiting nodes are skipped.
    #[default]
    FailGraph,
    /// Only the successors of the failed node are skipped.
    Continue,
}

/// The policy for the rest of a graph when one of its nodes misses its deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnDeadline {
    /// The graph expires: running nodes are cancelled and waiting nodes are skipped.
    #[default]
    FailGraph,
    /// The successors of the expired node are skipped. The other nodes run, and the graph then ends as expired.
    SkipSuccessors,
    /// Successors that list the expired node only in `after` still run; those that need its result are skipped.
    Continue,
}

/// A checked task graph. The order of `nodes` is the submission order; a [`NodeNo`] is a position in it.
///
/// This type is internal to Antfarm and gains fields between releases. [`Workflow`](crate::Workflow) is the stable
/// form.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct GraphDefinition {
    /// The graph's name, which is also the submission's idempotency key.
    pub id: Name,
    /// The policy for the rest of the graph when a node fails.
    pub on_failure: OnFailure,
    /// The policy for the rest of the graph when a node misses its deadline.
    pub on_deadline: OnDeadline,
    /// The maximum number of the graph's attempts that are assigned or running at once; at least 1.
    pub max_parallel: Option<u32>,
    /// The digest of the bundle that holds the graph's `files`.
    pub bundle: Option<ContentDigest>,
    /// What a cancellation does unless the request chooses.
    pub on_cancel: OnCancel,
    /// The values that the submission gave. They are already substituted, and are not part of the digest.
    pub params: GivenParams,
    /// The text that was submitted, if the cluster keeps it. It is not part of the digest.
    pub document: Option<Arc<str>>,
    /// In a child, the result of its parent.
    pub result: Option<Args>,
    /// The nodes. There is at least one, and their dependencies form no cycle.
    pub nodes: Vec<NodeDefinition>,
}

/// Each declared parameter with the text that was given for it, or `None` if it took its default.
#[doc(hidden)]
pub type GivenParams = BTreeMap<String, Option<String>>;

impl GraphDefinition {
    /// A graph with this id and these nodes, and defaults for all other fields.
    pub fn new(id: Name, nodes: Vec<NodeDefinition>) -> Self {
        let (on_failure, on_deadline, max_parallel, bundle, on_cancel, params, document, result) = Default::default();
        Self { id, on_failure, on_deadline, max_parallel, bundle, on_cancel, params, document, result, nodes }
    }

    /// Whether any node has inputs or outputs, so that the graph needs an object store. A bundle needs none.
    pub fn uses_store(&self) -> bool {
        self.nodes.iter().any(|node| {
            node.files.is_some()
                || node.keeps_files()
                || !node.datasets().is_empty()
                || node.sub_graph().is_some_and(|graph| graph.uses_store)
        })
    }
}

/// A node of a graph: one call of a tool, or an array of calls.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct NodeDefinition {
    /// The node's name, unique in its graph.
    pub id: Name,
    /// The tool that the node calls.
    pub tool: Name,
    /// The tool's arguments.
    pub args: Args,
    /// The positions in `args` where the scheduler inserts `$item` or `$failures`, sorted by offset.
    pub placeholders: Vec<Placeholder>,
    /// The nodes that must succeed first, without duplicates. Dependencies in `args.references` are not repeated here.
    pub after: Vec<Dependency>,
    /// Which outcomes of the node's predecessors allow the node to run.
    pub when: When,
    /// The time at which the node expires if it has not finished.
    pub deadline: Option<WallTime>,
    /// The deadline, relative to the graph's submission or its latest retry.
    pub relative_deadline: Option<Span>,
    /// The earliest time at which the node may start.
    pub not_before: Option<WallTime>,
    /// The earliest start, relative to the graph's submission.
    pub relative_not_before: Option<Span>,
    /// The time limit of an attempt. `None` uses the manifest's timeout.
    pub timeout: Option<Span>,
    /// The number of retries after the first attempt. `None` uses the manifest's value.
    pub retries: Option<u32>,
    /// The only forager that may run the node.
    pub pin: Option<Name>,
    /// The labels that a forager needs to run the node; never an empty set.
    pub requires: Option<Arc<Labels>>,
    /// The number of instances, at least 1, if the node is an array.
    pub array: Option<u32>,
    /// The list to iterate over. The node gets one instance per item.
    pub for_each: Option<Box<ForEach>>,
    /// The node's inputs and outputs, if it has any.
    pub files: Option<Arc<NodeFiles>>,
    /// The node's condition, action and other rare fields, if it has any.
    pub options: Option<Arc<NodeOptions>>,
}

impl NodeDefinition {
    /// A node with this id, tool and arguments, and defaults for all other fields.
    pub fn new(id: Name, tool: Name, args: Args) -> Self {
        Self {
            id,
            tool,
            args,
            placeholders: Vec::new(),
            after: Vec::new(),
            when: When::Success,
            deadline: None,
            relative_deadline: None,
            not_before: None,
            relative_not_before: None,
            timeout: None,
            retries: None,
            pin: None,
            requires: None,
            array: None,
            for_each: None,
            files: None,
            options: None,
        }
    }

    /// The number of instances: 1, unless the node is an array.
    pub fn instances(&self) -> u32 {
        self.array.unwrap_or(1)
    }

    /// Whether the node is neither an array nor has `for_each`.
    pub(crate) fn is_plain(&self) -> bool {
        self.array.is_none() && self.for_each.is_none()
    }

    /// The patterns of the node's `outputs`.
    pub(crate) fn outputs(&self) -> &[FilePattern] {
        self.files.as_ref().map_or(&[], |files| &files.outputs)
    }

    /// The node's dependencies: those of its references first, then those in `after`. This order decides which cycle an
    /// error reports if several are equally short.
    pub(crate) fn dependencies(&self) -> impl Iterator<Item = Dependency> {
        self.args.references.iter().map(|reference| reference.of).chain(self.after.iter().copied())
    }

    /// The positions in the graph of the nodes that this node waits for.
    pub(crate) fn predecessors(&self) -> impl Iterator<Item = usize> {
        self.dependencies().map(|of| of.node.0 as usize)
    }
}

/// The node, or the single instance of an array node, that another node waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dependency {
    /// The node that is waited for.
    pub node: NodeNo,
    /// The index of the instance that is waited for, or `None` for all of the node's instances.
    pub index: Option<u32>,
}

impl Dependency {
    /// Widens this dependency to all instances of its node.
    #[must_use]
    pub const fn all(self) -> Self {
        Self { node: self.node, index: None }
    }
}

/// Arguments as canonical JSON (no whitespace, keys in document order), with the offsets of their references.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Args {
    /// The JSON text, with `null` in place of each reference.
    pub json: Arc<str>,
    /// The references, sorted by `at`.
    pub references: Vec<Reference>,
}

/// A use of another node's result inside [`Args`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// The byte offset in `json` of the `null` that the result replaces.
    pub at: u32,
    /// The source of the result. A reference to an array node without an index yields the list of its results.
    pub of: Dependency,
    /// The part of the result, as an RFC 6901 JSON pointer (`/rows/0`), or `None` for all of it.
    pub pointer: Option<Arc<str>>,
}
