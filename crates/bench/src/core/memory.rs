//! Measures the memory per open node, from the resident size before and after submitting many nodes.

use std::fmt::Write as _;

use super::fixture::Fixture;
use crate::usage::resident_kib;

/// The number of graphs that the nodes are spread over.
pub(super) const GRAPHS: u32 = 100;

/// The memory per open node, in bytes.
pub(super) struct Memory {
    /// The growth in resident memory.
    pub(super) resident: u64,
    /// The growth in the size that the scheduler counts for its state and indexes.
    pub(super) counted: u64,
}

/// Measures the memory of `nodes` open nodes in [`GRAPHS`] graphs. Each node has a 20-character name, two references
/// and 100 bytes of other arguments.
pub(super) fn of_open_nodes(nodes: u32) -> anyhow::Result<Memory> {
    let per_graph = nodes.div_ceil(GRAPHS);
    let counted = |fixture: &Fixture| (fixture.state.snapshot().bytes() + fixture.state.index_bytes()) as u64;
    let mut fixture = Fixture::empty();
    fixture.submit(&linked(GRAPHS, per_graph, "noop")); // warm-up, so that the parser's memory is in the baseline
    let (before, counted_before) = (resident()?, counted(&fixture));
    (0..GRAPHS).for_each(|graph| fixture.submit(&linked(graph, per_graph, "noop")));
    let grown = resident()?.saturating_sub(before);
    assert_eq!(fixture.state.graph_count(), GRAPHS as usize + 1, "all are open");
    let number = u64::from(per_graph * GRAPHS);
    Ok(Memory { resident: grown / number, counted: (counted(&fixture) - counted_before) / number })
}

/// The resident memory of this process, in bytes.
fn resident() -> anyhow::Result<u64> {
    Ok(u64::from(resident_kib(std::process::id().cast_signed())?) << 10)
}

/// An NDJSON graph in which each node refers to the two before it.
pub(crate) fn linked(number: u32, nodes: u32, tool: &str) -> String {
    let filling = "x".repeat(100);
    let mut text = format!("{{\"id\":\"graph-{number}\"}}\n");
    for node in 0..nodes {
        let references: Vec<String> = (1..=2)
            .filter_map(|back| node.checked_sub(back))
            .map(|of| format!("{{\"$ref\":\"{}\"}}", id(of)))
            .collect();
        let args = format!("[\"{filling}\",[{}]]", references.join(","));
        writeln!(text, "{{\"id\":\"{}\",\"tool\":\"{tool}\",\"args\":{args}}}", id(node)).expect("a String takes all");
    }
    text
}

/// A node name of 20 characters.
fn id(node: u32) -> String {
    format!("node-{node:015}")
}
