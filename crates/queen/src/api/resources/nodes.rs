//! Routes that list and show nodes and their instances.

pub(crate) mod answer;
pub(crate) mod attempts;
pub(crate) mod decide;
pub(crate) mod explain;
pub(crate) mod files;
pub(crate) mod logs;
mod manner;
pub(crate) mod pending;
pub(crate) mod results;
mod transfers;
mod usage;
mod workers;

use antfarm_api::requests::{NoQuery, Page, ParentQuery};
use antfarm_api::views::NodeList;
use antfarm_api::{InstanceState, view};
use antfarm_model::Name;
use antfarm_scheduler::InstanceId;
use axum::Json;
use axum::extract::Path;
use axum::http::Uri;
use axum::response::{IntoResponse as _, Response};

use crate::api::Api;
use crate::api::http::extract::{page_limit, split_query, state_filter};
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef, nodes_from};
use crate::convert::ToApi;

/// Lists nodes in submission order, with one item per array node. With `?state=`, lists individual instances.
/// The nodes of sub-graphs come last, in the order in which those started.
pub(crate) async fn list(api: Api, Path(id): Path<String>, uri: Uri) -> Result<Json<NodeList>, Problem> {
    let (page, ParentQuery { parent, .. }): (Page, _) = split_query(&uri, &["parent"])?;
    let limit = page_limit(&page)?;
    let wanted = state_filter(&page, InstanceState::ALL)?;
    let snapshot = api.find_graph(&id).await?;
    let after = page.after.as_deref().map(|after| snapshot.node_ref(after)).transpose()?;
    let build = move |snapshot: &GraphSnapshot| {
        let mut node_refs = select(snapshot, parent.as_deref(), wanted, after)?;
        let shown: Vec<NodeRef> = node_refs.by_ref().take(limit).collect();
        let next = node_refs.next().and(shown.last()).map(|last| snapshot.name(*last));
        let view = |node_ref| {
            let mut view = snapshot.node_view(node_ref);
            view.flow = snapshot.node_flow(node_ref);
            view
        };
        Ok(Json(view!(NodeList { nodes: shown.into_iter().map(view).collect(), next })))
    };
    api.build_view(snapshot, build).await
}

fn select<'a>(
    snapshot: &'a GraphSnapshot,
    parent: Option<&str>,
    state: Option<InstanceState>,
    after: Option<NodeRef>,
) -> Result<Box<dyn Iterator<Item = NodeRef> + 'a>, Problem> {
    let named = parent.filter(|parent| !parent.is_empty()).map(|parent| snapshot.node_ref(parent)).transpose()?;
    let array = named.filter(|named| named.index.is_none());
    let nodes = match (array, parent) {
        (Some(array), _) => array.node.0..array.node.0 + 1,
        (None, Some(parent)) => snapshot.nodes_below(parent)?.unwrap_or_default(),
        (None, None) => snapshot.all_nodes(),
    };
    if state.is_none() && array.is_none() {
        let existing = nodes_from(nodes, after).filter(|node| snapshot.graph.instance_count(*node) > 0);
        let whole = existing.map(|node| snapshot.whole_node(node));
        return Ok(Box::new(whole.filter(move |node_ref| Some(key(*node_ref)) > after.map(key))));
    }
    Ok(Box::new(snapshot.instances_after(nodes, after).filter_map(move |(node_ref, one)| {
        state.is_none_or(|state| snapshot.graph.state_of(one).to_api() == state).then_some(node_ref)
    })))
}

/// The sort key for paging. A whole array node sorts after its instances.
fn key(node_ref: NodeRef) -> (u32, u32) {
    (node_ref.node.0, node_ref.index.unwrap_or(u32::MAX))
}

pub(crate) async fn show(api: Api, Path((id, node)): Path<(String, String)>, _: NoQuery) -> Result<Response, Problem> {
    let snapshot = api.find_graph(&id).await?;
    let node_ref = snapshot.node_ref(&node)?;
    let instance = InstanceId { graph: snapshot.graph.no, node: node_ref.node, index: node_ref.index.unwrap_or(0) };
    if api.read_source(snapshot.archived.as_deref(), |state| state.has_large_arguments(instance)) {
        return api.run_with_parse_permit(move || Json(snapshot.full_node_view(node_ref)).into_response()).await;
    }
    if snapshot.graph.shape().options(node_ref.node).condition.is_some() {
        return Ok(api.build_large_view(move || Json(snapshot.full_node_view(node_ref)).into_response()).await);
    }
    Ok(Json(api.build_view(snapshot, move |snapshot| snapshot.full_node_view(node_ref)).await).into_response())
}

/// Parses a path segment as a `Name`.
pub(crate) fn path_name(text: &str) -> Result<Name, Problem> {
    Name::new(text).map_err(|error| Problem::bad_request(format!("{text:?}: {error}")))
}
