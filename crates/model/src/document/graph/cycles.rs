//! Detects dependency cycles, and reports one for each strongly connected component.

use std::collections::{BTreeMap, VecDeque};

use super::declared::Declarations;
use crate::document::errors::Errors;
use crate::document::quote::quote;
use crate::soundness::is_in_dependency_order;
use crate::{Name, NodeDefinition};

/// The maximum number of nodes that a cycle error lists.
const NAMED_NODES: usize = 10;

/// Reports an error for every strongly connected component of more than one node.
pub(super) fn check(nodes: &[NodeDefinition], declared: &Declarations<'_, '_>, errors: &mut Errors) {
    if is_in_dependency_order(nodes) {
        return;
    }
    for component in components(nodes) {
        let position = declared.nodes[component[0]].position;
        declared.with_path(component[0], |path| {
            errors.add(path, position, || describe(&cycle(nodes, &component), declared));
        });
    }
}

/// The state of a visited node in Tarjan's algorithm.
#[derive(Clone, Copy)]
struct Visited {
    /// Tarjan's low-link: the earliest visited node that is known to be reachable from this one.
    low: usize,
    /// Whether the node is still on Tarjan's stack, with no component assigned yet.
    on_stack: bool,
}

/// The strongly connected components of more than one node, each in submission order.
///
/// Uses Tarjan's algorithm ("Depth-first search and linear graph algorithms", 1972) with an explicit stack.
fn components(nodes: &[NodeDefinition]) -> Vec<Vec<usize>> {
    let mut found = Vec::new();
    let mut visited: Vec<Option<Visited>> = vec![None; nodes.len()];
    let mut arrivals = 0;
    let mut open = Vec::new();
    let mut path = Vec::new();
    for root in 0..nodes.len() {
        let mut next = visited[root].is_none().then_some(root);
        loop {
            if let Some(node) = next.take() {
                visited[node] = Some(Visited { low: arrivals, on_stack: true });
                open.push(node);
                path.push((node, arrivals, nodes[node].predecessors()));
                arrivals += 1;
            }
            let Some((node, arrival, rest)) = path.last_mut() else { break };
            let (node, arrival) = (*node, *arrival);
            if let Some(dependency) = rest.next() {
                match visited[dependency] {
                    None => next = Some(dependency),
                    Some(other) if other.on_stack => lower(&mut visited[node], other.low),
                    Some(_) => {}
                }
                continue;
            }
            path.pop();
            let low = visited[node].map_or(arrival, |this| this.low);
            if let Some((parent, ..)) = path.last() {
                lower(&mut visited[*parent], low);
            }
            if low == arrival {
                let begin = open.iter().rposition(|other| *other == node).expect("an open node is in the list");
                let mut component = open.split_off(begin);
                for node in &component {
                    visited[*node] = Some(Visited { low, on_stack: false });
                }
                if component.len() > 1 {
                    component.sort_unstable();
                    found.push(component);
                }
            }
        }
    }
    found
}

fn lower(visited: &mut Option<Visited>, low: usize) {
    if let Some(visited) = visited {
        visited.low = visited.low.min(low);
    }
}

/// A shortest cycle that starts at the component's first node. Each node in it depends on the next.
fn cycle(nodes: &[NodeDefinition], component: &[usize]) -> Vec<usize> {
    let first = component[0];
    let mut came_from = BTreeMap::new();
    let mut queue = VecDeque::from([first]);
    while let Some(node) = queue.pop_front() {
        for dependency in nodes[node].predecessors().filter(|other| component.binary_search(other).is_ok()) {
            if dependency == first {
                let mut cycle = vec![node];
                while let Some(before) = came_from.get(&cycle[cycle.len() - 1]) {
                    cycle.push(*before);
                }
                cycle.reverse();
                return cycle;
            }
            came_from.entry(dependency).or_insert_with(|| {
                queue.push_back(dependency);
                node
            });
        }
    }
    component.to_vec()
}

fn describe(cycle: &[usize], declared: &Declarations<'_, '_>) -> String {
    let name = |node: &usize| match declared.nodes[*node].name {
        Some(name) if Name::new(name).is_ok() => name.to_owned(),
        name => quote(name.unwrap_or_default()),
    };
    let mut names: Vec<String> = cycle.iter().take(NAMED_NODES).map(name).collect();
    if cycle.len() > NAMED_NODES {
        names.push("…".to_owned());
    }
    names.push(name(&cycle[0]));
    format!("is in a cycle of {} nodes, each waiting for the next: {}", cycle.len(), names.join(" → "))
}
