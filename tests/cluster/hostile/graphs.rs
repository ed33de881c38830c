//! Invalid, oversized and malicious graphs are refused with errors that locate the problem. Extreme but valid graphs
//! run unchanged.

use std::fmt::Write as _;

use antfarm_testkit::{Answer, Cluster};
use serde_json::{Value, json};

use crate::hostile::fixtures::{
    SHORT_TIMEOUT, assert_cluster_survives, assert_cluster_survives_in_mib, one_forager_spec, wait_for_end,
};
use crate::hostile::wire::{post, send};

const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
const NDJSON: &str = "application/x-ndjson";

fn cluster() -> Cluster {
    one_forager_spec().script("cat", "cat").start()
}

/// Submits a text that must be refused as invalid, and returns its errors as `path: message`.
fn errors(cluster: &Cluster, kind: &str, body: &[u8]) -> Vec<String> {
    let answer = assert_cluster_survives(cluster, || post(cluster.leader(), kind, body));
    assert_eq!((answer.status, answer.problem().as_deref()), (422, Some("invalid")), "{}", answer.body);
    let document = answer.json().expect("a problem document");
    let errors = document["faults"].as_array().expect("a list").iter();
    let text = |error: &Value, key: &str| error[key].as_str().unwrap_or_default().to_owned();
    errors.map(|error| format!("{}: {}", text(error, "path"), text(error, "message"))).collect()
}

fn assert_has_error(errors: &[String], parts: &[&str]) {
    let all_in_one = |error: &&String| parts.iter().all(|part| error.contains(part));
    assert!(errors.iter().any(|error| all_in_one(&error)), "no fault tells {parts:?}: {errors:#?}");
}

#[test]
fn a_cycle_error_lists_its_nodes() {
    let cluster = cluster();
    let text = "id: g\nnodes:\n  a: {tool: noop, after: [c]}\n  b: {tool: noop, args: {$ref: a}}\n  c: {tool: noop, after: [b]}\n";
    assert_has_error(&errors(&cluster, YAML, text.as_bytes()), &["nodes.a", "a → c → b → a"]);
}

#[test]
fn an_unknown_reference_is_reported_with_a_suggestion() {
    let cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"fetch": {"tool": "noop"}, "clean": {"tool": "noop", "args": {"$ref": "fecth#/rows"}}}}"#;
    assert_has_error(
        &errors(&cluster, JSON, text.as_bytes()),
        &["nodes.clean.args.$ref", "no node is named \"fecth\"", "\"fetch\"?"],
    );
}

#[test]
fn an_unknown_tool_is_reported_with_the_command_that_declares_it() {
    let cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"a": {"tool": "no-such-tool"}}}"#;
    assert_has_error(
        &errors(&cluster, JSON, text.as_bytes()),
        &["nodes.a.tool", "no-such-tool has no manifest", "antfarm tool apply"],
    );
}

#[test]
fn a_duplicate_node_id_is_reported_with_the_position_of_its_first_use() {
    let cluster = cluster();
    let text = r#"{"id": "g", "nodes": [{"id": "x", "tool": "noop"}, {"id": "x", "tool": "noop"}]}"#;
    assert_has_error(&errors(&cluster, JSON, text.as_bytes()), &["nodes[1].id", "\"x\" is already used by nodes[0]"]);
    let lines = "{\"id\": \"g\"}\n{\"id\": \"x\", \"tool\": \"noop\"}\n{\"id\": \"x\", \"tool\": \"noop\"}\n";
    assert_has_error(
        &errors(&cluster, NDJSON, lines.as_bytes()),
        &["nodes[1].id", "\"x\" is already used by nodes[0]"],
    );
}

#[test]
fn a_duplicate_json_key_is_reported_at_any_depth() {
    let cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"a": {"tool": "noop", "args": {"k": 1, "k": 2}}, "a": {"tool": "noop"}}}"#;
    let errors = errors(&cluster, JSON, text.as_bytes());
    assert_has_error(&errors, &["nodes.a.args.k", "duplicate key"]);
    assert_has_error(&errors, &["nodes.a: ", "duplicate key"]);
}

