//! The small graph that must succeed beside every large or mistaken job.

use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use serde_json::{Value, json};

use super::supervisor::Supervisor;

/// Runs the graph, and returns the time from its first submission to its success.
pub(super) fn run(supervisor: &Supervisor, id: &str) -> anyhow::Result<Duration> {
    let (cluster, document, began) = (&supervisor.cluster, document(id), Instant::now());
    let mut is_accepted = false;
    let graph = supervisor.retry(&format!("the graph {id}"), || {
        if !is_accepted {
            cluster.http().post("/v1/graphs", &document.to_string())?.ok()?;
            is_accepted = true;
        }
        let graph = cluster.http().get(&format!("/v1/graphs/{id}?wait=5s"))?.ok()?;
        if graph["state"] == "running" {
            let nodes = document["nodes"].as_object().into_iter().flatten();
            let reasons = nodes.map(|(node, _)| cluster.http().get(&format!("/v1/graphs/{id}/nodes/{node}/explain")));
            bail!("it still runs:\n{}", reasons.flatten().map(|reason| reason.body).collect::<Vec<_>>().join("\n"));
        }
        Ok(graph)
    })?;
    ensure!(graph["state"] == "succeeded", "the graph {id} did not succeed: {graph}");
    Ok(began.elapsed())
}

/// It has retries, because a program gets an error if it writes while another has filled the disk.
fn document(id: &str) -> Value {
    json!({"id": id, "defaults": {"retries": 1000, "backoff": "200ms"}, "nodes": {
        "list": {"tool": "echo", "args": [1, 2, 3]},
        "each": {"tool": "echo", "for_each": {"$ref": "list"}, "args": {"$item": ""}},
        "child": {"after": "each", "graph": {"nodes": {"inner": {"tool": "noop"}}}},
        "program": {"after": "child", "run": "echo small > file"},
    }})
}
