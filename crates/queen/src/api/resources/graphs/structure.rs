//! Routes that return a graph's nodes and edges, and the states of its nodes.

use antfarm_api::requests::{NoQuery, ParentQuery};
use antfarm_api::view;
use antfarm_api::views::{GraphProgress, NodeRange, Structure, StructureNode};
use antfarm_model::NodeNo;
use axum::Json;
use axum::extract::Path;
use axum::http::Uri;
use axum::response::{IntoResponse, Response};

use super::snapshot::GraphSnapshot;
use crate::api::Api;
use crate::api::http::extract::split_query;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;
use crate::convert::ToApi;

pub(crate) async fn show(api: Api, Path(id): Path<String>, uri: Uri) -> Result<Response, Problem> {
    let (snapshot, nodes) = select(&api, &id, &uri).await?;
    // Always use a blocking thread, because even a graph with few instances can have many edges.
    Ok(api.build_large_view(move || Json(structure(&snapshot, &nodes)).into_response()).await)
}

pub(crate) async fn progress(api: Api, Path(id): Path<String>, uri: Uri) -> Result<Indexed<GraphProgress>, Problem> {
    let (snapshot, nodes) = select(&api, &id, &uri).await?;
    let (at, number) = (snapshot.at, snapshot.graph.no.0);
    Ok(Indexed {
        at,
        view: view!(GraphProgress { number, ranges: api.build_view(snapshot, move |it| ranges(it, &nodes)).await }),
    })
}

/// The submitted nodes, or those of the sub-graph that the query names.
async fn select(api: &Api, id: &str, uri: &Uri) -> Result<(GraphSnapshot, Vec<NodeNo>), Problem> {
    let (NoQuery {}, ParentQuery { parent, .. }) = split_query(uri, &["parent"])?;
    let (snapshot, parent) = (api.find_graph(id).await?, parent.unwrap_or_default());
    let nodes = snapshot.nodes_below(&parent)?;
    let nodes = nodes.ok_or_else(|| Problem::not_found(format!("the sub-graph of {parent} has not started")))?;
    Ok((snapshot, nodes.map(NodeNo).collect()))
}

fn structure(snapshot: &GraphSnapshot, selected: &[NodeNo]) -> Structure {
    // A sub-graph may take files from a node outside it, which has a lower number and no position here.
    let position = |node: NodeNo| node.0.checked_sub(selected.first()?.0);
    let (mut nodes, mut edges_left, mut omits_edges) = (Vec::new(), Structure::MAX_EDGES, false);
    for spec in selected.iter().take(Structure::MAX_NODES).filter_map(|node| snapshot.graph.shape().node(*node)) {
        let mut needs: Vec<u32> =
            if omits_edges { Vec::new() } else { spec.needs().filter_map(|of| position(of.node)).collect() };
        needs.dedup();
        needs.retain(|position| (*position as usize) < Structure::MAX_NODES);
        omits_edges |= needs.len() > edges_left;
        needs.truncate(edges_left);
        edges_left -= needs.len();
        nodes.push(StructureNode { id: spec.id.to_owned(), tool: spec.tool.to_string(), needs });
    }
    Structure { number: snapshot.graph.no.0, total_nodes: selected.len() as u64, nodes, omits_edges }
}

fn ranges(snapshot: &GraphSnapshot, selected: &[NodeNo]) -> Vec<NodeRange> {
    let mut ranges: Vec<NodeRange> = Vec::new();
    for &node in selected.iter().take(Structure::MAX_NODES) {
        let (state, instances) = snapshot.states(snapshot.whole_node(node));
        let state = state.to_api();
        let (tolerated, approvals) =
            (snapshot.has_tolerated_failure(node), snapshot.approvals(snapshot.whole_node(node)));
        let report = |nodes| view!(NodeRange { state, nodes, instances, tolerated, approvals });
        match ranges.last_mut() {
            Some(last) if instances.is_none() && *last == report(last.nodes) => last.nodes += 1,
            Some(_) | None => ranges.push(report(1)),
        }
    }
    ranges
}