#[test]
fn every_field_with_a_wrong_type_is_reported() {
    let cluster = cluster();
    let text = r#"{"id": 7, "on_failure": [], "defaults": "none", "nodes": {"a": {"tool": {}, "after": "b", "retries": 1.5, "array": 3}}}"#;
    let errors = errors(&cluster, JSON, text.as_bytes());
    for path in [
        "id: ",
        "on_failure: ",
        "defaults: ",
        "nodes.a.tool: ",
        "nodes.a.after: ",
        "nodes.a.retries: ",
        "nodes.a.array: ",
    ] {
        assert!(errors.iter().any(|error| error.starts_with(path)), "{path} is not told: {errors:#?}");
    }
    for text in ["[]", "null", "17", "\"graph\"", "[[[]]]", ""] {
        let _ = self::errors(&cluster, JSON, text.as_bytes());
    }
}

#[test]
fn an_id_of_129_characters_is_refused_and_one_of_128_runs() {
    let cluster = cluster();
    let (fits, long) = ("n".repeat(128), "n".repeat(129));
    let graph = |id: &str| json!({"id": id, "nodes": {id: {"tool": "noop"}}});
    let errors = errors(&cluster, JSON, graph(&long).to_string().as_bytes());
    assert_has_error(&errors, &["id: ", "at most 128 characters; this one has 129"]);
    assert_has_error(&errors, &["nodes[", "at most 128 characters; this one has 129"]);
    cluster.submit(&graph(&fits));
    assert_eq!(wait_for_end(&cluster, &fits, &fits)["state"], "succeeded");
}

#[test]
#[ignore = "needs an optimized build"]
fn an_id_with_non_ascii_or_other_invalid_characters_is_refused() {
    let cluster = cluster();
    for id in [
        "граф",
        "图",
        "ｇｒａｐｈ",
        "g\u{202e}hparg",
        "g\u{200b}",
        "g\u{0}",
        "🐜",
        "e\u{301}",
        "../etc",
        "a b",
        "",
        "-g",
    ] {
        let graph = json!({"id": id, "nodes": {"a": {"tool": "noop"}}});
        assert_has_error(&errors(&cluster, JSON, graph.to_string().as_bytes()), &["id: a name"]);
        let graph = json!({"id": "g", "nodes": {id: {"tool": id}}});
        assert_eq!(
            errors(&cluster, JSON, graph.to_string().as_bytes()).len(),
            3,
            "the id, the name of the tool, no such tool"
        );
    }
}

#[test]
#[ignore = "needs an optimized build"]
fn a_graph_of_64_mib_is_refused_as_too_large() {
    let cluster = cluster();
    let large = vec![b' '; 64 << 20];
    let too_large = |answer: &Answer| {
        assert_eq!((answer.status, answer.problem().as_deref()), (413, Some("too-large")), "{}", answer.body);
        assert!(answer.body.contains("at most 33554432 bytes"), "{}", answer.body);
    };
    too_large(&assert_cluster_survives(&cluster, || post(cluster.leader(), JSON, &large)));
    too_large(&assert_cluster_survives(&cluster, || post(cluster.followers()[0], JSON, &large)));
    // Without a `Content-Length`, the queen learns the size only while it reads the body.
    let head = b"POST /v1/graphs HTTP/1.1\r\nhost: x\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n";
    let mut chunk = format!("{:x}\r\n", large.len()).into_bytes();
    chunk.extend_from_slice(&large);
    chunk.extend_from_slice(b"\r\n0\r\n\r\n");
    too_large(&assert_cluster_survives(&cluster, || send(cluster.leader(), head, &chunk)));
    let nodes: Vec<Value> = (0..160).map(|_| json!({"tool": "echo", "args": "x".repeat(440_000)})).collect();
    let nodes: serde_json::Map<String, Value> = (0..).map(|number| format!("n{number}")).zip(nodes).collect();
    let file = cluster.scratch().write("large.json", &json!({"id": "large", "nodes": nodes}).to_string());
    let refused = cluster.antfarm(&["submit", file.to_str().expect("UTF-8")]).exits(4);
    assert!(refused.stderr.contains("bytes"), "{}", refused.stderr);
}

/// An NDJSON graph of `count` nodes that all use `tool`.
fn nodes(count: usize, tool: &str) -> String {
    let mut lines = String::from("{\"id\": \"many\"}\n");
    for number in 0..count {
        let _ = writeln!(lines, "{{\"id\":\"{number}\",\"tool\":\"{tool}\"}}"); // cannot fail
    }
    lines
}

