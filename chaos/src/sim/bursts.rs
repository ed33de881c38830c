//! A client that submits enough short work to make foragers prefetch.

use std::time::Duration;

use tokio::time::sleep;

use super::client::submit;
use super::features::Feature;
use super::field::Field;
use super::plan::Plan;
use crate::history::{GraphSpec, NodeSpec, Tool};
use crate::random::Random;

#[derive(Clone, Copy)]
struct Bursts {
    /// The number of instances in each of the three nodes.
    counts: [u32; 3],
    max_pause_ms: u64,
}

/// Enough for foragers to measure their work and size their own prefetch.
const LARGE: Bursts = Bursts { counts: [150, 24, 40], max_pause_ms: 4_000 };

/// Enough to fill all slots, after which a fixed prefetch is used.
const SMALL: Bursts = Bursts { counts: [1, 28, 1], max_pause_ms: 30_000 };

pub(super) fn start(field: &Field, plan: &Plan) {
    let bursts =
        if plan.has(Feature::AutoPrefetch) { Some(LARGE) } else { plan.has(Feature::Prefetch).then_some(SMALL) };
    if let Some(bursts) = bursts {
        field.clients.spawn(Box::pin(work(field.clone(), bursts, Random::new(plan.seed ^ 0xb0_5757))));
    }
}

/// A long node of the same tool lies between two short ones, so that prefetched attempts get stuck and are returned.
async fn work(field: Field, bursts: Bursts, mut random: Random) {
    let mut pen = field.chronicle.pen("client-bursts");
    let mut submitted = field.first_number();
    while field.has_work() {
        submitted += 1;
        // A built-in tool outlives the lease of a paused forager, so it must check its fence.
        let array =
            |id, count, ms| NodeSpec { count: Some(count), ..NodeSpec::new(id, Tool::Append { ms, guard: true }, &[]) };
        let [a, b, c] = bursts.counts;
        let nodes = vec![array("a", a, random.below(4)), array("b", b, random.below(700)), array("c", c, 0)];
        let graph = GraphSpec::new(format!("burst-{submitted}"), nodes);
        field.known().graphs.push(graph.clone());
        let working = field.begin_work();
        submit(&field, &mut pen, field.any_queen(&mut random), &graph).await;
        drop(working);
        sleep(Duration::from_millis(1_000 + random.below(bursts.max_pause_ms))).await;
    }
}
