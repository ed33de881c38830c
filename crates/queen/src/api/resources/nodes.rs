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
use crate::api::http::extract::{Asked, page_limit, state_filter};
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{Picture, Place};
use crate::convert::ToApi;

/// Lists nodes in submission order, with one item per array node. With `?state=`, lists individual instances.
pub(crate) async fn list(
    State(api): State<Api>,
    Path(id): Path<String>,
    Asked(page): Asked<Page>,
) -> Result<Json<NodePage>, Problem> {
    let limit = page_limit(&page)?;
    let wanted = state_filter(&page, InstanceState::ALL)?;
    let picture = api.picture(&id)?;
    let after = page.after.as_deref().map(|after| picture.place(after)).transpose()?;
    let (nodes, next) = api
        .look(picture, move |picture| {
            let after = after.map(key);
            let mut places: Box<dyn Iterator<Item = Place>> = match wanted {
                Some(state) => Box::new(in_state(picture, state)),
                None => Box::new(picture.graph.shape().nodes().map(|(node, _)| picture.whole(node))),
            };
            let mut places = places.as_mut().filter(|place| after.is_none_or(|after| key(*place) > after));
            let shown: Vec<Place> = places.by_ref().take(limit).collect();
            let next = places.next().and(shown.last()).map(|last| picture.name(*last));
            (shown.into_iter().map(|place| picture.node_view(place)).collect(), next)
        })
        .await;
    Ok(Json(NodePage { nodes, next }))
}

fn in_state(picture: &Picture, state: InstanceState) -> impl Iterator<Item = Place> {
    picture.instances().filter(move |(_, one)| picture.graph.state_of(one).to_api() == state).map(|(place, _)| place)
}

/// The sort key for paging. A whole array node sorts after its instances.
fn key(place: Place) -> (u32, u32) {
    (place.node.0, place.index.unwrap_or(u32::MAX))
}

pub(crate) async fn show(
    State(api): State<Api>,
    Path((id, node)): Path<(String, String)>,
    _: Asked<NoQuery>,
) -> Result<Response, Problem> {
    let picture = api.picture(&id)?;
    let place = picture.place(&node)?;
    let instance = InstanceId { graph: picture.graph.no, node: place.node, index: place.index.unwrap_or(0) };
    if api.shared.replica.read(|state| state.has_large_arguments(instance)) {
        return api.read_large(move || Json(picture.node_details(place)).into_response()).await;
    }
    Ok(Json(api.look(picture, move |picture| picture.node_details(place)).await).into_response())
}

/// Parses a path segment as a `Name`.
pub(crate) fn path_name(text: &str) -> Result<Name, Problem> {
    Name::new(text).map_err(|error| Problem::bad_request(format!("{text:?}: {error}")))
}
