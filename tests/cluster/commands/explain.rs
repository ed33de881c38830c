//! `antfarm node explain` gives a reason for every waiting node.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, array};

/// Waits until `node explain` gives `reason` for a node, and returns the explanation's text.
pub(crate) fn wait_for_explanation(cluster: &Cluster, node: &str, reason: &str) -> String {
    wait_until(&format!("{node} to be explained as {reason}"), SHORT_TIMEOUT, || {
        let explained = cluster.antfarm(&["node", "explain", node, "--json"]).exits(0).json();
        ensure!(explained["reason"] == reason, "{explained}");
        Ok(explained["explanation"].to_string())
    })
}

#[test]
fn node_explain_gives_the_reason_for_each_kind_of_waiting_node() {
    let cluster = Cluster::spec().foragers(1).slots(1).script("rare", "echo 1").start();

    let manifest = r#"{"cost_class": "model", "effects": "pure"}"#;
    // Use a different cost class from `sleep`, so that these nodes are not queued behind it.
    for tool in ["rare", "nowhere"] {
        cluster.put_tool(tool, manifest);
    }
    cluster.submit(&json!({"id": "waiting", "nodes": {
        "long": {"tool": "sleep", "args": {"ms": 60_000}},
        "next": {"tool": "noop", "after": ["long"]},
        "later": {"tool": "noop", "not_before": "2999-01-01T00:00:00Z"},
        "lonely": {"tool": "nowhere"},
        "pinned": {"tool": "rare", "pin": "forager-9"},
    }}));
    wait_for_explanation(&cluster, "waiting/long", "runs");
    assert!(wait_for_explanation(&cluster, "waiting/next", "waits_for").contains("long"));
    wait_for_explanation(&cluster, "waiting/later", "not_before");
    assert!(wait_for_explanation(&cluster, "waiting/lonely", "no_forager_with_tool").contains("nowhere"));
    assert!(wait_for_explanation(&cluster, "waiting/pinned", "pin_not_met").contains("forager-9"));
    cluster.submit(&array("crowd", "sleep", 3, &json!({"ms": 0})));
    wait_for_explanation(&cluster, "crowd/each", "no_free_slot");
}

#[test]
fn a_backoff_is_explained_with_its_cause_and_an_unknown_pin_gets_a_warning() {
    let cluster = Cluster::spec().foragers(1).script("flaky", "echo 'not ready' >&2; exit 1").start();
    cluster.put_tool("flaky", r#"{"cost_class": "io", "retries": 3, "backoff": {"initial": "1h", "max": "1h"}}"#);
    let graph = json!({"id": "g", "nodes": {
        "a": {"tool": "flaky", "pin": "forager-1"}, "b": {"tool": "noop", "pin": "forager1"},
    }});
    let warnings = cluster.command(&["submit", "-"]).stdin(&graph.to_string()).run().exits(0).stderr;
    assert!(warnings.contains("nodes.b.pin: no forager is named forager1") && !warnings.contains("nodes.a"));
    assert!(warnings.contains("did you mean"), "{warnings}");
    assert!(wait_for_explanation(&cluster, "g/a", "held_back").contains("the last one: exit code 1: not ready"));
    let listed = cluster.antfarm(&["graph", "show", "g", "--nodes"]).exits(0).stdout;
    assert!(
        listed.contains("1 of its 4 allowed attempts failed") && listed.contains("pinned to forager forager1"),
        "{listed}"
    );
}

#[test]
fn node_explain_names_the_failed_instance_of_a_failed_array() {
    let script = r#"test "$ANTFARM_ARRAY_INDEX" != 1 && echo 1"#;
    let cluster = Cluster::spec().foragers(1).slots(1).script("second", script).start();
    cluster.put_tool("second", r#"{"cost_class": "cpu", "effects": "pure", "retries": 0}"#);
    cluster.submit(&array("g", "second", 3, &json!({})));
    let _ = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
    let explained = cluster.antfarm(&["node", "explain", "g/each"]).exits(0).stdout;
    assert!(explained.starts_with("each[1] has failed: after 1 attempt"), "{explained}");
}

#[test]
fn node_explain_reports_that_no_forager_is_available_and_the_node_runs_once_one_starts() {
    let cluster = Cluster::spec().foragers(1).start();
    cluster.forager(1).stop();
    cluster.submit(&array("patient", "noop", 10, &json!({})));
    wait_for_explanation(&cluster, "patient/each", "no_forager_with_tool");
    cluster.forager(1).start();
    cluster.wait_for_success("patient", GRAPH_TIMEOUT);
}
