//! Acts as the operator who decides irrevocable attempts with an unknown outcome.

use std::time::Duration;

use serde_json::Value;

use crate::history::{Call, RecordWriter};
use crate::random::Random;
use crate::real::harness::{Harness, TIMEOUT};
use crate::work::verdict;

/// The interval between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// Sends random decisions until the run ends.
pub(in crate::real) fn decide(harness: &Harness<'_>, mut random: Random) {
    let mut records = harness.recorder.writer("decider");
    while harness.is_open() {
        let queen = harness.any_queen(&mut random);
        for graph in undecided(harness, queen) {
            decide_all_in(harness, &mut records, queen, &graph, &mut random);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Decides every instance of a graph that needs a decision.
pub(super) fn decide_all_in(
    harness: &Harness<'_>,
    records: &mut RecordWriter<'_>,
    queen: u16,
    graph: &str,
    random: &mut Random,
) {
    let page = get(harness, queen, &format!("/v1/graphs/{graph}/nodes?state=needs_decision"));
    for node in page.and_then(|page| page["nodes"].as_array().cloned()).unwrap_or_default() {
        let (Some(id), Some(fence)) = (node["id"].as_str(), fence_of(harness, queen, graph, &node)) else { continue };
        let verdict = verdict(random);
        let index = node["index"].as_u64().and_then(|index| u32::try_from(index).ok()).unwrap_or(0);
        harness.call_queen(
            records,
            queen,
            &Call::Decide { graph: graph.to_owned(), node: id.to_owned(), index, fence, verdict },
        );
    }
}

fn get(harness: &Harness<'_>, queen: u16, path: &str) -> Option<Value> {
    harness.cluster.http(queen).within(TIMEOUT).get(path).ok()?.ok().ok()
}

/// The running graphs that wait for a decision.
fn undecided(harness: &Harness<'_>, queen: u16) -> Vec<String> {
    let Some(page) = get(harness, queen, "/v1/graphs?state=running&limit=1000") else { return Vec::new() };
    let graphs = page["graphs"].as_array().cloned().unwrap_or_default();
    let waiting = graphs.iter().filter(|graph| graph["nodes"]["needs_decision"].as_u64() > Some(0));
    waiting.filter_map(|graph| graph["id"].as_str().map(str::to_owned)).collect()
}

/// The fence of the node's last attempt, which is the attempt that needs the decision.
fn fence_of(harness: &Harness<'_>, queen: u16, graph: &str, node: &Value) -> Option<u64> {
    let node = node["id"].as_str()?;
    let page = get(harness, queen, &format!("/v1/graphs/{graph}/nodes/{node}/attempts"))?;
    page["attempts"].as_array()?.iter().filter_map(|attempt| attempt["fence"].as_u64()).max()
}
