//! Records the reason that `explain` gives for a ready node while no forager is available (L3).

use std::time::Duration;

use serde_json::Value;

use super::poll::ready_foragers;
use crate::history::What;
use crate::real::harness::{Harness, TIMEOUT};

/// The interval between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Periodically records why a node waits, until the run ends.
pub(in crate::real) fn watch_waits(harness: &Harness<'_>) {
    let mut records = harness.recorder.writer("waits");
    while harness.is_open() {
        if let Some(waits) = harness.cluster.queens().into_iter().find_map(|queen| explained(harness, queen)) {
            records.write(waits);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Reads why the first ready node of a running graph waits. Returns `None` if any forager is ready just before or after
/// the read.
fn explained(harness: &Harness<'_>, queen: u16) -> Option<What> {
    (ready_foragers(harness, queen)? == 0).then_some(())?;
    let graphs = get(harness, queen, "/v1/graphs?state=running&limit=20")?;
    let waits = graphs["graphs"].as_array()?.iter().find_map(|graph| {
        let graph = graph["id"].as_str()?;
        let nodes = get(harness, queen, &format!("/v1/graphs/{graph}/nodes?state=ready&limit=1"))?;
        let node = nodes["nodes"][0]["id"].as_str()?.to_owned();
        let explained = get(harness, queen, &format!("/v1/graphs/{graph}/nodes/{node}/explain"))?;
        let reason = explained["reason"].as_str().filter(|_| explained["state"] == "ready")?.to_owned();
        Some(What::Waits { graph: graph.to_owned(), node, reason, ready_foragers: 0 })
    })?;
    (ready_foragers(harness, queen)? == 0).then_some(waits)
}

fn get(harness: &Harness<'_>, queen: u16, path: &str) -> Option<Value> {
    harness.cluster.http(queen).within(TIMEOUT).get(path).ok()?.ok().ok()
}
