//! The graphs that the core simulation submits, encoded for the log. The same number gives the same graph.

use antfarm_model::{GraphDefinition, Limits, document};
use antfarm_scheduler::GraphSource;

pub(super) fn plain_graph(number: u64, tool: &str) -> Vec<u8> {
    let text = format!(
        "{{id: g{number}, on_failure: continue, nodes: {{a: {{tool: {tool}, array: {{count: 3}}}}, b: {{tool: write, after: [a]}}}}}}"
    );
    let graph = document::graph(text.as_bytes(), &Limits::default()).expect("the simulation submits good graphs");
    GraphSource::encode(&graph)
}

/// A graph with `for_each` and conditional nodes. Model foragers never fail, so only a missed deadline triggers its
/// `when: failure` node.
pub(super) fn workflow(number: u64, tool: &str) -> Vec<u8> {
    GraphSource::encode_workflow(&revision(number, tool, 0).into_workflow().expect("it needs only feature level 2"))
}

/// The workflow with some edits, one for each bit of `edits`: a first node, which shifts the numbers of the others,
/// other arguments for the first or the last node, and a setting.
pub(super) fn revision(number: u64, tool: &str, edits: u64) -> GraphDefinition {
    let texts = ["A: {tool: pure}", ", args: 1", ", args: 2", ", timeout: 1h"];
    let [added, first, last, setting] = std::array::from_fn(|bit| if edits >> bit & 1 == 1 { texts[bit] } else { "" });
    let policy = if number.is_multiple_of(2) { "fail_graph" } else { "skip_successors" };
    let text = format!(
        "id: g{number}\non_deadline: {policy}\nnodes:
          {added}
          a: {{tool: write{first}}}
          b: {{tool: {tool}, for_each: {{$ref: a}}, args: {{$item: ''}}, deadline: {}s{setting}}}
          c: {{tool: write, when: failure, args: {{$failures: ''}}}}
          d: {{tool: write, when: always, after: [b]{last}}}",
        2 << (number % 5)
    );
    let workflow = document::read_graph(text.as_bytes(), &Limits::default(), &document::ReadOptions::default());
    workflow.expect("the simulation submits good graphs")
}