#[test]
#[ignore = "needs an optimized build"]
fn more_than_a_million_nodes_are_refused() {
    let cluster = cluster();
    let lines = nodes(1_000_001, "noop");
    assert_has_error(&errors(&cluster, NDJSON, lines.as_bytes()), &["has 1000001 nodes; a graph has at most 1000000"]);
}

#[test]
fn invalid_utf_8_is_refused_with_its_position() {
    let cluster = cluster();
    for bytes in [&b"\xff"[..], b"\xc3", b"\xed\xa0\x80", b"\xf8\x88\x80\x80\x80"] {
        let body = [b"id: g\nnodes:\n  a: {tool: ", bytes, b"}\n"].concat();
        let errors = errors(&cluster, YAML, &body);
        assert_has_error(&errors, &["not UTF-8", &format!("{:#04x}", bytes[0])]);
        assert_eq!(errors.len(), 1);
    }
}

#[test]
fn a_yaml_alias_expansion_bomb_is_refused() {
    let cluster = cluster();
    let mut text =
        String::from("id: g\nnodes:\n  a:\n    tool: noop\n    args:\n      a0: &a0 [x, x, x, x, x, x, x, x, x]\n");
    for level in 1..=60 {
        let of = vec![format!("*a{}", level - 1); 9].join(", ");
        let _ = writeln!(text, "      a{level}: &a{level} [{of}]"); // cannot fail
    }
    let errors = errors(&cluster, YAML, text.as_bytes());
    assert_has_error(&errors, &["expand to more than 500000 values"]);
}

#[test]
fn nesting_of_10_000_levels_is_refused() {
    let cluster = cluster();
    let (open, close) = ("[".repeat(10_000), "]".repeat(10_000));
    let maps = "{\"a\":".repeat(10_000);
    let json = |args: &str| format!(r#"{{"id": "g", "nodes": {{"a": {{"tool": "noop", "args": {args}}}}}}}"#);
    let yaml = |args: &str| format!("id: g\nnodes:\n  a:\n    tool: noop\n    args:\n      {args}\n");
    for (kind, text) in [
        (JSON, json(&format!("{open}{close}"))),
        (JSON, json(&maps)),
        (JSON, open.clone()),
        (YAML, yaml(&format!("{open}{close}"))),
        (YAML, yaml(&"- ".repeat(10_000))),
        (YAML, yaml(&"? ".repeat(10_000))),
        (NDJSON, format!("{{\"id\": \"g\"}}\n{{\"id\": \"a\", \"tool\": \"noop\", \"args\": {open}{close}}}\n")),
    ] {
        assert_has_error(&errors(&cluster, kind, text.as_bytes()), &["more than 64 deep"]);
    }
}

#[test]
fn numbers_beyond_double_precision_pass_through_tools_unchanged() {
    const NUMBERS: &str = "[9007199254740993,-9223372036854775809,18446744073709551616,123456789012345678901234567890.1250,1e400,-0.0,1E-999,0.1000000000000000055511151231257827]";
    let cluster = cluster();
    let manifest = r#"{"cost_class": "cpu", "effects": "pure"}"#;
    cluster.put_tool("cat", manifest);
    let yaml = format!(
        "id: exact-yaml\nnodes:\n  echo: {{tool: echo, args: {NUMBERS}}}\n  cat: {{tool: cat, args: {{$ref: echo}}}}\n"
    );
    let json = format!(
        r#"{{"id": "exact-json", "nodes": {{"echo": {{"tool": "echo", "args": {NUMBERS}}}, "cat": {{"tool": "cat", "args": {{"$ref": "echo"}}}}}}}}"#
    );
    let lines = format!(
        "{{\"id\": \"exact-ndjson\"}}\n{{\"id\": \"echo\", \"tool\": \"echo\", \"args\": {NUMBERS}}}\n{{\"id\": \"cat\", \"tool\": \"cat\", \"args\": {{\"$ref\": \"echo\"}}}}\n"
    );
    for (id, kind, text) in [("exact-yaml", YAML, yaml), ("exact-json", JSON, json), ("exact-ndjson", NDJSON, lines)] {
        let answer = post(cluster.leader(), kind, text.as_bytes());
        assert_eq!(answer.status, 201, "{}", answer.body);
        let _ = cluster.wait_for_success(id, SHORT_TIMEOUT);
        for node in ["echo", "cat"] {
            let result = cluster.get(&format!("/v1/graphs/{id}/nodes/{node}/result")).expect("it has a result");
            assert_eq!(result.body, NUMBERS, "{id}/{node}");
            let shown = cluster.antfarm(&["node", "show", &format!("{id}/{node}"), "--json"]).exits(0);
            assert!(shown.stdout.replace([' ', '\n'], "").contains(NUMBERS), "{}", shown.stdout);
        }
        let results = cluster.antfarm(&["graph", "results", id, "--json"]).exits(0);
        assert_eq!(results.stdout.replace([' ', '\n'], "").matches(NUMBERS).count(), 2, "{}", results.stdout);
    }
}

#[test]
fn an_array_with_zero_instances_is_refused() {
    let cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"a": {"tool": "noop", "array": {"count": 0}}}}"#;
    assert_has_error(&errors(&cluster, JSON, text.as_bytes()), &["nodes.a.array.count", "from 1 to 10000000, not 0"]);
}

