//! The compiler's first pass, which records each node's name, number and instance count so that nodes can refer to
//! later ones.

use std::collections::BTreeMap;

use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::{Position, Tree, Value, suggestion};
use crate::{Limits, NodeNo, SubGraph};

use crate::document::fields::Fields;
use crate::document::quote::quote;

use super::sub_graph::Nesting;

/// The maximum node count of a graph whose errors suggest similar node names. In larger graphs the search would be too
/// slow.
const SUGGESTION_NODES: usize = 1_000;

/// A node's name, position and instance count, recorded before any node is compiled.
pub(super) struct Declared<'t> {
    /// The name as written, which may be invalid. `None` if the name is missing, in which case an error was already
    /// reported.
    pub(super) name: Option<&'t str>,
    /// The position of the name.
    pub(super) position: Position,
    /// The node's fields.
    pub(super) tree: &'t Tree<'t>,
    /// How many instances the node has.
    pub(super) size: Size,
}

/// How many instances a node has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Size {
    /// Not an array.
    Plain,
    /// An array of this many instances.
    Array(u32),
    /// An array whose count is invalid.
    Invalid,
    /// Not compiled as an array, because the node's `for_each` is a reference or an empty list.
    Dynamic,
}

/// All nodes, in submission order.
pub(super) struct Declarations<'t, 'p> {
    pub(super) nodes: Vec<Declared<'t>>,
    by_name: BTreeMap<&'t str, NodeNo>,
    pub(super) nesting: Nesting<'p>,
    path: &'p Path<'p>,
    /// Whether `nodes` is a list of nodes with `id` rather than a map.
    is_list: bool,
}

