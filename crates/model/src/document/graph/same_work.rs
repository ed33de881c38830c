//! Compares the documents of two sub-graphs, without the arguments that compiling them would need.

use std::collections::BTreeMap;

use super::sub_graph::nodes_of;
use crate::SubGraph;
use crate::document::{Tree, Value};

/// The fields of a node or of `defaults` that say when, where and how a program runs, but not what it does. Any field
/// that is not listed counts as work. That includes `after` and `if`, which can take a node out from behind an approval.
const SETTINGS: [&str; 17] = [
    "attachments",
    "backoff",
    "cost_class",
    "deadline",
    "description",
    "effects",
    "fresh_workers",
    "keep_on_failure",
    "near_inputs",
    "not_before",
    "pin",
    "read_only_inputs",
    "requires",
    "resources",
    "retries",
    "secrets",
    "timeout",
];

/// How the work of a sub-graph differs from that of an earlier version, from the smallest difference to the largest.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkChange {
    /// At most the order of the nodes and their settings, such as timeouts, differ.
    Same,
    /// Nodes were removed, and the others do the same work.
    FewerNodes,
    /// A node is new or does something else.
    OtherWork,
}

impl SubGraph {
    /// Compares this sub-graph with an earlier version, including the sub-graphs inside them.
    #[doc(hidden)]
    pub fn work_change_since(&self, old: &Self) -> WorkChange {
        if self.document == old.document {
            return WorkChange::Same;
        }
        old.tree().zip(self.tree()).map_or(WorkChange::OtherWork, |(old, new)| compare_graphs(&old, &new))
    }
}

fn compare_graphs(old: &Tree<'_>, new: &Tree<'_>) -> WorkChange {
    let work = |graph: &Tree<'_>| {
        let defaults = graph.field("defaults").map_or_default(|it| fields(it, &[]));
        (fields(graph, &["nodes", "defaults"]), defaults)
    };
    if work(old) != work(new) {
        return WorkChange::OtherWork;
    }
    let mut unmatched: BTreeMap<_, _> = nodes_of(old).collect();
    let change = nodes_of(new)
        .map(|(name, new)| unmatched.remove(name).map_or(WorkChange::OtherWork, |old| compare_nodes(old, new)))
        .fold(WorkChange::Same, Ord::max);
    if unmatched.is_empty() { change } else { change.max(WorkChange::FewerNodes) }
}

fn compare_nodes(old: &Tree<'_>, new: &Tree<'_>) -> WorkChange {
    if fields(old, &["id", "graph"]) != fields(new, &["id", "graph"]) {
        return WorkChange::OtherWork;
    }
    match (old.field("graph"), new.field("graph")) {
        (Some(old), Some(new)) => compare_graphs(old, new),
        (None, None) => WorkChange::Same,
        _ => WorkChange::OtherWork,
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Limits;

    fn with_description(description: &str) -> SubGraph {
        SubGraph {
            document: format!(r#"{{"nodes":{{"a":{{"tool":"t","description":"{description}"}}}}}}"#).into(),
            tools: Vec::new(),
            imports: Vec::new(),
            uses_store: false,
            needs_level_4: false,
            may_attach: false,
        }
    }

    #[test]
    fn a_document_above_the_default_size_limit_is_compared_and_its_nodes_are_visited() {
        let limit = usize::try_from(Limits::default().graph_bytes).expect("it fits");
        let large = with_description(&"x".repeat(limit));
        assert_eq!(large.work_change_since(&with_description("")), WorkChange::Same);
        let mut visited = 0;
        large.for_each_node(|_| visited += 1);
        assert_eq!(visited, 1);
    }
}
