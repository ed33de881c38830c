//! A reference to missing or oversized data fails or skips its node, with the reason.

use std::time::Duration;

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::hostile::fixtures::{assert_cluster_survives, one_forager_spec, wait_for_end};

/// The time limit for a graph of a few nodes.
const GRAPH_TIMEOUT: Duration = Duration::from_mins(1);

fn cluster() -> Cluster {
    one_forager_spec().script("deep", DEEP).start()
}

/// A script that prints lists nested 10,000 deep.
const DEEP: &str = "head -c 10000 /dev/zero | tr '\\0' '['; head -c 10000 /dev/zero | tr '\\0' ']'";

#[test]
fn a_reference_to_a_missing_json_pointer_fails_the_node_and_names_the_source_and_pointer() {
    let cluster = cluster();
    for (number, pointer) in ["/rows/7", "/rows/-", "/rows/01", "/row", "/rows/0/x", "/"].into_iter().enumerate() {
        let graph = format!("missing-{number}");
        assert_cluster_survives(&cluster, || {
            cluster.submit(&json!({"id": graph, "on_failure": "continue", "nodes": {
                "fetch": {"tool": "echo", "args": {"rows": [1, 2]}},
                "use": {"tool": "echo", "args": {"$ref": format!("fetch#{pointer}")}},
                "other": {"tool": "noop", "after": ["fetch"]},
                "next": {"tool": "noop", "after": ["use"]},
            }}));
            let node = wait_for_end(&cluster, &graph, "use");
            assert_eq!(node["state"], "failed", "{node}");
            let reason = node["reason"].as_str().unwrap_or_default();
            assert!(reason.contains(&format!("the result of fetch has nothing at {pointer}")), "{node}");
            assert_eq!(wait_for_end(&cluster, &graph, "other")["state"], "succeeded");
            assert_eq!(wait_for_end(&cluster, &graph, "next")["state"], "skipped");
        });
    }
    let shown = cluster.antfarm(&["node", "explain", "missing-0/use"]).exits(0);
    assert!(shown.stdout.contains("has nothing at /rows/7"), "{}", shown.stdout);
}

#[test]
fn a_node_that_references_a_failed_node_is_skipped() {
    let cluster = cluster();
    for on_failure in ["continue", "fail_graph"] {
        let graph = format!("failed-{on_failure}");
        assert_cluster_survives(&cluster, || {
            cluster.submit(&json!({"id": graph, "on_failure": on_failure, "defaults": {"retries": 0}, "nodes": {
                "bad": {"tool": "fail", "args": {"message": "the dog ate it"}},
                "use": {"tool": "echo", "args": {"$ref": "bad#/rows"}},
            }}));
            assert_eq!(wait_for_end(&cluster, &graph, "use")["state"], "skipped");
            let waited = cluster.command(&["graph", "wait", &graph]).within(GRAPH_TIMEOUT).run().exits(1);
            assert!(waited.stdout.contains("failed"), "{}", waited.stdout);
            let explained = cluster.antfarm(&["node", "explain", &format!("{graph}/bad")]).exits(0);
            assert!(explained.stdout.contains("the dog ate it"), "{}", explained.stdout);
        });
    }
}

#[test]
fn references_that_exceed_the_argument_limit_fail_the_node() {
    let cluster = cluster();
    let many: Vec<_> = (0..1_000).map(|_| json!({"$ref": "large"})).collect();
    assert_cluster_survives(&cluster, || {
        cluster.submit(&json!({"id": "swollen", "on_failure": "continue", "nodes": {
            "large": {"tool": "echo", "args": "x".repeat(60_000)},
            "bomb": {"tool": "echo", "args": many},
        }}));
        let node = wait_for_end(&cluster, "swollen", "bomb");
        assert_eq!(node["state"], "failed", "{node}");
        let reason = node["reason"].as_str().unwrap_or_default();
        assert!(reason.contains("the arguments exceed limits.args_bytes"), "{node}");
    });
}

#[test]
fn a_result_nested_10_000_levels_deep_reaches_successors_unchanged() {
    let cluster = cluster();
    let manifest = r#"{"cost_class": "cpu", "effects": "pure"}"#;
    cluster.put_tool("deep", manifest);
    let lists = format!("{}{}", "[".repeat(10_000), "]".repeat(10_000));
    assert_cluster_survives(&cluster, || {
        cluster.submit(&json!({"id": "deep", "nodes": {
            "make": {"tool": "deep"},
            "pass": {"tool": "echo", "args": {"of": {"$ref": "make#/0/0"}}},
        }}));
        let _ = cluster.wait_for_success("deep", GRAPH_TIMEOUT);
        let result =
            |node: &str| cluster.get(&format!("/v1/graphs/deep/nodes/{node}/result")).expect("it has one").body;
        assert_eq!(result("make"), lists);
        assert_eq!(result("pass"), format!("{{\"of\":{}}}", &lists[2..lists.len() - 2]));
        let shown = cluster.antfarm(&["graph", "results", "deep", "--json"]).exits(0);
        assert!(shown.stdout.contains(&lists), "the results are shown");
    });
}
