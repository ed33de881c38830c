//! Visits the nodes of a graph's tree, including those of its sub-graphs. The tree need not be valid.

use super::errors::Errors;
use super::graph::control::Trigger;
use super::graph::{files, launch, options, requires, resources, secrets};
use super::path::Path;
use super::place::Place;
use super::{Format, MAX_FAULTS, Tree, Value, read};
use crate::{Fault, FilePattern, Labels, Limits, Name, Resources, SHELL_TOOL, SecretNames, SubGraph};

/// A node as its document has it.
pub struct WrittenNode<'n> {
    pub(super) tree: &'n Tree<'n>,
    pub(super) path: &'n Path<'n>,
    id: Option<&'n str>,
    parent: Option<&'n Self>,
    /// The graph that lists the node.
    graph: &'n Tree<'n>,
}

/// How a path refers to a node in the list form of `nodes`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Listed {
    /// `nodes.fetch`.
    ById,
    /// `nodes[3]`.
    ByIndex,
}

/// Returns an error for each node whose tool gets a message from `refuse`, up to [`MAX_FAULTS`].
pub fn unknown_tools(graph: &Tree<'_>, listed: Listed, refuse: impl Fn(&str) -> Option<String>) -> Vec<Fault> {
    let mut errors = Vec::new();
    for_each_node(graph, None, &mut |node| {
        if errors.len() < MAX_FAULTS
            && let Some(tool) = node.tree.field("tool")
            && let Some(message) = tool.as_str().and_then(&refuse)
        {
            errors.push(Fault { path: node.path(listed) + ".tool", position: Some(tool.position), message });
        }
    });
    errors
}

impl SubGraph {
    /// Visits its nodes at any depth, with paths relative to the sub-graph.
    pub fn for_each_node(&self, mut visit: impl FnMut(&WrittenNode<'_>)) {
        if let Some(tree) = self.tree() {
            for_each_node(&tree, None, &mut visit);
        }
    }

    /// Parses its document without a size limit, because the cluster that accepted it may have raised the defaults.
    pub(super) fn tree(&self) -> Option<Tree<'_>> {
        let limits = Limits { graph_bytes: u64::MAX, nodes: u32::MAX, ..Limits::default() };
        read::parse_as(self.document.as_bytes(), &limits, Format::Json).ok()
    }
}

