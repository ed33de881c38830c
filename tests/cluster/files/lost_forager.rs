//! Warnings about a node whose store, labels, resources or shell only a lost forager has.

use antfarm_testkit::{Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
fn submit_names_a_lost_forager_that_has_what_a_node_needs() {
    let shared = Scratch::new();
    let forager = "allow_shell = true\nlabels = {gpu = 't4'}\nresources = {seats = 1}\n";
    let cluster = with_store(&shared, "lease.ttl = '5s'\nlease.heartbeat = '200ms'\n", forager).start();
    let submit = |id: &str, gpu: &str, seats: u32| {
        let node =
            json!({"run": "echo 1 > x", "outputs": "x", "requires": {"gpu": gpu}, "resources": {"seats": seats}});
        let graph = json!({"id": id, "nodes": {"a": node}}).to_string();
        cluster.command(&["submit", "-"]).stdin(&graph).run().exits(0).stderr
    };
    submit("before", "t4", 1);
    cluster.wait_for_success("before", GRAPH_TIMEOUT);
    cluster.forager(1).kill();
    wait_until("the forager to be lost", GRAPH_TIMEOUT, || {
        let forager = cluster.get("/v1/foragers/forager-1")?.ok()?;
        ensure!(forager["state"] == "lost", "{forager}");
        Ok(())
    });

    let warnings = submit("matching", "t4", 1);
    for field in ["run", "outputs", "requires", "resources"] {
        let warning = format!("nodes.a.{field}: the matching forager is lost, so the node waits; start forager-1");
        assert!(warnings.contains(&warning), "{warnings}");
    }
    let warnings = submit("other", "a100", 2);
    for warning in ["nodes.a.requires: no forager has these labels", "nodes.a.resources: no forager is large enough"] {
        assert!(warnings.contains(warning), "{warnings}");
    }
}
