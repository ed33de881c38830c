//! Cancels a graph, with or without its clean-up.

use antfarm_api::requests::CancelQuery;
use antfarm_api::views::{Graph, WarningView};
use antfarm_model::FeatureLevel;
use antfarm_scheduler::{Command, GraphState, State};
use axum::extract::Path;

use super::snapshot::{GraphSnapshot, MAX_LISTED};
use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;

pub(crate) async fn post(
    api: Api,
    Path(id): Path<String>,
    Params(CancelQuery { cleanup }): Params<CancelQuery>,
) -> Result<Indexed<Graph>, Problem> {
    let graph = api.unless_archived(&id, Api::graph_number).await?;
    if cleanup == Some(true) {
        api.require_level(FeatureLevel::V3, "clean-up").await?;
    }
    // Below level 3, a plain cancellation never cleans up.
    let choice = cleanup.filter(|_| api.shared.replica.read(State::feature_level) >= FeatureLevel::V3);
    api.propose(Command::Cancel { graph, cleanup: choice }).await?;
    let snapshot = api.snapshot(&id)?;
    let view = move |snapshot: &GraphSnapshot| {
        let mut view = snapshot.graph_view();
        view.warnings.extend(left_out(snapshot, cleanup));
        view
    };
    Ok(Indexed { at: snapshot.at, view: api.build_view(snapshot, view).await })
}

/// A warning if nodes with `when: always` do not run, unless the request asked for that.
fn left_out(snapshot: &GraphSnapshot, cleanup: Option<bool>) -> Option<WarningView> {
    let advice = match cleanup {
        _ if snapshot.graph.state() != GraphState::Cancelled => return None,
        Some(false) => return None,
        Some(true) => "the graph was already cancelled without clean-up",
        None => "to run such nodes, cancel with --cleanup or set `on_cancel: cleanup`",
    };
    let mut left = snapshot.cleanup_left();
    let names: Vec<String> = left.by_ref().take(MAX_LISTED).map(|node_ref| snapshot.name(node_ref)).collect();
    let more = match left.count() {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    (!names.is_empty()).then(|| WarningView {
        path: "on_cancel".to_owned(),
        message: format!("cancelled despite `when: always`: {}{more}; {advice}", names.join(", ")),
    })
}
