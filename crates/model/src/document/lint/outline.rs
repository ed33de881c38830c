//! The dependencies between the nodes of a graph that is not validated yet.

use std::collections::{BTreeMap, BTreeSet};

use super::files::written_inputs;
use super::scope::named_nodes;
use super::{for_each_child, referenced_node};
use crate::document::conditions::Conditions;
use crate::document::graph::control::Trigger;
use crate::document::path::Path;
use crate::document::{Tree, Value, literal};

/// The nodes in document order. They refer to each other by position, and unknown names are left out.
pub(super) struct Outline<'t> {
    pub(super) nodes: Vec<Node<'t>>,
}

pub(super) struct Node<'t> {
    pub(super) name: &'t str,
    pub(super) tree: &'t Tree<'t>,
    pub(super) trigger: Option<Trigger>,
    /// All nodes that it names, sorted and without duplicates.
    pub(super) dependencies: Vec<usize>,
    pub(super) successors: Vec<usize>,
    /// The nodes in its `after`.
    pub(super) after: Vec<usize>,
    /// Those of them that stay in the compiled `after`, because no reference in its `args` implies them.
    pub(super) only_after: Vec<usize>,
    /// The nodes whose results its `if` reads, or that hold its `for_each` list.
    pub(super) tested: Vec<usize>,
}

impl<'t> Outline<'t> {
    pub(super) fn new(nodes: &'t Tree<'t>, conditions: &Conditions) -> Self {
        let named = named_nodes(nodes);
        let positions: BTreeMap<&str, usize> = named.iter().enumerate().map(|(at, (name, _))| (*name, at)).collect();
        let find = |text: &str| positions.get(referenced_node(text)).copied();
        let node = |(name, tree): (&'t str, &'t Tree<'t>)| {
            let after: Vec<usize> = items_of(tree.field("after")).iter().filter_map(|it| find(it.as_str()?)).collect();
            let uses = tree.field("if").and_then(|text| conditions.uses(text.as_str()?).ok());
            let mut tested: Vec<usize> =
                uses.iter().flat_map(|uses| &uses.results).filter_map(|(name, _)| find(name)).collect();
            for_each_reference(tree.field("for_each"), &mut |text| tested.extend(find(text)));
            let mut dependencies = [&after[..], &tested[..]].concat();
            dependencies.extend(written_inputs(tree).filter_map(|input| find(input.producer)));
            let mut referenced = BTreeSet::new();
            for_each_reference(tree.field("args"), &mut |text| {
                dependencies.extend(find(text));
                referenced.extend(text.split('#').next());
            });
            let is_implied = |text: &&str| referenced.contains(text) || referenced.contains(referenced_node(text));
            let written = items_of(tree.field("after")).iter().filter_map(Tree::as_str);
            let only_after = written.filter(|text| !is_implied(text)).filter_map(find).collect();
            dependencies.sort_unstable();
            dependencies.dedup();
            let trigger = Trigger::written_in(tree);
            Node { name, tree, trigger, dependencies, successors: Vec::new(), after, only_after, tested }
        };
        let mut nodes: Vec<Node<'t>> = named.into_iter().map(node).collect();
        for at in 0..nodes.len() {
            for of in nodes[at].dependencies.clone() {
                nodes[of].successors.push(at);
            }
        }
        Self { nodes }
    }

    /// The positions in dependency order, without those in or after a cycle.
    pub(super) fn sorted(&self) -> Vec<usize> {
        let mut waits: Vec<usize> = self.nodes.iter().map(|node| node.dependencies.len()).collect();
        let mut sorted: Vec<usize> = (0..waits.len()).filter(|at| waits[*at] == 0).collect();
        let mut visited = 0;
        while let Some(&at) = sorted.get(visited) {
            for &next in &self.nodes[at].successors {
                waits[next] -= 1;
                sorted.extend((waits[next] == 0).then_some(next));
            }
            visited += 1;
        }
        sorted
    }

    /// Marks the nodes that pass `is_start`, and all that `edges` lead to from them.
    pub(super) fn reach(
        &self,
        is_start: impl Fn(usize) -> bool,
        edges: for<'n> fn(&'n Node<'t>) -> &'n [usize],
    ) -> Vec<bool> {
        let mut is_reached = vec![false; self.nodes.len()];
        let mut unvisited: Vec<usize> = (0..self.nodes.len()).filter(|at| is_start(*at)).collect();
        while let Some(at) = unvisited.pop() {
            if !std::mem::replace(&mut is_reached[at], true) {
                unvisited.extend(edges(&self.nodes[at]));
            }
        }
        is_reached
    }
}

impl Node<'_> {
    /// Whether it has `when: failure` or `when: always`.
    pub(super) fn is_handler(&self) -> bool {
        matches!(self.trigger, Some(Trigger::Failure | Trigger::Always))
    }

    pub(super) fn has_after(&self) -> bool {
        !items_of(self.tree.field("after")).is_empty()
    }

    /// Whether it waits for the whole graph, because it names no node.
    pub(super) fn is_finalizer(&self) -> bool {
        self.is_handler() && !self.has_after() && self.dependencies.is_empty()
    }
}

/// The items of a field that takes one value or a list.
pub(super) fn items_of<'t>(field: Option<&'t Tree<'t>>) -> &'t [Tree<'t>] {
    match field {
        Some(Tree { value: Value::List(items), .. }) => items,
        Some(one) => std::slice::from_ref(one),
        None => &[],
    }
}

fn for_each_reference<'t>(tree: Option<&'t Tree<'t>>, visit: &mut dyn FnMut(&'t str)) {
    let Some(tree) = tree.filter(|tree| literal::content(tree).is_none()) else { return };
    match tree.only_field("$ref").and_then(Tree::as_str) {
        Some(target) => visit(target),
        None => for_each_child(tree, &Path::Root, |child, _| for_each_reference(Some(child), visit)),
    }
}
