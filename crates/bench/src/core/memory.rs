//! Measures the memory per open node, from the resident size before and after submitting many.

use std::fmt::Write as _;

use super::farm::Farm;
use crate::usage::resident_kib;

/// The number of graphs that the nodes are spread over.
pub(super) const GRAPHS: u32 = 100;

/// Bytes per node.
pub(super) struct Memory {
    /// The growth in resident memory.
    pub(super) resident: u64,
    /// The state's own accounting.
    pub(super) counted: u64,
}

/// Measures `nodes` nodes in [`GRAPHS`] graphs. Each has a 20-character name, two references and 100 bytes of other
/// arguments.
pub(super) fn of_open_nodes(nodes: u32) -> anyhow::Result<Memory> {
    let in_each = nodes.div_ceil(GRAPHS);
    let counted = |farm: &Farm| (farm.state.snapshot().bytes() + farm.state.index_bytes()) as u64;
    let mut farm = Farm::empty();
    farm.submit(&linked(GRAPHS, in_each, "noop")); // warm-up, so that the parser's memory is in the baseline
    let (before, counted_before) = (resident()?, counted(&farm));
    (0..GRAPHS).for_each(|graph| farm.submit(&linked(graph, in_each, "noop")));
    let grown = resident()?.saturating_sub(before);
    assert_eq!(farm.state.graph_count(), GRAPHS as usize + 1, "all are open");
    let number = u64::from(in_each * GRAPHS);
    Ok(Memory { resident: grown / number, counted: (counted(&farm) - counted_before) / number })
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
