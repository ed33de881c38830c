//! Routes that list and show nodes and their instances.

pub(crate) mod attempts;
pub(crate) mod decide;
pub(crate) mod explain;
pub(crate) mod files;
pub(crate) mod logs;
mod manner;
pub(crate) mod results;
mod transfers;
pub(crate) mod wording;

use antfarm_api::InstanceState;
use antfarm_api::requests::{NoQuery, Page};
use antfarm_api::views::NodePage;
use antfarm_model::Name;
use antfarm_scheduler::InstanceId;
use axum::Json;
use axum::extract::Path;
use axum::response::{IntoResponse as _, Response};

use crate::api::Api;
use crate::api::http::extract::{Params, page_limit, state_filter};
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};
use crate::convert::ToApi;

/// Lists nodes in submission order, with one item per array node. With `?state=`, lists individual instances.
pub(crate) async fn list(
    api: Api,
    Path(id): Path<String>,
    Params(page): Params<Page>,
) -> Result<Json<NodePage>, Problem> {
    let limit = page_limit(&page)?;
    let wanted = state_filter(&page, InstanceState::ALL)?;
    let snapshot = api.find_graph(&id).await?;
    let after = page.after.as_deref().map(|after| snapshot.node_ref(after)).transpose()?;
    let (nodes, next) = api
        .build_view(snapshot, move |snapshot| {
            let after = after.map(key);
            let mut node_refs: Box<dyn Iterator<Item = NodeRef>> = match wanted {
                Some(state) => Box::new(in_state(snapshot, state)),
                None => Box::new(snapshot.graph.shape().nodes().map(|(node, _)| snapshot.whole_node(node))),
            };
            let mut node_refs = node_refs.as_mut().filter(|node_ref| after.is_none_or(|after| key(*node_ref) > after));
            let shown: Vec<NodeRef> = node_refs.by_ref().take(limit).collect();
            let next = node_refs.next().and(shown.last()).map(|last| snapshot.name(*last));
            (shown.into_iter().map(|node_ref| snapshot.node_view(node_ref)).collect(), next)
        })
        .await;
    Ok(Json(NodePage { nodes, next }))
}

fn in_state(snapshot: &GraphSnapshot, state: InstanceState) -> impl Iterator<Item = NodeRef> {
    snapshot
        .instances()
        .filter(move |(_, one)| snapshot.graph.state_of(one).to_api() == state)
        .map(|(node_ref, _)| node_ref)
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
        return api.run_with_parse_permit(move || Json(snapshot.node_report(node_ref)).into_response()).await;
    }
    Ok(Json(api.build_view(snapshot, move |snapshot| snapshot.node_report(node_ref)).await).into_response())
}

/// Parses a path segment as a `Name`.
pub(crate) fn path_name(text: &str) -> Result<Name, Problem> {
    Name::new(text).map_err(|error| Problem::bad_request(format!("{text:?}: {error}")))
}
