//! Routes that list, show, wait for, pause and delete graphs.

pub(crate) mod approvers;
pub(crate) mod batch;
pub(crate) mod cancel;
pub(crate) mod durations;
mod flow;
pub(crate) mod requests;
pub(crate) mod resubmit;
pub(crate) mod resume;
pub(crate) mod retry;
pub(crate) mod retry_plan;
pub(crate) mod snapshot;
mod source;
pub(crate) mod structure;
pub(crate) mod submit;
pub(crate) mod timeline;
pub(crate) mod upload;

use std::time::Duration;

use antfarm_api::requests::{GraphFilter, GraphQuery, NoQuery, Order, Page};
use antfarm_api::views::{Graph, GraphDocument, GraphFlowView, GraphList};
use antfarm_api::{GraphState, view};
use antfarm_model::{GraphNo, Span};
use antfarm_scheduler::{Command, Drill, GraphRecord, Instance};
use axum::Json;
use axum::extract::Path;
use axum::http::{StatusCode, Uri};
use tokio::time::timeout;

use self::snapshot::{GraphSnapshot, current_graph};
use crate::api::Api;
use crate::api::http::extract::{Params, page_limit, split_query, state_filter};
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;
use crate::convert::{ToApi, graph_view};

/// Maximum time that one request waits for a graph to finish.
pub(crate) const MAX_WAIT: Span = Span::from_secs(60);

/// Maximum number of graphs scanned for one page.
const MAX_SEARCHED: usize = 10_000;

/// Lists graphs by submission time. The `after` cursor is a graph's sequence number.
pub(crate) async fn list(api: Api, uri: Uri) -> Result<Json<GraphList>, Problem> {
    let (page, filter): (Page, GraphFilter) = split_query(&uri, &GraphFilter::KEYS)?;
    let limit = page_limit(&page)?;
    let wanted = state_filter(&page, GraphState::ALL)?;
    let after = page.after.as_deref().map(str::parse::<u64>).transpose();
    let after = after.map_err(|_| Problem::bad_request("after must be the `next` value of the previous page"))?;
    let search = filter.search.unwrap_or_default();
    let (rows, next) = api.shared.replica.read(|state| {
        let candidates: Box<dyn Iterator<Item = &GraphRecord>> = match filter.order {
            Order::Oldest => Box::new(state.graphs_from(GraphNo(after.unwrap_or(0).saturating_add(1)))),
            Order::Newest => Box::new(state.graphs_before(GraphNo(after.unwrap_or(u64::MAX))).rev()),
        };
        let (mut graphs, mut last) = (Vec::new(), None);
        for (searched, graph) in candidates.enumerate() {
            if graphs.len() == limit || searched == MAX_SEARCHED {
                return (graphs, last);
            }
            last = Some(graph.no);
            if wanted.is_none_or(|wanted| wanted == graph.state().to_api())
                && contains_ignoring_case(graph.shape().graph().id.as_str(), &search)
            {
                graphs.push((graph_view(graph), GraphSnapshot::for_flow_counts(state, graph)));
            }
        }
        (graphs, None)
    });
    let needs_counting = rows.iter().any(|(_, snapshot)| snapshot.is_some());
    let rows = rows.into_iter().map(|(mut graph, snapshot)| {
        if let Some(GraphFlowView { tolerated, failed_parents, approvals, .. }) = snapshot.map(|it| it.graph_flow()) {
            (graph.flow.tolerated, graph.flow.failed_parents, graph.flow.approvals) =
                (tolerated, failed_parents, approvals);
        }
        graph
    });
    let graphs = if needs_counting { api.shared.env.blocking(move || rows.collect()).await } else { rows.collect() };
    Ok(Json(view!(GraphList { graphs, next: next.map(|last| last.0.to_string()) })))
}

pub(super) fn contains_ignoring_case(id: &str, part: &str) -> bool {
    part.is_empty() || id.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()))
}

