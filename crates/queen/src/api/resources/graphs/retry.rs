//! Retries a finished graph.

use antfarm_api::requests::{NoQuery, RetryRequest};
use antfarm_api::view;
use antfarm_api::views::GraphRetry;
use antfarm_scheduler::{Command, Reply, Retry};
use axum::extract::Path;
use bytes::Bytes;

use super::snapshot::GraphSnapshot;
use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;

pub(crate) async fn post(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Indexed<GraphRetry>, Problem> {
    let request: RetryRequest = if body.is_empty() { RetryRequest::default() } else { json(&body)? };
    let retry = command(&api.unless_archived(&id, Api::snapshot).await?, &request)?;
    let new = api.propose(Command::RetryGraph(retry)).await? == Reply::Retried { new: true };
    let snapshot = api.snapshot(&id)?;
    let (at, run) = (snapshot.at, snapshot.graph.run());
    let mut graph = api.build_view(snapshot, GraphSnapshot::graph_view).await;
    graph.run = Some(run);
    Ok(Indexed { at, view: view!(GraphRetry { graph, new }) })
}

fn command(snapshot: &GraphSnapshot, request: &RetryRequest) -> Result<Retry, Problem> {
    let RetryRequest { run, from, repeat_irrevocable } = request;
    let (graph, current) = (&snapshot.graph, snapshot.graph.run());
    if run.is_none() && (from.is_some() || *repeat_irrevocable) {
        return Err(Problem::bad_request(format!(
            "from and repeat_irrevocable need run, so that a resent request changes nothing; the graph is in run {current}"
        )));
    }
    if from.as_ref().is_some_and(|node| node.ends_with(']')) {
        return Err(Problem::bad_request("from must name a whole node, without an index"));
    }
    // A request for an earlier run changes nothing, and the node that it names may no longer exist.
    let from = from.as_deref().filter(|_| run.is_none_or(|run| run >= current));
    let from = from.map(|node| snapshot.node_ref(node)).transpose()?.map(|node_ref| node_ref.node);
    let run = match run.unwrap_or(current) {
        0 => return Err(Problem::bad_request("run counts from 1")),
        // A retry is already in progress, so treat this request as a duplicate of the one that started it.
        run if run == current && run > 1 && graph.finished_at.is_none() && from.is_none() => run - 1,
        run => run,
    };
    Ok(Retry { graph: graph.no, run, from, repeat_irrevocable: *repeat_irrevocable })
}
