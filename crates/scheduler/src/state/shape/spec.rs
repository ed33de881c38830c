//! A view of one node in a graph's columnar shape.

use std::collections::BTreeMap;

use antfarm_model::{Args, Control, Dependency, Name, NodeDefinition, NodeFiles, NodeNo, Reference, Span, WallTime};

use super::files::producers;
use super::packed::PackedReference;
use super::{Part, Shape};

/// A node as it was submitted. Cheap to make and to copy: it borrows everything from its [`Shape`].
#[derive(Debug, Clone, Copy)]
pub struct NodeSpec<'a> {
    shape: &'a Shape,
    part: &'a Part,
    no: NodeNo,
    /// The name, unique in its graph.
    pub id: &'a str,
    /// The tool that the node calls.
    pub tool: &'a Name,
    /// The time at which the node expires.
    pub deadline: Option<WallTime>,
    /// The earliest time at which the node may become ready.
    pub not_before: Option<WallTime>,
    /// The attempt timeout; `None` uses the manifest's.
    pub timeout: Option<Span>,
    /// The number of retries; `None` uses the manifest's.
    pub retries: Option<u32>,
    /// The only forager that may run the node.
    pub pin: Option<&'a Name>,
    /// The number of instances, at least 1, if the node is an array.
    pub array: Option<u32>,
}

impl<'a> NodeSpec<'a> {
    #[inline]
    pub(super) fn new(shape: &'a Shape, no: NodeNo) -> Self {
        let (part, row) = shape.locate(no);
        let kind = part.kind(no);
        Self {
            shape,
            part,
            no,
            id: part.names.get(row),
            tool: shape.tool_name_of(kind),
            deadline: shape.deadline(no),
            not_before: kind.not_before_from(shape.anchor_of(no)),
            timeout: kind.timeout,
            retries: kind.retries,
            pin: kind.pin.as_ref(),
            array: kind.array,
        }
    }

    /// The node's id as an owned `Name`. Allocates.
    pub fn name(&self) -> Name {
        Name::new(self.id).expect("it was a name when the graph was submitted")
    }

    /// The number of instances: 1, unless the node is an array.
    pub fn instances(&self) -> u32 {
        self.array.unwrap_or(1)
    }

    /// The arguments as JSON text, with `null` in place of each reference.
    pub fn json(&self) -> &'a str {
        self.part.args.get(self.part.row(self.no))
    }

    /// The references in the arguments, in order of position.
    pub fn references(&self) -> impl ExactSizeIterator<Item = Reference> + use<'a> {
        let spec = *self;
        self.part.references.get(self.part.row(self.no)).iter().map(move |packed| spec.unpack(packed))
    }

    pub(crate) fn reference(&self, number: usize) -> Option<Reference> {
        self.part.references.get(self.part.row(self.no)).get(number).map(|packed| self.unpack(packed))
    }

    fn unpack(&self, packed: &PackedReference) -> Reference {
        let pointer = packed.pointer.index().map(|row| self.part.pointers[row as usize].clone());
        Reference { at: packed.at, of: packed.of.into(), pointer }
    }

    /// The dependencies that must succeed first but whose results are not used.
    pub fn after(&self) -> impl ExactSizeIterator<Item = Dependency> + use<'a> {
        self.part.after.get(self.part.row(self.no)).iter().copied().map(Dependency::from)
    }

    /// The distinct dependencies in order: `after`, references, inputs, and the source of a `for_each` list.
    pub fn needs(&self) -> impl ExactSizeIterator<Item = Dependency> + use<> {
        self.dependencies().into_keys()
    }

    /// The distinct dependencies, each with whether its result or its outputs are needed.
    pub(crate) fn dependencies(&self) -> BTreeMap<Dependency, bool> {
        self.part.dependencies_of(self.no, self.shape.files(self.no)).collect()
    }

    /// Rebuilds the node for a snapshot, without its `Control`, its labels and its files.
    pub(crate) fn to_node(self) -> NodeDefinition {
        let args = Args { json: self.json().into(), references: self.references().collect() };
        let node = NodeDefinition::new(self.name(), self.tool.clone(), args);
        self.shape.kind(self.no).stored_with(NodeDefinition { after: self.after().collect(), ..node })
    }
}

