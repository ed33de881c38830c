//! Compares the documents of two sub-graphs, without the arguments that compiling them would need.

use std::collections::BTreeMap;

use super::sub_graph::nodes_of;
use crate::document::{Format, Tree, Value, read};
use crate::{Limits, SubGraph};

/// The fields of a node or of `defaults` that say when, where and how often a program runs, but not what it does. Any
/// field that is not listed counts as work.
const SETTINGS: [&str; 11] = [
    "backoff",
    "cost_class",
    "deadline",
    "description",
    "near_inputs",
    "not_before",
    "pin",
    "requires",
    "resources",
    "retries",
    "timeout",
];

impl SubGraph {
    /// Whether `other` has each node of this sub-graph, with the same work. The order of the nodes and their settings,
    /// such as timeouts, make no difference.
    #[doc(hidden)]
    pub fn has_only_work_of(&self, other: &Self) -> bool {
        let limits = Limits::default();
        let parse = |document| read::parse_as(str::as_bytes(document), &limits, Format::Json);
        if self.document == other.document {
            return true;
        }
        matches!((parse(&self.document), parse(&other.document)), (Ok(own), Ok(other)) if is_within(&own, &other))
    }
}

fn is_within(graph: &Tree<'_>, other: &Tree<'_>) -> bool {
    let work = |graph: &Tree<'_>| {
        let defaults = graph.field("defaults").map_or_default(|it| fields(it, &[]));
        (fields(graph, &["nodes", "defaults"]), defaults)
    };
    let others: BTreeMap<_, _> = nodes_of(other).collect();
    work(graph) == work(other)
        && nodes_of(graph).all(|(name, node)| others.get(name).is_some_and(|other| is_same_node(node, other)))
}

fn is_same_node(node: &Tree<'_>, other: &Tree<'_>) -> bool {
    fields(node, &["id", "graph"]) == fields(other, &["id", "graph"])
        && match (node.field("graph"), other.field("graph")) {
            (Some(graph), Some(other)) => is_within(graph, other),
            (graph, other) => graph.is_none() && other.is_none(),
        }
}

/// The fields of a map as JSON, except for the settings and `skipped`. A value that is no map is its only field.
fn fields(map: &Tree<'_>, skipped: &[&str]) -> BTreeMap<String, String> {
    let field = |name: &str, value: &Tree<'_>| {
        let mut json = String::new();
        value.write_json(&mut json);
        (name.to_owned(), json)
    };
    let Value::Map(entries) = &map.value else { return BTreeMap::from([field("", map)]) };
    let is_work = |name: &str| !SETTINGS.contains(&name) && !skipped.contains(&name) && !name.starts_with("x-");
    entries.iter().filter(|(key, _)| is_work(&key.text)).map(|(key, value)| field(&key.text, value)).collect()
}
