//! The route that returns how long each submitted node of a graph took.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::{Durations, NodeDuration};
use antfarm_model::{NodeNo, WallTime};
use antfarm_scheduler::{Child, GraphRecord, InstanceState};
use axum::Json;
use axum::extract::Path;

use super::snapshot::GraphSnapshot;
use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::convert::ToApi;

pub(crate) async fn show(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Json<Durations>, Problem> {
    let snapshot = api.find_graph(&id).await?;
    Ok(Json(api.build_view(snapshot, durations).await))
}

fn durations(snapshot: &GraphSnapshot) -> Durations {
    let shape = snapshot.graph.shape();
    let nodes = shape.nodes().take(Durations::MAX_NODES.min(shape.submitted_count())).map(|(node, spec)| {
        let (state, _) = snapshot.states(snapshot.whole_node(node));
        let has_ended = state.is_final() && state != InstanceState::Skipped;
        let duration_ms = if has_ended { duration_ms(&snapshot.graph, node) } else { None };
        NodeDuration {
            id: spec.id.to_owned(),
            state: state.to_api(),
            duration_ms,
            tolerated: snapshot.has_tolerated_failure(node),
        }
    });
    Durations { nodes: nodes.collect(), total_nodes: shape.submitted_count() as u64 }
}

fn duration_ms(graph: &GraphRecord, node: NodeNo) -> Option<u64> {
    span(graph, node).map(|(start, end)| end.0.saturating_sub(start.0))
}

/// The first start and the last end among the last attempts of a node and of its sub-graphs.
fn span(graph: &GraphRecord, node: NodeNo) -> Option<(WallTime, WallTime)> {
    let last_attempts = (0..graph.instance_count(node)).filter_map(|index| graph.instance(node, index)?.closed.last());
    let spans = last_attempts.map(|it| (it.times.started_at.unwrap_or(it.times.assigned_at), it.closed_at));
    let children = (0..graph.instance_count(node)).filter_map(|index| graph.shape().child_of(node, index));
    let inner = children.flat_map(Child::nodes).filter_map(|node| span(graph, node));
    spans.chain(inner).reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))
}
