//! Routes that list and show nodes and their instances.

pub(crate) mod attempts;
pub(crate) mod decide;
pub(crate) mod explain;
pub(crate) mod logs;
pub(crate) mod results;
pub(crate) mod wording;

use antfarm_api::InstanceState;
use antfarm_api::requests::{NoQuery, Page};
use antfarm_api::views::NodePage;
use antfarm_model::Name;
use antfarm_scheduler::InstanceId;
use axum::Json;
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};

use crate::api::Api;
use crate::api::http::extract::{Params, page_limit, state_filter};
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, Place};
use crate::convert::ToApi;

/// Lists nodes in submission order, with one item per array node. With `?state=`, lists individual instances.
pub(crate) async fn list(
    State(api): State<Api>,
    Path(id): Path<String>,
    Params(page): Params<Page>,
) -> Result<Json<NodePage>, Problem> {
    let limit = page_limit(&page)?;
    let wanted = state_filter(&page, InstanceState::ALL)?;
    let snapshot = api.snapshot(&id)?;
    let after = page.after.as_deref().map(|after| snapshot.place(after)).transpose()?;
    let (nodes, next) = api
        .build_view(snapshot, move |snapshot| {
            let after = after.map(key);
            let mut places: Box<dyn Iterator<Item = Place>> = match wanted {
                Some(state) => Box::new(in_state(snapshot, state)),
                None => Box::new(snapshot.graph.shape().nodes().map(|(node, _)| snapshot.whole(node))),
            };
            let mut places = places.as_mut().filter(|place| after.is_none_or(|after| key(*place) > after));
            let shown: Vec<Place> = places.by_ref().take(limit).collect();
            let next = places.next().and(shown.last()).map(|last| snapshot.name(*last));
            (shown.into_iter().map(|place| snapshot.node_view(place)).collect(), next)
        })
        .await;
    Ok(Json(NodePage { nodes, next }))
}

fn in_state(snapshot: &GraphSnapshot, state: InstanceState) -> impl Iterator<Item = Place> {
    snapshot.instances().filter(move |(_, one)| snapshot.graph.state_of(one).to_api() == state).map(|(place, _)| place)
}

/// The sort key for paging. A whole array node sorts after its instances.
fn key(place: Place) -> (u32, u32) {
    (place.node.0, place.index.unwrap_or(u32::MAX))
}

pub(crate) async fn show(
    State(api): State<Api>,
    Path((id, node)): Path<(String, String)>,
    _: Params<NoQuery>,
) -> Result<Response, Problem> {
    let snapshot = api.snapshot(&id)?;
    let place = snapshot.place(&node)?;
    let instance = InstanceId { graph: snapshot.graph.no, node: place.node, index: place.index.unwrap_or(0) };
    if api.shared.replica.read(|state| state.has_large_arguments(instance)) {
        return api.read_large(move || Json(snapshot.node_details(place)).into_response()).await;
    }
    Ok(Json(api.build_view(snapshot, move |snapshot| snapshot.node_details(place)).await).into_response())
}

/// Parses a path segment as a `Name`.
pub(crate) fn path_name(text: &str) -> Result<Name, Problem> {
    Name::new(text).map_err(|error| Problem::bad_request(format!("{text:?}: {error}")))
}
