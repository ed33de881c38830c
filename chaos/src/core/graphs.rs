//! The graphs that the core simulation submits, encoded for the log. The same number gives the same graph.

use antfarm_model::{Limits, document};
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
    let policy = if number.is_multiple_of(2) { "fail_graph" } else { "skip_successors" };
    let text = format!(
        "id: g{number}\non_deadline: {policy}\nnodes:
          a: {{tool: write}}
          b: {{tool: {tool}, for_each: {{$ref: a}}, args: {{$item: ''}}, deadline: {}s}}
          c: {{tool: write, when: failure, args: {{$failures: ''}}}}
          d: {{tool: write, when: always, after: [b]}}",
        2 << (number % 5)
    );
    let workflow = document::graph_with(text.as_bytes(), &Limits::default(), &document::ReadOptions::default());
    GraphSource::encode_workflow(&workflow.expect("the simulation submits good graphs"))
}
