//! Serializes a document's tree as a request body, in JSON or NDJSON.

use antfarm_model::document::{Key, Tree, Value};

/// Serializes a tree as JSON, preserving the order of keys and the exact digits of numbers.
pub(crate) fn json(tree: &Tree<'_>) -> String {
    let mut text = String::new();
    tree.write_json(&mut text);
    text
}

/// A graph's tree as NDJSON: the graph without `nodes` on the first line, then one node with its `id` per line.
pub(crate) fn ndjson(tree: &Tree<'_>) -> String {
    let Value::Map(entries) = &tree.value else { return json(tree) };
    let head = entries.iter().filter(|(key, _)| key.text != "nodes").cloned().collect();
    let mut text = json(&Tree { value: Value::Map(head), position: tree.position });
    let nodes = entries.iter().find(|(key, _)| key.text == "nodes").map(|(_, nodes)| &nodes.value);
    match nodes {
        Some(Value::Map(nodes)) => {
            for (key, node) in nodes {
                text.push('\n');
                with_id(key, node).write_json(&mut text);
            }
        }
        Some(Value::List(nodes)) => {
            for node in nodes {
                text.push('\n');
                node.write_json(&mut text);
            }
        }
        Some(Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) | None => {}
    }
    text.push('\n');
    text
}

/// Converts a node from map form to list form by adding its key as `id`.
fn with_id<'a>(name: &Key<'a>, node: &Tree<'a>) -> Tree<'a> {
    let (mut node, position) = (node.clone(), name.position);
    if let Value::Map(entries) = &mut node.value {
        let id = Tree { value: Value::String(name.text.clone()), position };
        entries.insert(0, (Key { text: "id".into(), position }, id));
    }
    node
}

#[cfg(test)]
mod tests {
    use antfarm_model::document::{self, parse};
    use antfarm_model::{Graph, Limits};
    use expect_test::expect;

    use super::*;

    const GRAPH: &str = "
on_failure: continue
nodes:
  fetch: {tool: echo, args: {big: 12345678901234567890, text: \"a\\nb\"}, retries: 0}
  fan: {tool: noop, array: {count: 3}, after: [fetch]}
id: nightly
";

    fn tree(text: &str) -> Tree<'_> {
        parse(text.as_bytes(), &Limits::default()).expect("a sound document")
    }

    fn graph(text: &str) -> Graph {
        document::graph(text.as_bytes(), &Limits::default()).expect("a sound graph")
    }

    #[test]
    fn a_yaml_graph_serialized_as_json_parses_to_the_same_graph() {
        let text = json(&tree(GRAPH));
        let expected = expect![[
            r#"{"on_failure":"continue","nodes":{"fetch":{"tool":"echo","args":{"big":12345678901234567890,"text":"a\nb"},"retries":0},"fan":{"tool":"noop","array":{"count":3},"after":["fetch"]}},"id":"nightly"}"#
        ]];
        expected.assert_eq(&text);
        assert_eq!(graph(&text), graph(GRAPH));
    }

    #[test]
    fn ndjson_has_a_header_line_and_one_line_per_node() {
        let text = ndjson(&tree(GRAPH));
        let expected = expect![[r#"
            {"on_failure":"continue","id":"nightly"}
            {"id":"fetch","tool":"echo","args":{"big":12345678901234567890,"text":"a\nb"},"retries":0}
            {"id":"fan","tool":"noop","array":{"count":3},"after":["fetch"]}
        "#]];
        expected.assert_eq(&text);
        let parsed = document::parse_ndjson_graph(text.as_bytes(), &Limits::default());
        assert_eq!(parsed.as_ref(), Ok(&graph(GRAPH)));
        let listed = r#"{"id": "nightly", "nodes": [{"id": "a", "tool": "noop"}]}"#;
        assert_eq!(ndjson(&tree(listed)), "{\"id\":\"nightly\"}\n{\"id\":\"a\",\"tool\":\"noop\"}\n");
    }
}
