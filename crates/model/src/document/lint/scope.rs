//! The names that text in a graph may have been meant to refer to.

use std::cell::{Cell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};

use super::{for_each_child, keys_of};
use crate::SecretNames;
use crate::document::graph::run::is_plain_run;
use crate::document::path::Path;
use crate::document::{Tree, Value, suggestion};

/// How many pairs of words are compared for one document. Later misspellings go unreported.
const MAX_COMPARISONS: usize = 10_000;

/// The advice for a sub-graph that refers to the item of a node above it.
pub(super) const PASS_ITEM: &str = "a sub-graph sees only its node's args; add item: {$item: \"\"} there";

/// What one graph declares.
pub(super) struct Scope<'t> {
    pub(super) params: BTreeSet<&'t str>,
    pub(super) declared_params: Option<&'t Tree<'t>>,
    pub(super) default_shell: Option<&'t Tree<'t>>,
    default_secrets: Option<&'t Tree<'t>>,
    /// Whether this is a sub-graph below a node with `for_each`.
    pub(super) has_outer_item: bool,
    pub(super) speller: &'t Speller,
    nodes: &'t Tree<'t>,
    /// Most graphs never need it.
    by_name: OnceCell<BTreeMap<&'t str, &'t Tree<'t>>>,
    /// The secrets that the defaults or any node list.
    all_secrets: OnceCell<BTreeSet<&'t str>>,
}

/// What a sub-graph's scope takes from the nodes above it.
#[derive(Clone, Copy)]
pub(super) struct Parent<'t> {
    shell: Option<&'t Tree<'t>>,
    secrets: Option<&'t Tree<'t>>,
    has_item: bool,
}

/// What one node can use.
pub(super) struct NodeScope<'s, 't> {
    pub(super) graph: &'s Scope<'t>,
    pub(super) has_item: bool,
    pub(super) has_when: bool,
}

/// Finds misspellings, within [`MAX_COMPARISONS`].
#[derive(Default)]
pub(super) struct Speller {
    comparisons: Cell<usize>,
}

impl<'t> Scope<'t> {
    pub(super) fn new(
        graph: &'t Tree<'t>,
        nodes: &'t Tree<'t>,
        implied: &[&'t str],
        parent: Option<Parent<'t>>,
        speller: &'t Speller,
    ) -> Self {
        Self {
            params: keys_of(graph.field("params")).chain(implied.iter().copied()).collect(),
            declared_params: graph.field("params"),
            default_shell: graph
                .field("defaults")
                .and_then(|map| map.field("shell").or_else(|| map.field("$param")))
                .or_else(|| parent?.shell),
            default_secrets: graph.field("defaults").and_then(|map| map.field("secrets")).or_else(|| parent?.secrets),
            has_outer_item: parent.is_some_and(|parent| parent.has_item),
            speller,
            nodes,
            by_name: OnceCell::new(),
            all_secrets: OnceCell::new(),
        }
    }

    pub(super) fn as_parent(&self, node: &Tree<'_>) -> Parent<'t> {
        Parent {
            shell: self.default_shell,
            secrets: self.default_secrets,
            has_item: self.has_outer_item || self.in_node(node).has_item,
        }
    }

    pub(super) fn in_node(&self, node: &Tree<'_>) -> NodeScope<'_, 't> {
        NodeScope { graph: self, has_item: node.field("for_each").is_some(), has_when: node.field("when").is_some() }
    }

    /// Whether `name` is among the secrets of a node with `run`.
    pub(super) fn is_secret(&self, node: &Tree<'_>, name: &str) -> bool {
        names_in(node.field("secrets").or(self.default_secrets)).any(|it| it == name)
    }

    /// The secret in this graph that `word` names or misspells.
    pub(super) fn secret_like(&self, word: &str) -> Option<&'t str> {
        let all = self.all_secrets.get_or_init(|| {
            let mut all: BTreeSet<_> = names_in(self.default_secrets).collect();
            for_each_child(self.nodes, &Path::Root, |node, _| all.extend(names_in(node.field("secrets"))));
            all
        });
        all.get(word).copied().or_else(|| self.speller.meant(word, all.iter().copied()))
    }

    /// The parameter that `word` names or misspells.
    pub(super) fn param_like(&self, word: &str) -> Option<&'t str> {
        self.params.get(word).copied().or_else(|| self.speller.meant(word, self.params.iter().copied()))
    }

    pub(super) fn has_node(&self, name: &str) -> bool {
        self.node(name).is_some()
    }

    pub(super) fn node(&self, name: &str) -> Option<&'t Tree<'t>> {
        self.by_name.get_or_init(|| named_nodes(self.nodes).into_iter().collect()).get(name).copied()
    }

    /// A warning if the node has `run` but no `output`, or a sub-graph without `result`.
    pub(super) fn null_result(&self, name: &str) -> Option<String> {
        let node = self.node(name)?;
        let why = match node.field("graph") {
            Some(graph) => {
                graph.field("result").is_none().then_some("its sub-graph has none; add result: {$ref: NODE}")
            }
            None => (is_plain_run(node) && node.field("output").is_none())
                .then_some("its output goes to the log; give it output: text, lines or json"),
        };
        why.map(|why| format!("the result of {name} is null, because {why}"))
    }
}

/// The children of `nodes` with their names. A missing name is empty.
pub(super) fn named_nodes<'t>(nodes: &'t Tree<'t>) -> Vec<(&'t str, &'t Tree<'t>)> {
    let (mut keys, mut named) = (keys_of(Some(nodes)), Vec::new());
    for_each_child(nodes, &Path::Root, |node, _| {
        named.push((keys.next().or_else(|| node.field("id")?.as_str()).unwrap_or_default(), node));
    });
    named
}

fn names_in<'t>(list: Option<&'t Tree<'t>>) -> impl Iterator<Item = &'t str> {
    let items = if let Some(Tree { value: Value::List(items), .. }) = list { items.as_slice() } else { &[] };
    items.iter().take(SecretNames::MAX).filter_map(Tree::as_str)
}

impl Speller {
    /// The first known word of which `word` is probably a misspelling.
    pub(super) fn meant<'k>(&self, word: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
        known.into_iter().take(MAX_COMPARISONS - self.comparisons.get()).find(|known| {
            self.comparisons.set(self.comparisons.get() + 1);
            suggestion::is_typo(word, known)
        })
    }
}