impl Part {
    /// A node's dependencies, each with whether its result or its outputs are needed. Of repeated ones, the last counts.
    /// A producer outside the part is not among them, because the child's parent has waited for it.
    pub(super) fn dependencies_of(
        &self,
        node: NodeNo,
        files: Option<&NodeFiles>,
    ) -> impl Iterator<Item = (Dependency, bool)> {
        let after = self.after.get(self.row(node)).iter().map(|of| (Dependency::from(*of), false));
        let references = self.references.get(self.row(node)).iter().map(|packed| Dependency::from(packed.of));
        let list = self.controls.get(&node).and_then(Control::list_source);
        let sources = self.options.get(&node).into_iter().flat_map(|options| options.sources());
        let needed = references.chain(list).chain(producers(files)).chain(sources);
        after.chain(needed.filter(|of| of.node.0 >= self.first).map(|of| (of, true)))
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Graph, Limits, Manifest, Node, ToolNo, document};

    use super::*;
    use crate::state::ToolUse;

    fn graph() -> Graph {
        let text = r#"{"id": "g", "on_failure": "continue", "nodes": {
            "fan": {"tool": "noop", "array": {"count": 3}, "deadline": "2026-12-01T06:00:00Z"},
            "b": {"tool": "echo", "args": {"é": [{"$ref": "fan[1]#/x"}, {"$ref": "fan"}]}, "pin": "f-1", "retries": 7},
            "c": {"tool": "noop", "after": ["b", "fan[0]"], "timeout": "2m", "not_before": "2026-12-01T05:00:00Z"},
            "a": {"tool": "noop", "args": {"$ref": "b#/x"}, "deadline": "2026-12-01T06:00:00Z"}}}"#;
        document::graph(text.as_bytes(), &Limits::default()).expect("a good graph")
    }

    fn shape() -> Shape {
        let built_in = Manifest::built_in();
        let tool = |name: &str| built_in.iter().find(|tool| tool.name.as_str() == name);
        Shape::new(graph(), |name| Some(ToolUse::new(ToolNo(0), tool(name)?))).expect("both are built in")
    }

    #[test]
    fn nodes_round_trip_through_a_shape() {
        let (graph, shape) = (graph(), shape());
        assert!(shape.nodes().map(|(_, spec)| spec.to_node()).eq(graph.nodes.into_iter().map(NodeDefinition::from)));
        assert!(shape.node(NodeNo(4)).is_none() && shape.instances(NodeNo(4)) == 0);
    }

    #[test]
    fn a_graph_shape_looks_up_nodes_by_name_dependency_or_deadline() {
        let shape = shape();
        let found = ["fan", "b", "c", "a", "d"].map(|name| shape.node_named(name).map(|node| node.0));
        assert_eq!(found, [Some(0), Some(1), Some(2), Some(3), None]);
        let names = |successors: &[crate::state::Successor]| successors.iter().map(|one| one.node.0).collect();
        let waiting: [Vec<u32>; 4] = [
            names(shape.successors_of_all(NodeNo(0))),
            names(shape.successors_of_one(NodeNo(0), 0)),
            names(shape.successors_of_one(NodeNo(0), 1)),
            names(shape.successors_of_all(NodeNo(1))),
        ];
        assert_eq!(waiting, [vec![1], vec![2], vec![1], vec![2, 3]]);
        let dependencies = (0..4).map(|node| shape.dependency_count(NodeNo(node)));
        assert!(dependencies.eq([0, 2, 2, 1]));
        let positions = [(0, 2), (0, 3), (3, 0)].map(|(node, index)| shape.position(NodeNo(node), index));
        assert_eq!(positions, [Some(2), None, Some(5)]);
        let with_deadline: Vec<&[NodeNo]> =
            shape.root.deadlines(shape.anchor).map(|(kind, _)| shape.with_deadline(kind)).collect();
        assert_eq!(with_deadline, [&[NodeNo(0)][..], &[NodeNo(3)][..]], "an array is a kind of its own");
    }

    #[test]
    fn a_node_uses_40_bytes_of_memory_plus_its_name_and_arguments() {
        let node = |number: u32| Node {
            id: Name::new(&format!("n{number:019}")).expect("a name"),
            args: Args { json: "x".repeat(100).into(), references: Vec::new() },
            after: Vec::new(),
            ..graph().nodes.swap_remove(0)
        };
        let many = |nodes: u32| Graph { nodes: (0..nodes).map(node).collect(), ..graph() };
        let tool = ToolUse::new(ToolNo(0), &Manifest::built_in()[0]);
        let bytes = |nodes| Shape::new(many(nodes), |_| Some(tool.clone())).expect("the tool is known").bytes();
        let each = (bytes(2_000) - bytes(1_000)) / 1_000;
        assert_eq!(each, 120 + 10 * size_of::<u32>(), "two texts, and a number in each of ten columns");
    }
}