#[test]
fn an_array_count_outside_the_allowed_range_is_refused() {
    let cluster = cluster();
    for count in ["4000000000", "4294967296", "99999999999999999999", "-1", "1e9", "10000001"] {
        let text = format!(r#"{{"id": "g", "nodes": {{"a": {{"tool": "noop", "array": {{"count": {count}}}}}}}}}"#);
        assert_has_error(&errors(&cluster, JSON, text.as_bytes()), &["nodes.a.array.count", "from 1 to 10000000, not"]);
    }
}

mod long_check {
    use super::*;

    #[test]
    #[ignore = "long: replicates a million nodes"]
    fn a_million_nodes_are_accepted_without_an_election() {
        /// The memory bound for a million nodes. It covers the text, its parse tree, the graph, its log entries and its
        /// state, some of which coexist.
        const MILLION_NODES_MIB: u64 = 2_048;
        let cluster = one_forager_spec().exclusive().start();
        let http = cluster.leader().http();
        // No forager has this tool, so these nodes do not delay other graphs.
        let manifest = r#"{"cost_class": "model", "effects": "pure"}"#;
        cluster.put_tool("rare", manifest);
        let lines = nodes(1_000_000, "rare");
        assert_cluster_survives_in_mib(MILLION_NODES_MIB, &cluster, || {
            let answer = post(cluster.leader(), NDJSON, lines.as_bytes());
            assert_eq!(answer.status, 201, "{}", answer.body);
            // The scheduler limits its work per log entry, so these nodes become ready over several entries.
            antfarm_testkit::wait_until("all nodes to be ready", crate::support::fixtures::GRAPH_TIMEOUT, || {
                let nodes = &cluster.graph("many")?["nodes"];
                anyhow::ensure!(nodes["ready"] == 1_000_000, "{nodes}");
                Ok(())
            });
            let cancelled = http.post("/v1/graphs/many/cancel", "").and_then(|answer| answer.ok()).expect("it answers");
            assert_eq!(cancelled["state"], "cancelled");
        });
    }

    #[test]
    #[ignore = "long: parses twelve graphs of 8 MB"]
    fn concurrent_large_submissions_stay_within_the_memory_bound() {
        const CLIENTS: usize = 12;
        let text =
            format!(r#"{{"id": "g", "nodes": {{"a": {{"tool": "noop", "args": [{}0]}}}}}}"#, "0,".repeat(4_000_000));
        let cluster = one_forager_spec().exclusive().start();
        assert_cluster_survives(&cluster, || {
            std::thread::scope(|scope| {
                let clients: Vec<_> =
                    (0..CLIENTS).map(|_| scope.spawn(|| post(cluster.leader(), JSON, text.as_bytes()))).collect();
                for client in clients {
                    let answer = client.join().expect("it does not panic");
                    let refused = [(422, Some("invalid")), (429, Some("overloaded"))];
                    assert!(refused.contains(&(answer.status, answer.problem().as_deref())), "{}", answer.body);
                }
            });
        });
    }
}
