//! A graph's bundle, and the inputs and outputs of its nodes.

use std::sync::Arc;

use antfarm_model::{
    ContentDigest, DatasetInput, Dependency, FilePath, FilePattern, Input, NodeFiles, NodeNo, SHELL_TOOL,
};

use super::Shape;
use super::kind::Kind;
use crate::collections::{allocated, of_shared, of_text};

/// The most successors that [`Shape::caches_outputs`] examines.
const MAX_READERS: usize = 64;

/// The part of a shape that only a graph with files has.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct ShapeFiles {
    pub(super) bundle: Option<ContentDigest>,
    /// The distinct values of the nodes' `inputs` and `outputs`.
    pub(super) distinct: Vec<Arc<NodeFiles>>,
    /// The nodes that have inputs or outputs, in order, each with its position in `distinct`.
    pub(super) nodes: Vec<(NodeNo, u32)>,
    pub(super) has_outputs: bool,
}

/// What a node's files require of a forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FileSupport {
    None,
    /// The forager must be able to receive a bundle. Such a forager can also keep workers.
    Bundle,
    /// The forager must also have found the cluster's marker in its store.
    Store,
}

impl Shape {
    /// The digest of the graph's bundle.
    #[doc(hidden)]
    pub fn bundle(&self) -> Option<ContentDigest> {
        self.root.files.as_ref()?.bundle
    }

    /// A node's inputs and outputs, if it has any. O(log n).
    #[doc(hidden)]
    pub fn files(&self, node: NodeNo) -> Option<&NodeFiles> {
        let files = self.locate(node).0.files.as_ref()?;
        let at = files.nodes.binary_search_by_key(&node, |(node, _)| *node).ok()?;
        Some(&files.distinct[files.nodes[at].1 as usize])
    }

    /// Whether any node has outputs or attachments, or keeps files on failure.
    #[doc(hidden)]
    pub fn has_outputs(&self) -> bool {
        self.root.files.as_ref().is_some_and(|files| files.has_outputs)
    }

    /// Whether any node has inputs or outputs.
    #[doc(hidden)]
    pub fn uses_store(&self) -> bool {
        self.root.files.as_ref().is_some_and(|files| files.has_outputs || !files.nodes.is_empty())
    }

    /// Whether the node declares outputs.
    #[doc(hidden)]
    pub fn has_outputs_at(&self, node: NodeNo) -> bool {
        self.files(node).is_some_and(|files| !files.outputs.is_empty())
    }

    /// Whether a success of the node may have files: its declared outputs, or attachments.
    #[doc(hidden)]
    pub fn may_have_outputs_at(&self, node: NodeNo) -> bool {
        self.has_outputs_at(node) || self.options(node).launch.attachments
    }

    /// Whether the forager should keep the node's outputs for later attempts: the node or one of its first successors
    /// has `read_only_inputs` or `near_inputs`. Its own fields count because `defaults` also reach other sub-graphs.
    #[doc(hidden)]
    pub fn caches_outputs(&self, node: NodeNo) -> bool {
        let readers = self.successors(node).iter().take(MAX_READERS).map(|successor| successor.node);
        let mut options = readers.chain([node]).map(|node| self.options(node));
        self.has_outputs_at(node) && options.any(|options| options.near_inputs || options.launch.read_only_inputs)
    }

    /// The datasets that the submitted nodes and their sub-graphs take. O(nodes with options).
    pub(crate) fn dataset_inputs(&self) -> impl Iterator<Item = (NodeNo, &DatasetInput)> {
        self.root.options.iter().flat_map(|(node, options)| options.datasets.iter().map(|input| (*node, input)))
    }

    /// The submitted nodes that have inputs or outputs, in order.
    pub(crate) fn nodes_with_files(&self) -> impl Iterator<Item = (NodeNo, Arc<NodeFiles>)> {
        let all = self.root.files.iter().flat_map(|files| files.nodes.iter().map(move |node| (files, node)));
        all.map(|(files, (node, at))| (*node, Arc::clone(&files.distinct[*at as usize])))
    }

    /// Whether the node needs a forager that supports files and workers.
    #[doc(hidden)]
    pub fn needs_files(&self, node: NodeNo) -> bool {
        self.file_support(node) != FileSupport::None
    }

    pub(crate) fn file_support(&self, node: NodeNo) -> FileSupport {
        self.file_support_of(self.kind(node))
    }

    /// Only `run` nodes need a forager that can receive the bundle. A declared tool gets it only if its forager's
    /// configuration allows that, which an older forager's cannot.
    pub(super) fn file_support_of(&self, kind: &Kind) -> FileSupport {
        if kind.uses_store {
            FileSupport::Store
        } else if kind.run.persistent || (self.bundle().is_some() && self.tool_name_of(kind).as_str() == SHELL_TOOL) {
            FileSupport::Bundle
        } else {
            FileSupport::None
        }
    }
}

impl ShapeFiles {
    /// Memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        let distinct = self.distinct.iter().map(|files| size_of_val(files) + files_bytes(files));
        allocated(size_of::<Self>()) + distinct.sum::<usize>() + self.nodes.capacity() * size_of::<(NodeNo, u32)>()
    }
}

/// The nodes and instances whose outputs a node takes.
pub(super) fn producers(files: Option<&NodeFiles>) -> impl Iterator<Item = Dependency> {
    files.into_iter().flat_map(|files| &files.inputs).map(|input| input.of)
}

/// Memory use of a node's inputs and outputs in bytes.
pub(crate) fn files_bytes(NodeFiles { inputs, outputs }: &NodeFiles) -> usize {
    let paths = inputs.iter().flat_map(|Input { path, place, .. }| path.iter().chain(place)).map(FilePath::as_str);
    let texts = paths.chain(outputs.iter().map(FilePattern::as_str)).map(of_text);
    of_shared::<NodeFiles>()
        + allocated(size_of_val(&**inputs))
        + allocated(size_of_val(&**outputs))
        + texts.sum::<usize>()
}
