//! Which fields of a node count as work. A compiled node and the document of a sub-graph are compared by different
//! code, and both must give the same answer.

use std::collections::BTreeSet;

use antfarm_model::Limits;
use antfarm_model::document::{self, Value};

use super::specify;

/// Edits of the node `x`: the field, its new value, and the other fields, which stay the same.
type Edits = &'static [(&'static str, &'static str, &'static str)];

const SETTINGS: Edits = &[
    ("attachments", "true", "run: a, persistent: true"),
    ("backoff", "7s", "run: a"),
    ("cost_class", "io", "run: a"),
    ("deadline", "1h", "run: a"),
    ("description", "new", "run: a"),
    ("effects", "idempotent", "run: a"),
    ("fresh_workers", "true", "run: a, persistent: true"),
    ("keep_on_failure", "[report]", "run: a"),
    ("near_inputs", "true", "run: a, inputs: [first]"),
    ("not_before", "1s", "run: a"),
    ("pin", "f", "run: a"),
    ("read_only_inputs", "true", "run: a, inputs: [first]"),
    ("requires", "{gpu: a100}", "run: a"),
    ("resources", "{cpus: 2}", "run: a"),
    ("retries", "7", "run: a"),
    ("secrets", "[TOKEN]", "run: a"),
    ("timeout", "1h", "run: a"),
];

const WORK: Edits = &[
    ("args", "{A: b}", "run: a"),
    ("array", "{count: 2}", "run: a"),
    ("for_each", "[1, 2]", "run: a"),
    ("inputs", "[first]", "run: a"),
    ("output", "json", "run: a"),
    ("outputs", "[result]", "run: a"),
    ("persistent", "true", "run: a"),
    ("shell", "bash", "run: a"),
];

/// They count as work only in a sub-graph.
const CONTROL_FLOW: Edits =
    &[("if", "'1 == 1'", "run: a"), ("optional", "true", "run: a"), ("when", "none_failed", "run: a")];

/// The fields that an edit here cannot add, because every node has them or they make it another kind of node.
const STRUCTURE: [&str; 6] = ["after", "approval", "graph", "id", "run", "tool"];

/// Checks whether an earlier approval asks again after each edit, for a node in the graph and for one in a sub-graph.
fn assert_asks_again(edits: Edits, [in_graph, in_sub_graph]: [bool; 2]) {
    for (field, value, others) in edits {
        for (is_nested, asks) in [(false, in_graph), (true, in_sub_graph)] {
            let graph = |x: &str| {
                let nodes = |first: &str| format!("first: {{run: a, outputs: [f]{first}}}, x: {{after: first, {x}}}");
                let later = if is_nested {
                    format!("s: {{after: send, graph: {{nodes: {{{}}}}}}}", nodes(""))
                } else {
                    nodes(", after: send")
                };
                format!("nodes: {{go: {{approval: {{prompt: x}}}}, send: {{tool: work, after: go}}, {later}}}")
            };
            specify(&graph(others), |p| {
                let revised = graph(&format!("{others}, {field}: {value}"));
                assert_eq!(p.approve("go").fail("send").revise(&revised).asks("go"), asks, "{revised}");
            });
        }
    }
}

#[test]
fn an_answer_stays_for_each_setting() {
    assert_asks_again(SETTINGS, [false, false]);
}

#[test]
fn an_approval_asks_again_for_each_field_that_changes_the_work() {
    assert_asks_again(WORK, [true, true]);
}

#[test]
fn control_flow_counts_as_work_only_in_a_sub_graph() {
    assert_asks_again(CONTROL_FLOW, [false, true]);
}

#[test]
fn every_field_of_a_node_is_classified() {
    let mut schema = document::parse(document::GRAPH_SCHEMA.as_bytes(), &Limits::default()).expect("it is JSON");
    let fields = ["definitions", "node", "properties"].iter().try_fold(&mut schema, |tree, key| tree.field_mut(key));
    let Some(Value::Map(fields)) = fields.map(|it| &it.value) else { panic!("the schema lists no fields of a node") };
    let classified = [SETTINGS, WORK, CONTROL_FLOW].into_iter().flatten().map(|edit| edit.0).chain(STRUCTURE);
    assert_eq!(fields.iter().map(|(key, _)| &*key.text).collect::<BTreeSet<_>>(), classified.collect());
}
