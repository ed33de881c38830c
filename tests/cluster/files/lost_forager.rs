//! Warnings about a node whose store, labels, resources or shell only a lost forager has.

use antfarm_testkit::Scratch;
use serde_json::{Value, json};

use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

const LOST: &str = "the matching forager is lost, so the node waits; start forager-1";

#[test]
fn submit_names_a_lost_forager_only_if_its_configuration_matches_the_node() {
    let shared = Scratch::new();
    let forager = "allow_shell = true\nlabels = {gpu = 't4'}\nresources = {seats = 1}\n";
    let cluster = with_store(&shared, "lease.ttl = '5s'\nlease.heartbeat = '200ms'\n", forager).start();
    cluster.put_tool("absent", r#"{"cost_class": "io"}"#);
    let submit = |id: &str, node: &Value| {
        let graph = json!({"id": id, "nodes": {"a": node}}).to_string();
        cluster.command(&["submit", "-"]).stdin(&graph).run().exits(0).stderr
    };
    let matching = json!({"run": "echo 1 > x", "outputs": "x", "requires": {"gpu": "t4"}, "resources": {"seats": 1}});
    let other_tool = json!({"tool": "absent", "requires": {"gpu": "t4"}});
    let no_labels = "nodes.a.requires: no forager has these labels and the node's tool";
    submit("before", &matching);
    cluster.wait_for_success("before", GRAPH_TIMEOUT);
    let warnings = submit("other-tool-before", &other_tool);
    assert!(warnings.contains(no_labels), "{warnings}");

    cluster.forager(1).kill();
    cluster.wait_for_forager_state("forager-1", "lost", GRAPH_TIMEOUT);
    for (id, node, path) in [
        ("all", &matching, "nodes.a"),
        ("shell", &json!({"run": "true"}), "nodes.a"),
        ("store", &json!({"tool": "noop", "outputs": "x"}), "nodes.a"),
        ("labels", &json!({"tool": "noop", "requires": {"gpu": "t4"}}), "nodes.a"),
        ("resources", &json!({"tool": "noop", "resources": {"seats": 1}}), "nodes.a"),
        ("nested", &json!({"graph": {"nodes": {"b": {"tool": "noop", "outputs": "x"}}}}), "nodes.a.graph.nodes.b"),
    ] {
        let warnings = submit(id, node);
        assert!(warnings.contains(&format!("{path}: {LOST}")) && !warnings.contains("no forager"), "{id}: {warnings}");
    }

    let with = |field: &str, value: Value| {
        let mut node = matching.clone();
        node[field] = value;
        node
    };
    for (id, node, expected) in [
        ("other-tool", other_tool, no_labels),
        ("other-labels", with("requires", json!({"gpu": "a100"})), no_labels),
        ("larger", with("resources", json!({"seats": 2})), "nodes.a.resources: no forager is large enough"),
        ("pinned", with("pin", json!("elsewhere")), "nodes.a.run: no forager allows shell commands"),
    ] {
        let warnings = submit(id, &node);
        assert!(warnings.contains(expected) && !warnings.contains(LOST), "{id}: {warnings}");
    }
}
