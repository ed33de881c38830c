//! Failed graphs outlive other graphs, and give way before a submission is refused.

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, array, single};

const SETTINGS: &str = "limits.state_bytes = '4MiB'\nretention.finished = '0s'\nretention.failed = '1h'\n";

#[test]
fn failed_graphs_are_kept_until_a_submission_needs_their_room() {
    check_giving_way(SETTINGS);
}

#[test]
fn failed_graphs_are_archived_when_a_submission_needs_their_room() {
    let store = Scratch::new();
    let cluster = check_giving_way(&format!("{SETTINGS}backup.url = 'file://{}'", store.path("archive").display()));
    assert_eq!(cluster.graph("f0").expect("it is in the archive")["archived"], true);
}

fn check_giving_way(settings: &str) -> Cluster {
    let cluster = Cluster::spec().foragers(1).queen_settings(settings).script("broken", "exit 3").start();
    cluster.put_tool("broken", r#"{"cost_class": "io", "effects": "pure"}"#);
    let is_kept = |id: &str| cluster.graph(id).is_ok_and(|graph| graph["archived"] != true);
    let fail = |number: u32| {
        let (id, node) = (format!("f{number}"), json!({"tool": "broken", "retries": 0, "args": "x".repeat(400 << 10)}));
        cluster.submit(&json!({"id": id, "nodes": {"a": node}}));
        let _ = cluster.antfarm(&["graph", "wait", &id]).exits(1);
    };
    (0..6).for_each(fail);
    cluster.submit(&single("good", "noop", &json!({})));
    wait_until("the successful graph to go", GRAPH_TIMEOUT, || {
        ensure!(!is_kept("good"), "it is kept");
        Ok(())
    });
    let submit = |id: &str, count| {
        let file = cluster.scratch().write("graph.json", &array(id, "noop", count, &json!({})).to_string());
        cluster.antfarm(&["submit", &file.to_string_lossy()])
    };
    let _ = submit("hopeless", 100_000).exits(4);
    assert!(is_kept("f0"), "a graph that cannot fit displaces nothing");

    // An instance counts with 272 bytes, so this graph needs about half of the limit.
    let _ = submit("large", 8_000).exits(0);
    assert!(!is_kept("f0") && is_kept("f5"));
    cluster
}
