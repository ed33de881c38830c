//! Lists the instances that wait for an approval or a decision.

use antfarm_api::PendingKind;
use antfarm_api::requests::{Page, PendingQuery};
use antfarm_api::views::{PendingPage, PendingView};
use antfarm_model::{GraphNo, NodeNo, failure_cause};
use antfarm_scheduler::{GraphRecord, InstanceId, Pending};
use axum::Json;
use axum::http::Uri;

use crate::api::Api;
use crate::api::http::extract::{page_limit, split_query, state_filter};
use crate::api::http::problem::Problem;
use crate::wording::for_display;

/// Lists by graph, node and index. The `after` cursor holds those numbers, so it stays valid after an answer.
pub(crate) async fn list(api: Api, uri: Uri) -> Result<Json<PendingPage>, Problem> {
    let (page, PendingQuery { graph, .. }): (Page, _) = split_query(&uri, &["graph"])?;
    let (limit, wanted) = (page_limit(&page)?, state_filter(&page, PendingKind::ALL)?);
    let after = page.after.as_deref().map(cursor).transpose()?;
    let only = graph.map(|id| api.graph_number(&id)).transpose()?;
    let kinds = [(PendingKind::Approval, Pending::Approval), (PendingKind::Decision, Pending::Decision)];
    let (mut found, [approvals, decisions]) = api.shared.replica.read(|state| {
        let found: Vec<_> = (kinds.into_iter())
            .filter(|(kind, _)| wanted.is_none_or(|wanted| wanted == *kind))
            .flat_map(|(_, kind)| state.pending(kind, only, after).take(limit + 1))
            .filter_map(|id| Some((id, state.shared_graph(id.graph)?)))
            .collect();
        (found, kinds.map(|(_, kind)| state.pending_count(kind, only)))
    });
    found.sort_unstable_by_key(|(id, _)| *id);
    let last = (found.len() > limit).then(|| found[limit - 1].0);
    Ok(Json(PendingPage {
        pending: found.into_iter().take(limit).filter_map(|(id, graph)| view(&graph, id)).collect(),
        next: last.map(|last| format!("{}-{}-{}", last.graph.0, last.node.0, last.index)),
        approvals,
        decisions,
    }))
}

/// Describes an instance that waits for an answer or needs a decision.
pub(crate) fn view(graph: &GraphRecord, InstanceId { node, index, .. }: InstanceId) -> Option<PendingView> {
    let (shape, instance) = (graph.shape(), graph.instance(node, index)?);
    let approval = shape.options(node).approval();
    let reason = || for_display(instance.text.as_deref().unwrap_or("the outcome of its last attempt is unknown"));
    Some(PendingView {
        kind: if approval.is_some() { PendingKind::Approval } else { PendingKind::Decision },
        graph: shape.graph().id.to_string(),
        id: graph.instance_name(node, index),
        run: graph.run(),
        prompt: approval.map_or_else(|| failure_cause(&reason()), |approval| approval.prompt.to_string()),
        tokens: approval.iter().flat_map(|approval| &approval.tokens).map(ToString::to_string).collect(),
        deadline: approval.and(shape.node(node)?.deadline).map(|at| at.to_string()),
        fence: instance.closed.last().map(|last| last.fence.0),
    })
}

/// Parses `GRAPH-NODE-INDEX`. A shorter cursor skips the whole graph or node.
fn cursor(text: &str) -> Result<InstanceId, Problem> {
    let mut parts = text.splitn(3, '-');
    let number = |part: Option<&str>| part.map_or(Some(u32::MAX), |part| part.parse().ok());
    let mut parse = || {
        let graph = GraphNo(parts.next()?.parse().ok()?);
        Some(InstanceId { graph, node: NodeNo(number(parts.next())?), index: number(parts.next())? })
    };
    parse().ok_or_else(|| Problem::bad_request("after must be the `next` value of the previous page"))
}
