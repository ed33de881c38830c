//! Warns about nodes that run in other cases, or earlier, than their place in the graph suggests.

use std::collections::BTreeMap;

use super::outline::{Node, Outline};
use super::{for_each_child, has_items, is_optional};
use crate::GraphDefinition;
use crate::document::conditions::Conditions;
use crate::document::graph::control::Trigger;
use crate::document::path::Path;
use crate::document::{Tree, written};
use crate::warnings::ignored_rejection;

/// How many alerts and clean-ups of one graph are examined. Each takes time linear in the graph.
const MAX_HANDLERS: usize = 16;

/// How many nodes one warning lists.
const MAX_LISTED: usize = 8;

/// The warnings by the position of their node, each with its field.
pub(super) fn warnings(
    nodes: &Tree<'_>,
    is_sub_graph: bool,
    conditions: &Conditions,
) -> BTreeMap<usize, (&'static str, String)> {
    let mut has_rules = false;
    for_each_child(nodes, &Path::Root, |node, _| has_rules |= node.field("when").is_some() || is_optional(node));
    if !has_rules {
        return BTreeMap::new();
    }
    let outline = &Outline::new(nodes, conditions);
    let guards = Guards::new(outline);
    let all = || outline.nodes.iter().enumerate();
    let handlers = all().filter(|(_, node)| node.is_handler() && !node.has_after()).take(MAX_HANDLERS);
    (handlers.filter_map(|(at, _)| Some((at, ("when", unwatched_nodes(outline, at)?)))))
        .chain(all().filter_map(|(at, node)| Some((at, ("when", guards.revived_branch(node)?)))))
        .chain(all().filter_map(|(at, _)| Some((at, ("after", guards.ignored_rejection(at, is_sub_graph)?)))))
        .take(GraphDefinition::MAX_WARNINGS)
        .collect()
}

/// Finds the nodes whose failure an alert without `after` misses, or that such a clean-up does not wait for.
fn unwatched_nodes(outline: &Outline<'_>, at: usize) -> Option<String> {
    let (nodes, own) = (&outline.nodes, &outline.nodes[at]);
    let from = |is_start: &dyn Fn(usize) -> bool| outline.reach(is_start, |node| &node.successors);
    let is_alert = own.trigger == Some(Trigger::Failure);
    let candidates = match (is_alert, own.is_finalizer()) {
        (true, true) => from(&|other| nodes[other].is_finalizer()),
        (true, false) => vec![true; nodes.len()],
        (false, _) => from(&|other| own.dependencies.binary_search(&other).is_ok()),
    };
    let before = outline.reach(|other| other == at, |node| &node.dependencies);
    let peers = from(&|other| nodes[other].trigger == own.trigger || nodes[other].trigger == Some(Trigger::Failure));
    let is_missed = |other: &usize| candidates[*other] && !before[*other] && !peers[*other];
    let last = (0..nodes.len()).filter(is_missed).filter(|other| !nodes[*other].successors.iter().any(is_missed));
    let mut names: Vec<String> = last.take(MAX_LISTED + 1).map(|other| format!("{:.128}", nodes[other].name)).collect();
    if let Some(more) = names.get_mut(MAX_LISTED) {
        "…".clone_into(more);
    }
    let (missed, all) = (names.first()?, names.join(", "));
    let Some(read) = own.dependencies.first().map(|of| nodes[*of].name) else {
        return Some(format!("does not wait for {missed}, and so misses its failure; add after: [{all}]"));
    };
    let effect = if is_alert { "misses a failure of" } else { "can run before" };
    Some(format!(
        "waits only for the nodes that it reads, and so {effect} {missed}; add after: [{all}], or after: {read:.128} \
         if that is meant"
    ))
}

/// A set of the first 128 nodes of some kind, in dependency order. Later ones get no warning.
type Set = u128;

/// What keeps each node from running.
struct Guards<'o, 't> {
    nodes: &'o [Node<'t>],
    /// The nodes with `if`.
    conditions: Vec<usize>,
    /// The optional nodes that are or contain an approval, each as a set of itself.
    approvals: BTreeMap<usize, Set>,
    /// For each node, the conditions of which any one skips it.
    skipped_by: Vec<Set>,
    /// For each node, the approvals whose answer one of those conditions reads.
    tests: Vec<Set>,
}

