//! Checks the invariants of a compiled graph, such as one that was decoded from stored bytes.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::{
    Args, Dependency, ForEach, GraphDefinition, Input, MAX_FILE_PATTERNS, MAX_INPUTS, NodeDefinition, NodeFiles,
    NodeNo, Reference, Variable, When, labels_fit,
};

/// A violated graph invariant, which means that the graph was not compiled by this library or that its stored bytes are
/// corrupt.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unsound {
    /// The graph has no nodes, a node has no instances, or `max_parallel` is zero.
    #[error("the graph, or one of its nodes, is empty")]
    Empty,
    /// The total number of instances exceeds the hard limit.
    #[error("the graph has more than {} instances", GraphDefinition::MAX_INSTANCES)]
    TooManyInstances,
    /// A node depends on a node or instance that does not exist, or its `for_each`, `requires`, `inputs` or
    /// `outputs` is inconsistent.
    #[error("node {0} depends on a node that does not exist")]
    Dependency(NodeNo),
    /// A reference's offset does not point to its own `null` in the node's arguments.
    #[error("the arguments of node {0} have no place for one of their references")]
    Reference(NodeNo),
    /// The dependencies contain a cycle.
    #[error("the dependencies form a cycle")]
    Cycle,
}

impl GraphDefinition {
    /// The hard limit on a graph's instances, regardless of configuration.
    pub const MAX_INSTANCES: u32 = 1 << 28;

    /// Checks the invariants that the scheduler relies on, in time linear in nodes and dependencies. Every parsed graph
    /// passes.
    pub fn check_sound(&self) -> Result<(), Unsound> {
        self.check_sound_with(0)
    }

    /// Like [`Self::check_sound`], for a child whose parent has this many [imports](crate::SubGraph::imports).
    pub fn check_sound_with(&self, imports: usize) -> Result<(), Unsound> {
        let imports = self.nodes.len()..self.nodes.len() + imports;
        if let Some(result) = &self.result
            && !(references_fit(result) && result.references.iter().all(|one| self.has(one.of)))
        {
            return Err(Unsound::Reference(NodeNo(0)));
        }
        if self.nodes.is_empty() || self.max_parallel == Some(0) || self.nodes.iter().any(|node| node.instances() == 0)
        {
            return Err(Unsound::Empty);
        }
        let instances: u64 = self.nodes.iter().map(|node| u64::from(node.instances())).sum();
        if instances > u64::from(Self::MAX_INSTANCES) {
            return Err(Unsound::TooManyInstances);
        }
        for (no, node) in self.numbered() {
            let has_bad_labels = node.requires.as_ref().is_some_and(|labels| labels.is_empty() || !labels_fit(labels));
            if node.dependencies().any(|of| !self.has(of))
                || !list_fits(node)
                || has_bad_labels
                || !self.files_fit(node, &imports)
                || !options_fit(node, &imports)
            {
                return Err(Unsound::Dependency(no));
            }
            if !references_fit(&node.args) || !placeholders_fit(node) {
                return Err(Unsound::Reference(no));
            }
        }
        if self.is_acyclic() { Ok(()) } else { Err(Unsound::Cycle) }
    }

    fn has(&self, of: Dependency) -> bool {
        let node = self.nodes.get(of.node.0 as usize);
        node.is_some_and(|node| of.index.is_none_or(|index| index < node.instances()))
    }

    /// Whether the lists are within their limits, and each input has a valid place and a dependency with outputs.
    fn files_fit(&self, node: &NodeDefinition, imports: &Range<usize>) -> bool {
        let Some(NodeFiles { inputs, outputs }) = node.files.as_deref() else { return true };
        let dependencies: BTreeSet<Dependency> = node.dependencies().collect();
        let is_supplied = |input: &Input| {
            let Some(producer) = self.nodes.get(input.of.node.0 as usize) else {
                return imports.contains(&(input.of.node.0 as usize));
            };
            (dependencies.contains(&input.of) || dependencies.contains(&input.of.all()))
                && self.has(input.of)
                && (!producer.outputs().is_empty() || producer.sub_graph().is_some())
                && (producer.is_plain() || input.fits_with_index(producer.id.as_str()))
        };
        inputs.len() + outputs.len() > 0
            && inputs.len() <= MAX_INPUTS
            && outputs.len() <= MAX_FILE_PATTERNS
            && inputs.iter().all(is_supplied)
    }

    /// Whether the dependencies form no cycle, by Kahn's algorithm (Topological sorting of large networks, 1962).
    fn is_acyclic(&self) -> bool {
        if is_in_dependency_order(&self.nodes) {
            return true;
        }
        let mut waits_for = vec![0_usize; self.nodes.len()];
        let mut waited_for_by: Vec<Vec<usize>> = vec![Vec::new(); self.nodes.len()];
        for (no, node) in self.nodes.iter().enumerate() {
            for of in node.predecessors() {
                waits_for[no] += 1;
                waited_for_by[of].push(no);
            }
        }
        let mut free: Vec<usize> = (0..self.nodes.len()).filter(|no| waits_for[*no] == 0).collect();
        let mut ordered = 0;
        while let Some(no) = free.pop() {
            ordered += 1;
            for next in &waited_for_by[no] {
                waits_for[*next] -= 1;
                if waits_for[*next] == 0 {
                    free.push(*next);
                }
            }
        }
        ordered == self.nodes.len()
    }
}

