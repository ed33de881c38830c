//! Resubmits a graph after its deletion and a leader change. The response must still describe the original graph.

use antfarm_client::ClientError;
use antfarm_client::views::GraphView;
use anyhow::ensure;

use crate::history::{Call, Goal};
use crate::random::Random;
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::harness::{Harness, TIMEOUT, http_request};
use crate::sim::plan::Plan;

pub(super) async fn run(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let mut graphs = harness.submitted().graphs.clone();
    graphs.retain(|graph| harness.submitted().acknowledged.contains(&graph.id));
    let Some(graph) = Random::new(plan.seed).pick(graphs.len()).map(|position| &graphs[position]) else { return };
    let client = harness.client(&harness.queen_ids(), 4 * TIMEOUT);
    let mut before = None;
    await_goal(records, Goal::Resubmission, async || {
        if before.is_none() {
            let view = client.graph(&graph.id).await?;
            // Deleting a graph clears the `troubles` field of its view. An unfinished graph, such as a cancelled one
            // that awaits a decision, cannot be deleted.
            if view.finished_at.is_some() {
                before = Some(GraphView { troubles: Vec::new(), ..view });
                client.delete_graph(&graph.id).await?;
            } else {
                before = Some(view);
            }
            client.transfer(None).await?;
        }
        let again: GraphView = client.ask(&http_request(&Call::Submit { graph: graph.clone() })).await?.json()?;
        let again = Some(GraphView { warnings: Vec::new(), ..again });
        ensure!(again == before, "{before:?} became {again:?}");
        let other = client.ask(&http_request(&Call::Conflict { graph: graph.id.clone() })).await;
        ensure!(matches!(other, Err(ClientError::Refused(it)) if it.status == 409), "another graph is not a conflict");
        Ok(())
    })
    .await;
}
