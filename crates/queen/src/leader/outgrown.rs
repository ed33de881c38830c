//! Fails the held graphs that would not fit into the queens' memory even alone.

use std::time::Duration;

use antfarm_model::LogIndex;
use antfarm_scheduler::{GraphPhase, Rule};
use tokio::time::sleep;

use super::context::Context;

/// The time between two checks.
const INTERVAL: Duration = Duration::from_secs(1);

/// A new leader first waits for all members to report their limits.
const FIRST_DELAY: Duration = Duration::from_secs(5);

pub(super) async fn run(context: Context) {
    let (shared, mut last_failure) = (&context.shared, LogIndex(0));
    sleep(FIRST_DELAY).await;
    loop {
        sleep(INTERVAL).await;
        let Some(overflow) = shared.capacity.overflow().filter(|it| it.index >= last_failure) else { continue };
        for large in shared.capacity.large_graphs().into_iter().rev() {
            let (id, mut room) = (&large.id, overflow.room_for(&large));
            let graph = context.read(|state| {
                // The earlier count may include attempts of this graph that have ended since.
                room.attempts = room.attempts.min(state.open_count() as u64);
                let graph = state.graph_named(id.as_str()).filter(|graph| graph.finished_at.is_none())?;
                state.shared_graph(graph.no).filter(|_| state.follows(Rule::MemoryBudget))
            });
            let Some(graph) = graph else { continue };
            match graph.phase {
                GraphPhase::Running => {}
                GraphPhase::Paused => break, // its room is for its operator to free
                GraphPhase::Stopped(_) => continue,
            }
            if let Some(command) = shared.env.blocking(move || room.failure(&graph, overflow.unowned_bytes)).await
                && matches!(shared.proposal_queue.propose(vec![command]).await.as_deref(), Ok([Ok(_)]))
            {
                tracing::warn!(graph = %id, "the graph cannot fit within limits.state_bytes; failing it");
                shared.metrics.graph_outgrown();
                last_failure = context.read(|state| state.applied().index);
                break; // its room may be enough for the others
            }
        }
    }
}