impl<'o, 't> Guards<'o, 't> {
    fn new(outline: &'o Outline<'t>) -> Self {
        let nodes = &outline.nodes;
        let (mut conditions, mut approvals) = (Vec::new(), BTreeMap::new());
        let (mut skipped_by, mut tests) = (vec![0; nodes.len()], vec![0; nodes.len()]);
        for at in outline.sorted() {
            let node = &nodes[at];
            let inherited = |sets: &[Set]| {
                let of_dependencies = node.dependencies.iter().map(|of| sets[*of]);
                match node.trigger {
                    Some(Trigger::Success) => of_dependencies.fold(0, |all, one| all | one),
                    Some(Trigger::AnySucceeded) => of_dependencies.reduce(|all, one| all & one).unwrap_or(0),
                    Some(Trigger::Failure | Trigger::Always | Trigger::NoneFailed) | None => 0,
                }
            };
            skipped_by[at] = inherited(&skipped_by);
            tests[at] = node.tested.iter().filter_map(|of| approvals.get(of)).fold(inherited(&tests), |a, b| a | b);
            if node.tree.field("if").is_some() && conditions.len() < Set::BITS as usize {
                skipped_by[at] |= 1 << conditions.len();
                conditions.push(at);
            }
            if is_optional(node.tree) && approvals.len() < Set::BITS as usize && asks(node.tree) {
                approvals.insert(at, 1 << approvals.len());
            }
        }
        Self { nodes, conditions, approvals, skipped_by, tests }
    }

    /// Finds a join of inner branches that also runs if the branch around them is not taken.
    fn revived_branch(&self, join: &Node<'_>) -> Option<String> {
        let is_unconditional = |of: &usize| self.skipped_by[*of] == 0;
        if !join.trigger?.is_join() || join.after.iter().any(is_unconditional) {
            return None;
        }
        let branches = join.dependencies.iter().map(|of| self.skipped_by[*of]).filter(|set| *set != 0);
        let (common, all) = branches.fold((Set::MAX, 0), |(common, all), set| (common & set, all | set));
        let outer = self.conditions.get(common.trailing_zeros() as usize).filter(|_| all.count_ones() > 1)?;
        if self.may_test_branch(join, &self.nodes[*outer]) {
            return None;
        }
        let name = self.nodes[*outer].name;
        let advice = if let Some(other) = join.dependencies.iter().copied().find(is_unconditional) {
            format!("add that condition to its if, or add {:.128} to after if that is meant", self.nodes[other].name)
        } else if join.trigger == Some(Trigger::AnySucceeded) {
            return None;
        } else if join.dependencies.contains(outer) {
            "write when: any_succeeded".to_owned()
        } else {
            format!("write when: any_succeeded, and add {name:.128} to after")
        };
        Some(format!("also runs if the condition of {name:.128} is false and skips the whole branch; {advice}"))
    }

    /// Whether the `if` of a join repeats that of `outer`, reads a node that it reads, or reads a node of a branch.
    fn may_test_branch(&self, join: &Node<'_>, outer: &Node<'_>) -> bool {
        let Some(own) = join.tree.field("if") else { return false };
        let texts = own.as_str().zip(outer.tree.field("if").and_then(Tree::as_str));
        texts.is_none_or(|(own, outer)| own.contains(outer.trim()))
            || join.tested.iter().any(|of| self.skipped_by[*of] != 0 || outer.tested.contains(of))
    }

    /// Finds a node that follows an optional approval, although no condition looks at the answer.
    fn ignored_rejection(&self, at: usize, is_sub_graph: bool) -> Option<String> {
        let node = &self.nodes[at];
        let is_ignored = |approval: &&usize| {
            let Some(set) = self.approvals.get(approval).filter(|set| self.tests[at] & **set == 0) else {
                return false;
            };
            match node.trigger {
                Some(Trigger::Success | Trigger::NoneFailed) => true,
                Some(Trigger::AnySucceeded) => {
                    node.dependencies.iter().any(|of| of != *approval && self.tests[*of] & set == 0)
                }
                Some(Trigger::Failure | Trigger::Always) | None => false,
            }
        };
        let is_plain = !is_sub_graph && node.trigger == Some(Trigger::Success) && node.tree.field("for_each").is_none();
        if is_plain && node.only_after.iter().any(|of| is_ignored(&of)) {
            return None; // `GraphDefinition::warnings` reports it
        }
        let Node { name, tree, .. } = &self.nodes[*node.dependencies.iter().find(is_ignored)?];
        Some(ignored_rejection(name, tree.field("graph").is_some(), has_items(tree)))
    }
}

/// Whether a rejection fails the node.
fn asks(node: &Tree<'_>) -> bool {
    let mut asks = node.field("approval").is_some();
    if let Some(graph) = node.field("graph") {
        written::for_each_node(graph, None, &mut |inner| asks |= inner.is_required_approval());
    }
    asks
}
