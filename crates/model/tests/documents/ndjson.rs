//! Graphs in NDJSON, with one node per line.

use antfarm_model::{Limits, document};
use expect_test::{Expect, expect};

use super::{accept, lines};

fn check(text: &str, expected: &Expect) {
    match document::parse_ndjson_graph(text.as_bytes(), &Limits::default()) {
        Ok(graph) => expected.assert_eq(&graph.to_json()),
        Err(errors) => expected.assert_eq(&lines(&errors)),
    }
}

#[test]
fn an_ndjson_graph_equals_the_same_graph_in_yaml() {
    let text = "{\"id\": \"g\", \"defaults\": {\"retries\": 1}}\r\n\n{\"id\": \"b\", \"tool\": \"echo\", \"args\": {\"$ref\": \"a\"}}\r\n{\"id\": \"a\", \"tool\": \"noop\"}";
    let graph = document::parse_ndjson_graph(text.as_bytes(), &Limits::default()).map_err(|errors| lines(&errors));
    let same = accept("id: g\nnodes:\n  b: {tool: echo, args: {$ref: a}, retries: 1}\n  a: {tool: noop, retries: 1}\n");
    assert_eq!(graph, Ok(same));
}

#[test]
fn every_invalid_ndjson_line_is_reported() {
    check(
        "{\"id\": \"g\"}\n{\"id\": \"a\" \"tool\": \"noop\"}\n{\"id\": \"b\", \"tool\": \"noop\"}\n{\"id\": \"c\", \"tool\": \"noop\"} 1\n{\"id\": \"d\", \"id\": \"e\"}\nx\n",
        &expect![[r#"
            2:12: invalid JSON: expected ',' or '}', found '"'
            4:29: invalid JSON: expected the end of the document, found '1'
            5:13: nodes[1].id: duplicate key "id"; first defined at 5:2
            6:1: invalid JSON: expected a value, found 'x'"#]],
    );
}

#[test]
fn errors_in_ndjson_nodes_are_reported_with_their_line_number() {
    check(
        "{\"id\": \"g\"}\n{\"id\": \"a\", \"tool\": 1}\n{\"tool\": \"noop\"}\n{\"id\": \"a\", \"tool\": \"noop\"}\n[]\n",
        &expect![[r#"
            2:21: nodes[0].tool: must be a string; put it in quotes: "1"
            3:1: nodes[1]: has no id, which is required for a node in a list
            4:8: nodes[2].id: the id "a" is already used by nodes[0]
            5:1: nodes[3]: must be a map with id, tool, args, after, deadline, not_before, timeout, retries, pin, array, for_each, when, run, shell, output, requires, inputs, outputs, if, graph, approval, optional, backoff, description, resources, effects, cost_class, persistent, near_inputs, secrets, keep_on_failure, read_only_inputs, attachments, fresh_workers, not a list"#]],
    );
}

#[test]
fn the_first_ndjson_line_must_be_a_graph_without_nodes() {
    check("", &expect!["1:1: the document is empty; its first line must be the graph without nodes"]);
    check("[]\n", &expect!["1:1: the first line must be the graph without nodes, a map, not a list"]);
    check("{\"id\": \"g\"}\n", &expect!["1:1: nodes: a graph has at least one node"]);
    check(
        "{\"id\": \"g\", \"nodes\": {}}\n{\"id\": \"a\", \"tool\": \"noop\"}\n",
        &expect!["1:13: nodes: the first line must not have nodes; put each node on its own line, with its id"],
    );
}
