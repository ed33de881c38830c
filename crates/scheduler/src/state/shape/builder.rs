//! Compiles a graph node by node into the columns of a [`Shape`].

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{ContentDigest, Control, Dependency, Name, NodeDefinition, NodeFiles, NodeNo, When};

use super::files::{ShapeFiles, producers};
use super::kind::{Anchor, Distinct, Kind};
use super::lookups::Lookups;
use super::packed::{InstanceSelector, PackedReference, Successor};
use super::spec::dependencies_of;
use super::{GraphSpec, Shape};
use crate::collections::{Memo, Rows, Texts};

/// A shape whose nodes are being added.
pub(super) struct Builder {
    shape: Shape,
    tool_names: Distinct<Name>,
    kinds: Distinct<Kind>,
    pointers: Distinct<Arc<str>>,
    files: Distinct<Arc<NodeFiles>>,
    /// Each edge, as the dependency and its successor.
    edges: Vec<(NodeNo, Successor)>,
    instances: u32,
}

impl Builder {
    /// Creates a builder with capacity for `nodes` nodes.
    pub(super) fn new(
        graph: GraphSpec,
        nodes: usize,
        max_parallel: Option<u32>,
        bundle: Option<ContentDigest>,
    ) -> Self {
        let shape = Shape {
            graph,
            tools: Vec::new(),
            tool_names: Vec::new(),
            kinds: Vec::new(),
            pointers: Vec::new(),
            names: Texts::with_capacity(nodes),
            args: Texts::with_capacity(nodes),
            references: Rows::with_capacity(nodes),
            after: Rows::with_capacity(nodes),
            kind_of: Vec::with_capacity(nodes),
            with_deadline: Rows::with_capacity(0),
            first_instance: Vec::with_capacity(nodes + 1),
            successors: Rows::with_capacity(nodes),
            dependencies: Vec::with_capacity(nodes),
            by_name: Vec::new(),
            controls: BTreeMap::new(),
            max_parallel,
            files: bundle.map(|_| Box::new(ShapeFiles { bundle, ..ShapeFiles::default() })),
            anchor: Anchor::default(),
            lookups: Lookups::default(),
            digest: Memo::default(),
        };
        let (tool_names, kinds, pointers) = (Distinct::new(), Distinct::new(), Distinct::new());
        Self { shape, tool_names, kinds, pointers, files: Distinct::new(), edges: Vec::new(), instances: 0 }
    }

    /// Appends a node.
    pub(super) fn add(&mut self, node: &NodeDefinition) {
        let shape = &mut self.shape;
        let no = NodeNo(u32::try_from(shape.names.len()).expect("a sound graph has at most 2²⁸ instances"));
        let number = self.tool_names.number(node.tool.clone());
        shape.controls.extend(node.control().map(|control| (no, control)));
        let list = shape.controls.get(&no).and_then(Control::list_source);
        let conditional = node.when != When::Success;
        shape.kind_of.push(self.kinds.number(Kind::new(number, node)));
        shape.names.push(node.id.as_str());
        shape.args.push(&node.args.json);
        let pointers = &mut self.pointers;
        shape.references.push(node.args.references.iter().map(|reference| PackedReference {
            at: reference.at,
            of: reference.of.into(),
            pointer: reference.pointer.as_ref().map(|pointer| pointers.number(Arc::clone(pointer))).into(),
        }));
        shape.after.push(node.after.iter().map(|of| (*of).into()));
        if let Some(of_node) = &node.files {
            let files = shape.files.get_or_insert_default();
            files.nodes.push((no, self.files.number(Arc::clone(of_node))));
            files.has_outputs |= !of_node.outputs.is_empty();
        }
        shape.first_instance.push(self.instances);
        self.instances += node.instances();
        let references = node.args.references.iter().map(|reference| reference.of);
        let wanted =
            dependencies_of(node.after.iter().copied(), references.chain(list).chain(producers(node.files.as_deref())));
        shape.dependencies.push(u32::try_from(wanted.len()).expect("a graph's text is bounded"));
        let waits = |(of, needs_result): (Dependency, bool)| {
            (of.node, Successor { which: InstanceSelector::from(of.index), node: no, needs_result, conditional })
        };
        self.edges.extend(wanted.into_iter().map(waits));
    }

    /// Builds the shape. The caller must still fill in its tool settings.
    pub(super) fn finish(self) -> Shape {
        let Self { mut shape, tool_names, kinds, pointers, files, mut edges, instances } = self;
        shape.first_instance.push(instances);
        shape.tool_names = tool_names.into_values();
        shape.kinds = kinds.into_values();
        shape.pointers = pointers.into_values();
        if let Some(of_shape) = &mut shape.files {
            of_shape.distinct = files.into_values();
            of_shape.nodes.shrink_to_fit();
        }
        edges.sort_unstable();
        let mut edges = edges.into_iter().peekable();
        let mut by_name: Vec<NodeNo> = (0..).map(NodeNo).take(shape.node_count()).collect();
        for node in &by_name {
            shape.successors.push(std::iter::from_fn(|| edges.next_if(|(of, _)| of == node)).map(|(_, waits)| waits));
        }
        by_name.sort_unstable_by_key(|no| shape.names.sort_key(no.0 as usize));
        shape.by_name = by_name;
        shape.with_deadline = with_deadline(&shape);
        shape.lookups = Lookups::of(&shape);
        shape.names.shrink();
        shape.args.shrink();
        shape.references.shrink();
        shape.after.shrink();
        shape.successors.shrink();
        shape.with_deadline.shrink();
        shape
    }
}

/// For each `Kind`, the nodes that share it if it has a deadline, and otherwise an empty list.
fn with_deadline(shape: &Shape) -> Rows<NodeNo> {
    let has_deadline = |kind: u32| shape.kinds[kind as usize].deadline_from(Anchor::default()).is_some();
    let of_nodes = shape.kind_of.iter().copied().zip((0..).map(NodeNo));
    let mut nodes: Vec<(u32, NodeNo)> = of_nodes.filter(|(kind, _)| has_deadline(*kind)).collect();
    nodes.sort_unstable();
    let mut nodes = nodes.into_iter().peekable();
    let mut rows = Rows::with_capacity(shape.kinds.len());
    for (kind, _) in (0..).zip(&shape.kinds) {
        rows.push(std::iter::from_fn(|| nodes.next_if(|(of, _)| *of == kind)).map(|(_, node)| node));
    }
    rows
}
