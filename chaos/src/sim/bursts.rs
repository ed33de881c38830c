//! A client that submits enough short work to make foragers prefetch.

use std::time::Duration;

use tokio::time::sleep;

use super::client::submit;
use super::features::Feature;
use super::harness::Harness;
use super::plan::Plan;
use crate::history::{GraphSpec, NodeSpec, Tool};
use crate::random::Random;

#[derive(Clone, Copy)]
struct Bursts {
    /// The number of instances in each of the three nodes.
    counts: [u32; 3],
    max_pause_ms: u64,
}

/// Bursts large enough for foragers to measure task durations and choose their own prefetch depth.
const LARGE: Bursts = Bursts { counts: [150, 24, 40], max_pause_ms: 4_000 };

/// Bursts just large enough to fill all slots, so that foragers use their fixed prefetch.
const SMALL: Bursts = Bursts { counts: [1, 28, 1], max_pause_ms: 30_000 };

pub(super) fn start(harness: &Harness, plan: &Plan) {
    let bursts =
        if plan.has(Feature::AutoPrefetch) { Some(LARGE) } else { plan.has(Feature::Prefetch).then_some(SMALL) };
    if let Some(bursts) = bursts {
        harness.clients.spawn(Box::pin(work(harness.clone(), bursts, Random::new(plan.seed ^ 0xb0_5757))));
    }
}

/// Submits graphs of three array nodes, one of which has slow instances. Prefetched attempts then get stuck behind
/// those instances, and foragers return them.
async fn work(harness: Harness, bursts: Bursts, mut random: Random) {
    let mut records = harness.collector.writer("client-bursts");
    let mut submitted = harness.first_number();
    while harness.has_work() {
        submitted += 1;
        // A built-in tool can outlive the lease of a paused forager, so make it check its fence.
        let array =
            |id, count, ms| NodeSpec { count: Some(count), ..NodeSpec::new(id, Tool::Append { ms, guard: true }, &[]) };
        let [a, b, c] = bursts.counts;
        let nodes = vec![array("a", a, random.below(4)), array("b", b, random.below(700)), array("c", c, 0)];
        let graph = GraphSpec::new(format!("burst-{submitted}"), nodes);
        harness.submitted().graphs.push(graph.clone());
        let working = harness.begin_work();
        submit(&harness, &mut records, harness.any_queen(&mut random), &graph).await;
        drop(working);
        sleep(Duration::from_millis(1_000 + random.below(bursts.max_pause_ms))).await;
    }
}