impl<'t, 'p> Declarations<'t, 'p> {
    /// Reads `nodes`: a map from name to node, or a list of nodes with `id`.
    pub(super) fn read(
        place: Place<'t, 'p>,
        nesting: Nesting<'p>,
        limits: &Limits,
        errors: &mut Errors,
    ) -> Option<Self> {
        let (count, is_list) = match &place.tree.value {
            Value::Map(entries) => (entries.len(), false),
            Value::List(items) => (items.len(), true),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                place.wrong_type(errors, "a map from name to node, or a list of nodes with id");
                return None;
            }
        };
        let limit = limits.nodes;
        if count == 0 {
            place.report(errors, || "a graph has at least one node".to_owned());
        }
        if nesting.depth > 0 && count > SubGraph::MAX_NODES {
            return place
                .reject(errors, || format!("has {count} nodes; a sub-graph has at most {}", SubGraph::MAX_NODES));
        }
        if count > limit as usize {
            let message =
                || format!("has {count} nodes; a graph has at most {limit}. Use array nodes, or split the graph");
            return place.reject(errors, message);
        }
        let mut declared =
            Self { nodes: Vec::with_capacity(count), by_name: BTreeMap::new(), nesting, path: place.path, is_list };
        match &place.tree.value {
            Value::Map(entries) => {
                for (key, tree) in entries {
                    declared.add(Some(&key.text), key.position, tree, limits, errors);
                }
            }
            Value::List(items) => {
                for tree in items {
                    declared.add_item(tree, limits, errors);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
        declared.check_instances(place, limits, errors);
        Some(declared)
    }

    /// Whether any node has this field.
    pub(super) fn has_field(&self, field: &str) -> bool {
        self.nodes.iter().any(|node| node.tree.field(field).is_some())
    }

    pub(super) fn is_list(&self) -> bool {
        self.is_list
    }

    /// Builds the document path of a node, and passes it to the callback.
    pub(super) fn with_path<R>(&self, node: usize, with: impl FnOnce(&Path<'_>) -> R) -> R {
        match self.nodes[node].name {
            Some(name) if !self.is_list => with(&Path::Key(self.path, name)),
            _ => with(&Path::Index(self.path, node)),
        }
    }

    pub(super) fn number(&self, node: usize) -> NodeNo {
        assert!(node < self.nodes.len());
        NodeNo(u32::try_from(node).expect("no more nodes than their limit, which is a u32"))
    }

    pub(super) fn find(&self, name: &str) -> Option<NodeNo> {
        self.by_name.get(name).copied()
    }

    /// The number of a node outside this sub-graph whose files it may take. Its own nodes take precedence.
    pub(super) fn import(&self, name: &str) -> Option<NodeNo> {
        let at = self.nesting.imports.iter().position(|(import, _)| import.as_str() == name)?;
        u32::try_from(self.nodes.len() + at).ok().filter(|_| self.find(name).is_none()).map(NodeNo)
    }

    pub(super) fn starting_with(&self, prefix: &str) -> Option<&'t str> {
        let by_name: &BTreeMap<&str, NodeNo> = &self.by_name;
        self.nodes[by_name.range(prefix..).next()?.1.0 as usize].name.filter(|name| name.starts_with(prefix))
    }

    /// The "did you mean" suffix for an error about an unknown name. May be empty.
    pub(super) fn suggestion(&self, name: &str) -> String {
        let outer = name
            .split('.')
            .next()
            .filter(|outer| self.find(outer).is_some_and(|no| self.nodes[no.0 as usize].tree.field("graph").is_some()));
        if let Some(outer) = outer {
            return format!("; the nodes of a sub-graph cannot be named from outside, so use {}", quote(outer));
        }
        let few = self.nodes.len() <= SUGGESTION_NODES;
        let meant = if few { suggestion::did_you_mean(name, self.by_name.keys().copied()) } else { String::new() };
        if meant.is_empty() && self.nesting.depth > 0 {
            "; a sub-graph sees other nodes only through its node's args and inputs".to_owned()
        } else {
            meant
        }
    }

    fn add_item(&mut self, tree: &'t Tree<'t>, limits: &Limits, errors: &mut Errors) {
        let path = Path::Index(self.path, self.nodes.len());
        if let Some(id) = tree.field("id") {
            let text = Place { tree: id, path: &Path::Key(&path, "id") }.text(errors);
            return self.add(text, id.position, tree, limits, errors);
        }
        // Compiling the node later reports an error if it is not a map.
        if matches!(tree.value, Value::Map(_)) {
            errors.add(&path, tree.position, || "has no id, which is required for a node in a list".to_owned());
        }
        self.add(None, tree.position, tree, limits, errors);
    }

    /// Declares the next node, and reports an error if its name is already used.
    fn add(
        &mut self,
        name: Option<&'t str>,
        position: Position,
        tree: &'t Tree<'t>,
        limits: &Limits,
        errors: &mut Errors,
    ) {
        let number = self.nodes.len();
        self.nodes.push(Declared { name, position, tree, size: Size::Plain });
        self.nodes[number].size = self.with_path(number, |path| size(Place { tree, path }, limits, errors));
        let Some(name) = name else { return };
        let node = self.number(number);
        let earlier = *self.by_name.entry(name).or_insert(node);
        if earlier != node {
            self.with_path(number, |path| {
                let message = || format!("the id {} is already used by nodes[{earlier}]", quote(name));
                errors.add(&Path::Key(path, "id"), position, message);
            });
        }
    }

    fn check_instances(&self, place: Place<'_, '_>, limits: &Limits, errors: &mut Errors) {
        let count = |node: &Declared<'_>| match node.size {
            Size::Array(count) => u64::from(count),
            Size::Plain | Size::Invalid | Size::Dynamic => 1,
        };
        let (sum, limit) = (self.nodes.iter().map(count).sum::<u64>(), limits.instances());
        if sum > limit {
            place.report(errors, || format!("have {sum} instances in all; a graph has at most {limit}"));
        }
    }
}

/// Determines a node's instance count from its `array` or `for_each` field.
fn size(node: Place<'_, '_>, limits: &Limits, errors: &mut Errors) -> Size {
    let tree = match (node.tree.field("array"), node.tree.field("for_each").map(|list| &list.value)) {
        (None, None) => return Size::Plain,
        (None, Some(Value::List(items))) if !items.is_empty() => {
            return u32::try_from(items.len()).map_or(Size::Invalid, Size::Array);
        }
        (None, Some(_)) => return Size::Dynamic,
        (Some(_), Some(_)) => {
            node.report(errors, || "a node has either array or for_each, not both".to_owned());
            return Size::Invalid;
        }
        (Some(tree), None) => tree,
    };
    let most = u32::try_from(limits.instances()).unwrap_or(u32::MAX);
    let path = Path::Key(node.path, "array");
    let count = Fields::read(Place { tree, path: &path }, &["count"], errors)
        .and_then(|fields| fields.required("count", errors, |place, errors| place.whole_number(1..=most, errors)));
    count.map_or(Size::Invalid, Size::Array)
}