/// Returns a graph. With `?wait=30s`, first waits up to that long for it to finish.
pub(crate) async fn show(
    api: Api,
    Path(id): Path<String>,
    Params(query): Params<GraphQuery>,
) -> Result<Indexed<Graph>, Problem> {
    let mut snapshot = api.find_graph(&id).await?;
    if let Some(wait) = query.wait.filter(|_| snapshot.graph.finished_at.is_none()) {
        let number = snapshot.graph.no;
        drop(snapshot); // otherwise `apply` must copy the graph to change it
        api.wait_for_end(number, wait_time(&wait)?).await;
        snapshot = api.find_graph(&id).await?;
    }
    let (at, number, archived) = (snapshot.at, snapshot.graph.no, snapshot.archived.as_deref());
    let submitted_by = api.read_source(archived, |state| state.submitter(number).map(ToString::to_string));
    let schedule = api.scheduled_as(&snapshot.graph).filter(|_| archived.is_none());
    let held_by_backup = archived.is_none() && api.shared.replica.read(|state| state.backups().pins(number));
    let datasets = api.shared.replica.read(|state| state.dataset_totals_of(snapshot.graph.shape().bundle()));
    let build = move |it: &GraphSnapshot| {
        let (mut view, shape) = (it.graph_view(), it.graph.shape());
        view.schedule = schedule;
        view.submitted_by = submitted_by;
        view.run = Some(it.graph.run());
        view.revisions = retry_plan::revision_views(&it.graph);
        view.params = shape.params().map_or_default(|params| (**params).clone());
        view.max_parallel = shape.max_parallel();
        view.masked_results = it.masked_results();
        view.worker_warnings = it.worker_warnings();
        view.bundle = shape.bundle().map(|digest| digest.to_string());
        view.datasets = datasets.map(|(files, bytes)| antfarm_api::views::OutputsView { files, bytes });
        view.archived = it.archived.is_some();
        view.held_by_backup = held_by_backup;
        view.flow = it.graph_flow();
        view.flow.without_attempt = it.failed_with(&view.troubles, |one| one.attempts == 0);
        view.flow.out_of_memory = it.failed_with(&view.troubles, Instance::failed_at_memory_limit);
        view
    };
    Ok(Indexed { at, view: api.build_view(snapshot, build).await })
}

pub(crate) async fn document(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Json<GraphDocument>, Problem> {
    let graph = api.find_graph(&id).await?.graph;
    let document = graph.shape().document().map(ToString::to_string);
    Ok(Json(view!(GraphDocument { document, revision: graph.revision() })))
}

pub(crate) async fn pause(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Indexed<Graph>, Problem> {
    let graph = api.unless_archived(&id, Api::graph_number).await?;
    api.propose(Command::PauseGraph { graph }).await?;
    api.graph_view(&id).await
}

/// Removes a finished graph. Its id stays reserved for the deduplication window.
pub(crate) async fn delete(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<StatusCode, Problem> {
    let graph = api.unless_archived(&id, Api::graph_number).await?;
    let is_canary = api.shared.replica.read(|state| state.drill().is_some_and(|drill| drill.id.owns(&id)));
    let dedupe_window =
        if is_canary { Drill::DEDUPE_WINDOW } else { api.shared.settings.current().policy.dedupe_window };
    api.propose(Command::RemoveGraph { graph, dedupe_window }).await?;
    Ok(StatusCode::NO_CONTENT)
}

impl Api {
    pub(crate) async fn graph_view(&self, id: &str) -> Result<Indexed<Graph>, Problem> {
        let snapshot = self.snapshot(id)?;
        let at = snapshot.at;
        Ok(Indexed { at, view: self.build_view(snapshot, GraphSnapshot::graph_view).await })
    }

    pub(crate) fn graph_number(&self, id: &str) -> Result<GraphNo, Problem> {
        self.shared.replica.read(|state| Ok(current_graph(state, id)?.no))
    }

    async fn wait_for_end(&self, graph: GraphNo, time_limit: Duration) {
        let until_ended = async {
            loop {
                let mut ended = self.shared.events.watch_graph(graph);
                let runs =
                    self.shared.replica.read(|state| state.graph(graph).is_some_and(|one| one.finished_at.is_none()));
                if !runs {
                    return;
                }
                let _ = ended.changed().await; // the loop checks the state after any wakeup
            }
        };
        let _ = timeout(time_limit, until_ended).await; // the caller reads the graph either way
    }
}

fn wait_time(text: &str) -> Result<Duration, Problem> {
    let span: Span = text.parse().map_err(|error| Problem::bad_request(format!("wait: {error}")))?;
    Ok(span.min(MAX_WAIT).to_std())
}