pub(super) fn for_each_node(
    graph: &Tree<'_>,
    parent: Option<&WrittenNode<'_>>,
    visit: &mut dyn FnMut(&WrittenNode<'_>),
) {
    let outer = parent.map_or(Path::Root, |parent| Path::Key(parent.path, "graph"));
    let nodes = Path::Key(&outer, "nodes");
    let mut enter = |tree: &Tree<'_>, path: &Path<'_>, id: Option<&str>| {
        let node = WrittenNode { tree, path, id, parent, graph };
        visit(&node);
        if let Some(inner) = tree.field("graph") {
            for_each_node(inner, Some(&node), visit);
        }
    };
    match graph.field("nodes").map(|nodes| &nodes.value) {
        Some(Value::Map(entries)) => {
            for (key, tree) in entries {
                enter(tree, &Path::Key(&nodes, &key.text), Some(&key.text));
            }
        }
        Some(Value::List(items)) => {
            for (index, tree) in items.iter().enumerate() {
                enter(tree, &Path::Index(&nodes, index), tree.field("id").and_then(Tree::as_str));
            }
        }
        Some(_) | None => {}
    }
}

/// A field or a value that needs feature level 4, if a graph's `defaults` or nodes have one, at any depth.
pub(super) fn level_4_field(graph: &Tree<'_>) -> Option<&'static str> {
    let deadline = |graph: &Tree<'_>| graph.field("deadline").map(|_| "deadline");
    deadline(graph).or_else(|| {
        first_found(graph, |map| {
            let joins = Trigger::written_in(map) == Some(Trigger::AnySucceeded);
            launch::FIELDS
                .iter()
                .copied()
                .chain(["near_inputs"])
                .find(|field| map.field(field).is_some())
                .or(joins.then_some("when: any_succeeded"))
                .or_else(|| deadline(map.field("graph")?))
        })
    })
}

/// The first value that `find` gives for a graph's `defaults` or one of its nodes, at any depth.
pub(super) fn first_found<T: Copy>(graph: &Tree<'_>, find: impl Fn(&Tree<'_>) -> Option<T>) -> Option<T> {
    let in_defaults = |graph: &Tree<'_>| graph.field("defaults").and_then(&find);
    let mut found = in_defaults(graph);
    for_each_node(graph, None, &mut |node| {
        found = found.or_else(|| find(node.tree)).or_else(|| node.tree.field("graph").and_then(in_defaults));
    });
    found
}

impl WrittenNode<'_> {
    /// A path such as `nodes.each.graph.nodes.fetch`.
    pub fn path(&self, listed: Listed) -> String {
        let outer = self.parent.map_or_default(|parent| parent.path(listed) + ".graph.");
        if let Path::Index(_, index) = self.path
            && (listed == Listed::ByIndex || self.id.is_none())
        {
            return format!("{outer}nodes[{index}]");
        }
        format!("{outer}nodes.{:.*}", Name::MAX_LENGTH, self.id.unwrap_or_default())
    }

    /// The tool that it calls, if any.
    pub fn tool(&self) -> Option<Name> {
        Name::new(if self.tree.field("run").is_some() { SHELL_TOOL } else { self.tree.field("tool")?.as_str()? }).ok()
    }

    /// The forager that it is pinned to.
    pub fn pin(&self) -> Option<Name> {
        Name::new(self.tree.field("pin")?.as_str()?).ok()
    }

    /// The amounts in its `resources` and the `defaults` around it, except those that a parameter sets.
    pub fn resources(&self) -> Option<Resources> {
        let read = |tree| resources::read(Place { tree, path: self.path }, &mut Errors::default());
        let nodes = std::iter::successors(Some(self), |node| node.parent);
        let defaults = nodes.filter_map(|node| node.graph.field("defaults")?.field("resources")).filter_map(read);
        defaults.fold(self.tree.field("resources").and_then(read), |own, outer| {
            resources::with_defaults(own.as_ref(), Some(&outer))
        })
    }

    /// The valid labels in its `requires`.
    pub fn requires(&self) -> Option<Labels> {
        requires::read(Place { tree: self.tree.field("requires")?, path: self.path }, &mut Errors::default())
    }

    /// The valid names in the `secrets` of a node with `run`, or else in those of the nearest `defaults`.
    pub fn secrets(&self) -> SecretNames {
        let nodes = std::iter::successors(Some(self), |node| node.parent);
        let mut defaults = nodes.filter_map(|node| node.graph.field("defaults")?.field("secrets"));
        let tree = self.tree.field("run").and(self.tree.field("secrets").or_else(|| defaults.next()));
        tree.and_then(|tree| secrets::read(Place { tree, path: self.path }, &mut Errors::default())).unwrap_or_default()
    }

    /// Whether it has `inputs`.
    pub fn has_inputs(&self) -> bool {
        self.has_items("inputs")
    }

    /// Whether it has `outputs`.
    pub fn has_outputs(&self) -> bool {
        self.has_items("outputs")
    }

    /// Whether it has `keep_on_failure`.
    pub fn keeps_files(&self) -> bool {
        self.has_items("keep_on_failure")
    }

    /// The valid patterns in its `outputs`.
    pub(crate) fn outputs(&self) -> Vec<FilePattern> {
        let read = |tree| files::patterns(Place { tree, path: self.path }, &mut Errors::default());
        self.tree.field("outputs").and_then(read).unwrap_or_default()
    }

    fn has_items(&self, field: &str) -> bool {
        self.tree.field(field).is_some_and(|tree| match &tree.value {
            Value::Null => false,
            Value::List(items) => !items.is_empty(),
            Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Map(_) => true,
        })
    }

    /// The valid names in the `tokens` of its approval.
    pub fn approvers(&self) -> Option<Vec<Name>> {
        let tree = self.tree.field("approval")?.field("tokens")?;
        options::tokens(Place { tree, path: self.path }, &mut Errors::default())
    }

    /// Whether it is an approval whose rejection fails the visited graph.
    pub(super) fn is_required_approval(&self) -> bool {
        let is_optional = |node: &Self| node.tree.field("optional").is_some_and(|it| it.value == Value::Bool(true));
        self.tree.field("approval").is_some() && !std::iter::successors(Some(self), |node| node.parent).any(is_optional)
    }
}
