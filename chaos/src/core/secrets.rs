//! The secrets of forager processes and of nodes, for the core simulation runs that use them.

use antfarm_model::{Limits, NodeNo, SecretNames, document};
use antfarm_scheduler::GraphSource;

const SETS: [&[&str]; 4] = [&[], &["A"], &["B"], &["A", "B"]];

/// The secrets of a forager process. A restarted forager has a new process id, and so often other secrets.
pub(super) fn of_process(process: u64) -> &'static [&'static str] {
    SETS[usize::try_from(process % 4).expect("it is small")]
}

/// The secrets of a node in any [`graph`].
pub(super) fn of_node(node: NodeNo) -> &'static [&'static str] {
    SETS[(node.0 as usize + 1) % SETS.len()]
}

/// The names that a leader records for a process. A leader that is not `exact` records all that exist.
pub(super) fn recorded(process: u64, exact: bool) -> SecretNames {
    SecretNames::new(if exact { of_process(process) } else { SETS[3] }.iter().copied()).expect("they are valid")
}

pub(super) fn graph(number: u64) -> Vec<u8> {
    let text = format!(
        "id: g{number}\non_failure: continue\ndefaults: {{secrets: [A]}}\nnodes:
          a: {{run: x, array: {{count: 2}}}}
          b: {{run: x, secrets: [B], effects: pure}}
          c: {{run: x, secrets: [B, A]}}
          d: {{tool: write, after: ['a[0]']}}"
    );
    let graph = document::read_graph(text.as_bytes(), &Limits::default(), &document::ReadOptions::default());
    GraphSource::encode_graph(&graph.expect("the simulation submits good graphs"))
}
