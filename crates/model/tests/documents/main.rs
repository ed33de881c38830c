//! Tests of document parsing: valid input, invalid input and error messages.

#![expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them where it updates a text")]

mod arbitrary;
mod controls;
mod errors;
mod files;
mod flow;
mod formats;
mod graphs;
mod inputs;
mod json;
mod large;
mod limits;
mod lint;
mod literals;
mod manifests;
mod ndjson;
mod params;
mod resources;
mod run;
mod schema;
mod secrets;
mod traps;
mod warnings;
mod yaml;

use antfarm_model::document::{self, Key, Tree, Value};
use antfarm_model::{Fault, Graph, Limits};
use expect_test::Expect;

fn accept(text: &str) -> Graph {
    document::graph(text.as_bytes(), &Limits::default()).unwrap_or_else(|errors| panic!("{}", lines(&errors)))
}

/// Compares a graph's errors with `expected`.
fn check(text: &str, expected: &Expect) {
    match document::graph(text.as_bytes(), &Limits::default()) {
        Ok(graph) => panic!("accepted: {graph:?}"),
        Err(errors) => expected.assert_eq(&lines(&errors)),
    }
}

/// Parses a document, and compares `expected` with the tree as JSON or with the parse errors.
fn check_tree(bytes: &[u8], expected: &Expect) {
    match document::parse(bytes, &Limits::default()) {
        Ok(tree) => expected.assert_eq(&json(&tree)),
        Err(errors) => expected.assert_eq(&lines(&errors)),
    }
}

fn lines(errors: &[Fault]) -> String {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    lines.join("\n")
}

/// Serializes a tree as JSON, preserving key order.
fn json(tree: &Tree<'_>) -> String {
    let quote = |text: &str| serde_json::to_string(text).expect("every text is a JSON string");
    let list = |parts: Vec<String>| parts.join(",");
    match &tree.value {
        Value::Null => "null".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Number(text) => text.to_string(),
        Value::String(text) => quote(text),
        Value::List(items) => format!("[{}]", list(items.iter().map(json).collect())),
        Value::Map(entries) => {
            let entry = |(key, value): &(Key<'_>, Tree<'_>)| format!("{}:{}", quote(&key.text), json(value));
            format!("{{{}}}", list(entries.iter().map(entry).collect()))
        }
    }
}
