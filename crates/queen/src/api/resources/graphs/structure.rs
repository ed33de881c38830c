//! Routes that return a graph's nodes and edges, and the states of its nodes.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::{Progress, StateRange, Structure, StructureNode};
use axum::Json;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};

use super::snapshot::GraphSnapshot;
use crate::api::Api;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;
use crate::convert::ToApi;

pub(crate) async fn show(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Response, Problem> {
    let snapshot = api.find_graph(&id).await?;
    // Always use a blocking thread, because even a graph with few instances can have many edges.
    Ok(api.shared.env.blocking(move || Json(structure(&snapshot)).into_response()).await)
}

pub(crate) async fn progress(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Indexed<Progress>, Problem> {
    let snapshot = api.find_graph(&id).await?;
    let (at, number) = (snapshot.at, snapshot.graph.no.0);
    Ok(Indexed { at, view: Progress { number, ranges: api.build_view(snapshot, ranges).await } })
}

fn structure(snapshot: &GraphSnapshot) -> Structure {
    let shape = snapshot.graph.shape();
    let (mut nodes, mut edges_left, mut omits_edges) = (Vec::new(), Structure::MAX_EDGES, false);
    for (_, spec) in shape.nodes().take(Structure::MAX_NODES) {
        let mut needs: Vec<u32> = if omits_edges { Vec::new() } else { spec.needs().map(|of| of.node.0).collect() };
        needs.dedup();
        needs.retain(|position| (*position as usize) < Structure::MAX_NODES);
        omits_edges |= needs.len() > edges_left;
        needs.truncate(edges_left);
        edges_left -= needs.len();
        nodes.push(StructureNode { id: spec.id.to_owned(), tool: spec.tool.to_string(), needs });
    }
    Structure { number: snapshot.graph.no.0, total_nodes: shape.node_count() as u64, nodes, omits_edges }
}

fn ranges(snapshot: &GraphSnapshot) -> Vec<StateRange> {
    let mut ranges: Vec<StateRange> = Vec::new();
    for (node, _) in snapshot.graph.shape().nodes().take(Structure::MAX_NODES) {
        let (state, instances) = snapshot.states(snapshot.whole_node(node));
        let state = state.to_api();
        match ranges.last_mut() {
            Some(last) if last.state == state && last.instances.is_none() && instances.is_none() => last.nodes += 1,
            Some(_) | None => ranges.push(StateRange { state, nodes: 1, instances }),
        }
    }
    ranges
}
