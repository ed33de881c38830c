//! A sequential client that sends each request to a random queen, and a client that decides unknown outcomes.

use std::time::Duration;

use antfarm_client::Ask;
use serde_json::Value;

use super::collector::RecordWriter;
use super::harness::{Harness, TIMEOUT};
use crate::history::{Call, GraphSpec};
use crate::random::Random;
use crate::work::{RequestOutcome, Timing, graph, verdict};

/// The maximum number of tries of a submission whose outcome is unknown, each at the next queen.
const TRIES: usize = 6;

/// The percentage of operations that submit a new graph.
const NEW_PERCENT: u64 = 40;

/// The interval between polls for instances that need a decision.
const POLL_INTERVAL: Duration = Duration::from_millis(900);

/// The settings of a client.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClientSettings {
    /// The maximum pause between two operations.
    pub(super) max_pause_ms: u64,
    /// Whether the client's nodes may have `not_before`.
    pub(super) may_wait: bool,
}

/// Sends random requests until `Harness::stop_new_work` is called.
pub(super) async fn work(harness: Harness, number: usize, settings: ClientSettings, mut random: Random) {
    let mut records = harness.collector.writer(format!("client-{number}"));
    let mut submitted = harness.first_number();
    let _working = harness.begin_work();
    while harness.has_work() {
        let queen = harness.any_queen(&mut random);
        if random.percent(NEW_PERCENT) {
            submitted += 1;
            let timing = Timing { now_ms: harness.time.wall_ms(), may_wait: settings.may_wait };
            let graph = graph(format!("c{number}-{submitted}"), true, timing, &mut random);
            harness.submitted().graphs.push(graph.clone());
            submit(&harness, &mut records, queen, &graph).await;
        } else {
            let call = harness.submitted().random_follow_up(&mut random);
            if let Some(call) = call {
                harness.call_queen(&mut records, queen, &call).await;
            }
        }
        tokio::time::sleep(Duration::from_millis(random.below(settings.max_pause_ms))).await;
    }
}

/// Submits a graph to each queen in turn, until a queen accepts or refuses it or `TRIES` is reached.
pub(super) async fn submit(harness: &Harness, records: &mut RecordWriter, first: u16, graph: &GraphSpec) {
    let call = Call::Submit { graph: graph.clone() };
    for queen in harness.queens_from(first).cycle().take(TRIES) {
        if harness.call_queen(records, queen, &call).await != RequestOutcome::Unknown {
            return;
        }
    }
}

/// Decides irrevocable attempts with unknown outcomes until the run ends.
pub(super) async fn decide(harness: Harness, mut random: Random) {
    let mut records = harness.collector.writer("decider");
    while harness.is_open() {
        let queen = harness.any_queen(&mut random);
        for graph in undecided(&harness, queen).await {
            decide_all_in(&harness, &mut records, queen, &graph, &mut random).await;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Sends a random decision for each instance of a graph that is in `needs_decision`.
pub(super) async fn decide_all_in(
    harness: &Harness,
    records: &mut RecordWriter,
    queen: u16,
    graph: &str,
    random: &mut Random,
) {
    let page = get(harness, queen, format!("/v1/graphs/{graph}/nodes?state=needs_decision")).await;
    for node in page.and_then(|page| page["nodes"].as_array().cloned()).unwrap_or_default() {
        let Some(id) = node["id"].as_str() else { continue };
        let Some(fence) = fence_of(harness, queen, graph, id).await else { continue };
        let verdict = verdict(random);
        let index = node["index"].as_u64().and_then(|index| u32::try_from(index).ok()).unwrap_or(0);
        let call = Call::Decide { graph: graph.to_owned(), node: id.to_owned(), index, fence, verdict };
        harness.call_queen(records, queen, &call).await;
    }
}

async fn get(harness: &Harness, queen: u16, path: String) -> Option<Value> {
    harness.client(&[queen], TIMEOUT).ask(&Ask::read(path)).await.ok()?.json().ok()
}

/// The running graphs that wait for a decision.
async fn undecided(harness: &Harness, queen: u16) -> Vec<String> {
    let page = get(harness, queen, "/v1/graphs?state=running&limit=1000".into()).await;
    let graphs = page.and_then(|page| page["graphs"].as_array().cloned()).unwrap_or_default();
    let waiting = graphs.iter().filter(|graph| graph["nodes"]["needs_decision"].as_u64() > Some(0));
    waiting.filter_map(|graph| graph["id"].as_str().map(str::to_owned)).collect()
}

/// The fence of the instance's latest attempt, which a decision must name.
async fn fence_of(harness: &Harness, queen: u16, graph: &str, node: &str) -> Option<u64> {
    let page = get(harness, queen, format!("/v1/graphs/{graph}/nodes/{node}/attempts")).await?;
    page["attempts"].as_array()?.iter().filter_map(|attempt| attempt["fence"].as_u64()).max()
}
