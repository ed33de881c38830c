//! Compiles a graph node by node into the columns of a [`Part`].

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{Dependency, GraphDefinition, Name, NodeDefinition, NodeFiles, NodeNo, When};

use super::files::ShapeFiles;
use super::kind::{Anchor, Distinct, Kind};
use super::lookups::Lookups;
use super::packed::{InstanceSelector, PackedReference, Successor};

use super::part::Part;
use crate::collections::{Memo, Rows, Texts};

/// A part whose nodes are being added.
pub(super) struct Builder {
    part: Part,
    tool_names: Distinct<Name>,
    kinds: Distinct<Kind>,
    pointers: Distinct<Arc<str>>,
    files: Distinct<Arc<NodeFiles>>,
    /// Each edge, as the dependency and its successor.
    edges: Vec<(NodeNo, Successor)>,
    /// The dependencies of the node that is being added.
    wanted: Vec<(Dependency, bool)>,
    instances: u32,
}

impl Builder {
    /// Creates a builder for the nodes of `graph`, given the numbers of its first node and its first instance.
    pub(super) fn new(graph: &GraphDefinition, first: u32, instances: u32) -> Self {
        let (nodes, bundle) = (graph.nodes.len(), graph.bundle);
        let part = Part {
            first,
            on_failure: graph.on_failure,
            on_deadline: graph.on_deadline,
            kinds: Vec::new(),
            pointers: Vec::new(),
            names: Texts::with_capacity(nodes, graph.nodes.iter().map(|node| node.id.as_str().len()).sum()),
            args: Texts::with_capacity(nodes, graph.nodes.iter().map(|node| node.args.json.len()).sum()),
            references: Rows::with_capacity(nodes),
            after: Rows::with_capacity(nodes),
            kind_of: Vec::with_capacity(nodes),
            with_deadline: Rows::with_capacity(0),
            first_instance: Vec::with_capacity(nodes + 1),
            successors: Rows::with_capacity(nodes),
            dependencies: Vec::with_capacity(nodes),
            by_name: Vec::new(),
            controls: BTreeMap::new(),
            options: BTreeMap::new(),
            files: bundle.map(|_| Box::new(ShapeFiles { bundle, ..ShapeFiles::default() })),

            lookups: Lookups::default(),
            digest: Memo::default(),
            bytes: Memo::default(),
        };
        let (tool_names, kinds, pointers) = (Distinct::new(), Distinct::new(), Distinct::new());
        Self {
            part,
            tool_names,
            kinds,
            pointers,
            files: Distinct::new(),
            edges: Vec::new(),
            wanted: Vec::new(),
            instances,
        }
    }

    /// Appends a node.
    pub(super) fn add(&mut self, node: &NodeDefinition) {
        let part = &mut self.part;
        let no = NodeNo(part.first + u32::try_from(part.names.len()).expect("a sound graph has at most 2²⁸ instances"));
        let has_action = node.options.as_ref().is_some_and(|options| options.action.is_some());
        let number = if has_action { Err(node.tool.clone()) } else { Ok(self.tool_names.number(node.tool.clone())) };
        if let Some(graph) = node.sub_graph() {
            for tool in &graph.tools {
                self.tool_names.number(tool.clone());
            }
        }
        if node.keeps_files() || node.may_attach() || node.sub_graph().is_some_and(|graph| graph.uses_store) {
            part.files.get_or_insert_default().has_outputs = true;
        }
        part.options.extend(node.options.clone().map(|options| (no, options)));
        part.controls.extend(node.control().map(|control| (no, control)));

        let conditional = node.when != When::Success;
        part.kind_of.push(self.kinds.number(Kind::new(number, node)));
        part.names.push(node.id.as_str());
        part.args.push(&node.args.json);
        let pointers = &mut self.pointers;
        part.references.push(node.args.references.iter().map(|reference| PackedReference {
            at: reference.at,
            of: reference.of.into(),
            pointer: reference.pointer.as_ref().map(|pointer| pointers.number(Arc::clone(pointer))).into(),
        }));
        part.after.push(node.after.iter().map(|of| (*of).into()));
        if let Some(of_node) = &node.files {
            let files = part.files.get_or_insert_default();
            files.nodes.push((no, self.files.number(Arc::clone(of_node))));
            files.has_outputs |= !of_node.outputs.is_empty();
        }
        part.first_instance.push(self.instances);
        self.instances += node.instances();
        let wanted = &mut self.wanted;
        part.dependencies_of(no, node.files.as_deref()).for_each(|one| wanted.push(one));
        wanted.sort_unstable_by_key(|(of, needs_result)| (*of, !needs_result));
        wanted.dedup_by_key(|(of, _)| *of);
        part.dependencies.push(u32::try_from(wanted.len()).expect("a graph's text is bounded"));
        let waits = |(of, needs_result): (Dependency, bool)| {
            (of.node, Successor { which: InstanceSelector::from(of.index), node: no, needs_result, conditional })
        };
        self.edges.extend(wanted.drain(..).map(waits));
    }

    /// Builds the part, and returns it with the tools that its kinds refer to.
    pub(super) fn finish(self) -> (Part, Vec<Name>) {
        let Self { mut part, tool_names, kinds, pointers, files, mut edges, instances, .. } = self;
        part.first_instance.push(instances);

        part.kinds = kinds.into_values();
        part.kinds.shrink_to_fit();
        part.pointers = pointers.into_values();
        if let Some(of_part) = &mut part.files {
            of_part.distinct = files.into_values();
            of_part.nodes.shrink_to_fit();
        }
        edges.sort_unstable();
        let mut edges = edges.into_iter().peekable();
        let mut by_name: Vec<NodeNo> = part.numbers().collect();
        for node in &by_name {
            part.successors.push(std::iter::from_fn(|| edges.next_if(|(of, _)| of == node)).map(|(_, waits)| waits));
        }
        // The stable sort merges the long sorted runs that numbered names form.
        by_name.sort_by_key(|no| part.names.sort_key(part.row(*no)));
        part.by_name = by_name;
        part.with_deadline = with_deadline(&part);
        part.lookups = Lookups::of(&part);
        part.names.shrink();
        part.args.shrink();
        part.references.shrink();
        part.after.shrink();
        part.successors.shrink();
        part.with_deadline.shrink();
        (part, tool_names.into_values())
    }
}

/// For each `Kind`, the nodes that share it if it has a deadline, and otherwise an empty list.
fn with_deadline(part: &Part) -> Rows<NodeNo> {
    let has_deadline = |kind: u32| part.kinds[kind as usize].deadline_from(Anchor::default()).is_some();
    let of_nodes = part.kind_of.iter().copied().zip(part.numbers());
    let mut nodes: Vec<(u32, NodeNo)> = of_nodes.filter(|(kind, _)| has_deadline(*kind)).collect();
    nodes.sort_unstable();
    let mut nodes = nodes.into_iter().peekable();
    let mut rows = Rows::with_capacity(part.kinds.len());
    for (kind, _) in (0..).zip(&part.kinds) {
        rows.push(std::iter::from_fn(|| nodes.next_if(|(of, _)| *of == kind)).map(|(_, node)| node));
    }
    rows
}