/// Whether every node depends only on earlier ones, as in most graphs. That rules out a cycle without a search.
pub(crate) fn is_in_dependency_order(nodes: &[NodeDefinition]) -> bool {
    nodes.iter().enumerate().all(|(no, node)| node.predecessors().all(|of| of < no))
}

/// Whether the references are sorted by offset and each points to its own `null` in the arguments.
fn references_fit(args: &Args) -> bool {
    let mut end = 0;
    args.references.iter().all(|reference| {
        let at = reference.at as usize;
        let fits = at >= end && args.json.get(at..).is_some_and(|rest| rest.starts_with(Reference::PLACEHOLDER));
        end = at + Reference::PLACEHOLDER.len();
        fits
    })
}

/// Whether the node depends on what its options read, and has the fields that they need.
fn options_fit(node: &NodeDefinition, imports: &Range<usize>) -> bool {
    let Some(options) = &node.options else { return true };
    let dependencies: BTreeSet<Dependency> = node.dependencies().collect();
    options.sources().all(|of| dependencies.contains(&of) || imports.contains(&(of.node.0 as usize)))
        && (!options.filters_items() || node.for_each.is_some())
        && (!options.none_failed || node.when == When::Always)
        && (!options.any_succeeded || options.none_failed)
        && (options.action.is_none() || node.files.is_none())
        && (options.run == crate::RunOptions::default() || node.tool.as_str() == crate::SHELL_TOOL)
        && (options.launch.is_empty() || (options.action.is_none() && node.tool.as_str() == crate::SHELL_TOOL))
        && options.resources.as_deref().is_none_or(crate::Resources::is_valid)
}

fn list_fits(node: &NodeDefinition) -> bool {
    match node.for_each.as_deref() {
        Some(ForEach::List(items)) => node.array.unwrap_or(0) as usize == items.len(),
        Some(ForEach::Result { of, .. }) => node.array.is_none() && node.dependencies().any(|one| one == *of),
        None => node.placeholders.iter().all(|one| one.variable != Variable::Item),
    }
}

/// Whether the placeholders are sorted and each points to a `null` that no reference or other placeholder uses.
fn placeholders_fit(node: &NodeDefinition) -> bool {
    let is_free = |at: u32| {
        node.args.json.get(at as usize..).is_some_and(|rest| rest.starts_with(Reference::PLACEHOLDER))
            && node.args.references.binary_search_by_key(&at, |reference| reference.at).is_err()
    };
    node.placeholders.is_sorted_by(|one, next| one.at < next.at) && node.placeholders.iter().all(|one| is_free(one.at))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Graph, Limits, Node, document};

    fn graph() -> Graph {
        let text = r#"{"id": "g", "nodes": {"a": {"tool": "t", "array": {"count": 2}},
            "b": {"tool": "t", "args": [{"$ref": "a[1]"}, {"$ref": "a"}]}, "c": {"tool": "t", "after": ["b"]}}}"#;
        document::graph(text.as_bytes(), &Limits::default()).expect("a good graph")
    }

    fn check_after(change: impl FnOnce(&mut Vec<Node>)) -> Result<(), Unsound> {
        let mut graph = graph();
        change(&mut graph.nodes);
        graph.check_sound()
    }

    #[test]
    fn a_parsed_graph_passes_the_soundness_check() {
        assert_eq!(graph().check_sound(), Ok(()));
    }

    #[test]
    fn each_broken_graph_invariant_yields_its_own_error() {
        let of = |node, index| Dependency { node: NodeNo(node), index };
        assert_eq!(check_after(Vec::clear), Err(Unsound::Empty));
        assert_eq!(check_after(|nodes| nodes[0].array = Some(0)), Err(Unsound::Empty));
        assert_eq!(check_after(|nodes| nodes[0].array = Some(u32::MAX)), Err(Unsound::TooManyInstances));
        assert_eq!(check_after(|nodes| nodes[2].after = vec![of(9, None)]), Err(Unsound::Dependency(NodeNo(2))));
        assert_eq!(check_after(|nodes| nodes[2].after = vec![of(0, Some(2))]), Err(Unsound::Dependency(NodeNo(2))));
        assert_eq!(check_after(|nodes| nodes[1].args.references[1].at = 99), Err(Unsound::Reference(NodeNo(1))));
        assert_eq!(check_after(|nodes| nodes[1].args.references[1].at = 1), Err(Unsound::Reference(NodeNo(1))));
        assert_eq!(check_after(|nodes| nodes[0].after = vec![of(2, None)]), Err(Unsound::Cycle));
    }
}
