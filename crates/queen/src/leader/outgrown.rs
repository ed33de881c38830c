//! Fails the held graphs that would not fit into the queens' memory even alone.

use std::time::Duration;

use antfarm_scheduler::{GraphPhase, Rule};
use tokio::time::sleep;

use super::context::Context;

/// The time between two checks.
const INTERVAL: Duration = Duration::from_secs(1);

/// A new leader first waits for all members to report their limits.
const FIRST_DELAY: Duration = Duration::from_secs(5);

pub(super) async fn run(context: Context) {
    let shared = &context.shared;
    sleep(FIRST_DELAY).await;
    loop {
        sleep(INTERVAL).await;
        let Some((room, unowned)) = shared.capacity.overflow() else { continue };
        for (_, id) in shared.capacity.large_graphs() {
            let graph = context.read(|state| {
                let graph = state.graph_named(id.as_str()).filter(|graph| graph.phase == GraphPhase::Running)?;
                state.shared_graph(graph.no).filter(|_| state.follows(Rule::MemoryBudget))
            });
            if let Some(graph) = graph
                && let Some(command) = shared.env.blocking(move || room.failure(&graph, unowned)).await
                && matches!(shared.proposal_queue.propose(vec![command]).await.as_deref(), Ok([Ok(_)]))
            {
                tracing::warn!(graph = %id, "the graph cannot fit within limits.state_bytes; failing it");
                shared.metrics.graph_outgrown();
            }
        }
    }
}
