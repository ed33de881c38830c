//! Resubmits a graph after its deletion and a leader change. The response must still describe the original graph.

use antfarm_client::ClientError;
use antfarm_client::views::{Graph, GraphFlowView};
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
            let mut view = client.show_graph(&graph.id).await?;
            // The response to a submission omits these fields.
            (view.submitted_by, view.run, view.max_parallel) = (None, None, None);
            (view.masked_results, view.bundle, view.flow) = (None, None, GraphFlowView::default());
            // Deleting a graph clears the `troubles` field of its view. An unfinished graph, such as a cancelled one
            // that awaits a decision, cannot be deleted.
            if view.finished_at.is_some() {
                view.troubles.clear();
                client.delete_graph(&graph.id).await?;
            }
            before = Some(view);
            client.transfer(None).await?;
        }
        let mut again: Graph = client.ask(&http_request(&Call::Submit { graph: graph.clone() })).await?.json()?;
        again.warnings.clear();
        ensure!(Some(&again) == before.as_ref(), "{before:?} became {again:?}");
        let other = client.ask(&http_request(&Call::Conflict { graph: graph.id.clone() })).await;
        ensure!(matches!(other, Err(ClientError::Refused(it)) if it.status == 409), "another graph is not a conflict");
        Ok(())
    })
    .await;
}
