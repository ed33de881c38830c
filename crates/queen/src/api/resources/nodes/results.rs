//! Routes that return the result of an instance or array node, and list a graph's results.

use antfarm_api::requests::{NoQuery, Page};
use antfarm_api::views::{JsonText, ResultPage, ResultView};
use antfarm_scheduler::{InstanceState, Stage};
use axum::Json;
use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse, Response};

use crate::api::Api;
use crate::api::http::extract::{Params, page_limit};
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};

/// Maximum total size of the results in a page or an array's list. The first result of a page may exceed it.
const MAX_BYTES: usize = 8 << 20;

/// A small queen makes its pages small enough for this many to fit into the memory for responses.
const PAGES_PER_SHARE: u64 = 16;

/// Returns a result unchanged. For a whole array node, returns a list of the results in index order, with
/// `null` for a filtered item or a tolerated failure.
pub(crate) async fn show(api: Api, Path((id, node)): Path<(String, String)>, _: NoQuery) -> Result<Response, Problem> {
    let snapshot = api.find_graph(&id).await?;
    let node_ref = snapshot.node_ref(&node)?;
    let json = api.build_view(snapshot, move |snapshot| result(snapshot, node_ref)).await?;
    Ok(([(header::CONTENT_TYPE, "application/json")], json).into_response())
}

fn result(snapshot: &GraphSnapshot, node_ref: NodeRef) -> Result<String, Problem> {
    let one = |index| {
        let instance = snapshot.graph.instance(node_ref.node, index);
        let result = instance.and_then(|instance| instance.result());
        result.ok_or_else(|| {
            let state = instance.map_or(InstanceState::Waiting, |instance| snapshot.graph.state_of(instance));
            let name = snapshot.name(NodeRef { index: Some(index), ..node_ref });
            Problem::conflict(format!("{name} has no result: it is {state}; `antfarm node explain` shows why"))
        })
    };
    if let Some(index) = node_ref.index {
        return one(index).map(ToString::to_string);
    }
    let items = (0..snapshot.graph.instance_count(node_ref.node)).map(|index| {
        let stage = snapshot.graph.instance(node_ref.node, index).map(antfarm_scheduler::Instance::stage);
        if matches!(stage, Some(Stage::Filtered | Stage::Tolerated)) { Ok("null") } else { one(index).map(|it| &**it) }
    });
    // The list is measured first, because a growing buffer would take up to three times its size.
    let mut bytes = 0;
    for item in items.clone() {
        bytes += 1 + item?.len();
        if bytes > MAX_BYTES {
            let limit = MAX_BYTES >> 20;
            return Err(Problem::bad_request(format!(
                "the list is larger than {limit} MiB: request single instances, or page through the graph's results"
            )));
        }
    }
    let mut list = String::with_capacity(bytes + "[]".len());
    list.push('[');
    for (index, item) in items.enumerate() {
        list.extend([if index > 0 { "," } else { "" }, item?]);
    }
    list.push(']');
    Ok(list)
}

/// Lists a graph's results in node order. The `after` cursor is an instance name.
pub(crate) async fn list(
    api: Api,
    Path(id): Path<String>,
    Params(page): Params<Page>,
) -> Result<Json<ResultPage>, Problem> {
    let limit = page_limit(&page)?;
    if page.state.is_some() {
        return Err(Problem::bad_request("state is not a valid filter here: only succeeded instances have a result"));
    }
    let snapshot = api.find_graph(&id).await?;
    let after = page.after.as_deref().map(|after| snapshot.instance_id(after)).transpose()?;
    let after = after.map(|after| NodeRef { node: after.node, index: Some(after.index) });
    let affordable = usize::try_from(api.shared.capacity.responses().bytes() / PAGES_PER_SHARE);
    let max_bytes = affordable.unwrap_or(MAX_BYTES).min(MAX_BYTES);
    let answer = api.build_view(snapshot, move |snapshot| {
        let (mut results, mut bytes, mut next) = (Vec::<ResultView>::new(), 0, None);
        for (node_ref, instance) in snapshot.instances_after(snapshot.all_nodes(), after) {
            let Some(result) = instance.result() else { continue };
            if results.len() == limit || (bytes > 0 && bytes + result.len() > max_bytes) {
                next = results.last().map(|last| last.id.clone());
                break;
            }
            bytes += result.len();
            results.push(ResultView { id: snapshot.name(node_ref), result: JsonText::shared(result.clone()) });
        }
        ResultPage { results, next }
    });
    Ok(Json(answer.await))
}
