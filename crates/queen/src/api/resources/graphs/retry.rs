//! Continues a finished graph, with its own document or a new one.

use std::sync::Arc;

use antfarm_api::requests::{NoQuery, RetryRequest, RunOptions};
use antfarm_api::view;
use antfarm_api::views::{GraphRetry, RetryPlan};
use antfarm_model::{Fault, GraphDefinition, NodeNo, SubGraph, document};
use antfarm_scheduler::{
    Command, GraphSource, NewRevision, Refusal, Reply, RetryAction, RetryBasis, RetryCommand, RetryPreview,
    RetryReason, decode_graph,
};
use axum::extract::Path;
use axum::http::HeaderMap;
use bytes::Bytes;

use super::retry_plan::{plan_view, revision_views};
use super::snapshot::GraphSnapshot;
use super::submit::{Reader, read_options, warning_view};
use super::upload::{Upload, part_bytes};
use crate::api::Api;
use crate::api::http::extract::{Params, json};
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::nodes::decide::bounded_text;
use crate::capacity::watermarks::Demand;

/// The most nodes that one request starts from.
const MAX_FROM: usize = 1_000;

/// Retries a graph from at most one node, and returns no plan.
pub(crate) async fn post(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Indexed<GraphRetry>, Problem> {
    let RetryRequest { run, from, repeat_irrevocable } =
        if body.is_empty() { RetryRequest::default() } else { json(&body)? };
    let snapshot = api.unless_archived(&id, Api::snapshot).await?;
    let (current, is_running) = (snapshot.graph.run(), snapshot.graph.finished_at.is_none());
    if run.is_none() && (from.is_some() || repeat_irrevocable) {
        return Err(Problem::bad_request(format!(
            "from and repeat_irrevocable need run, so that a resent request changes nothing; the graph is in run {current}"
        )));
    }
    let run = match run.unwrap_or(current) {
        // A retry is already in progress, so treat this request as a duplicate of the one that started it.
        run if run == current && run > 1 && is_running && from.is_none() => run - 1,
        run => run,
    };
    let options = view!(RunOptions { run: Some(run), from: from.into_iter().collect(), repeat_irrevocable });
    let command = command(&snapshot, &options)?;
    drop(snapshot);
    let reply = api.propose(Command::Retry(Box::new(command))).await?;
    api.retried(&id, Some(&reply), None).await
}

/// Plans the next run and starts it. A body is the new document.
pub(crate) async fn start_run(
    api: Api,
    Path(id): Path<String>,
    headers: HeaderMap,
    Params(query): Params<Vec<(String, String)>>,
    body: Bytes,
) -> Result<Indexed<GraphRetry>, Problem> {
    let (options, about_document) = run_options(query)?;
    let needs_document = about_document.first().map(|(key, _)| key.clone());
    let mut reading = read_options(&headers, about_document)?;
    let snapshot = api.unless_archived(&id, Api::snapshot).await?;
    if body.is_empty() {
        if let Some(key) = needs_document {
            return Err(Problem::bad_request(format!("the query parameter `{key}` needs a document as the body")));
        }
        return api.continue_graph(snapshot, &options, None).await;
    }
    let (shape, _room) = (snapshot.graph.shape(), api.reserve_for_document(&body).await?);
    if reading.id.replace(shape.graph().id.clone()).is_some() {
        return Err(Problem::bad_request("a revision keeps the graph's id; leave the query parameter `id` out"));
    }
    let earlier = shape.params().cloned().unwrap_or_default();
    let read = move |body: &[u8], reader: &Reader<'_>| {
        document::keep_params(body, &reader.limits, &earlier, &mut reading);
        let parsed = reader.read(body, &reading).map_err(Problem::invalid)?;
        Ok((decode_graph(&parsed.bytes)?, parsed))
    };
    let (graph, parsed) = api.with_reader(body, read).await?;
    if let Some(producer) = &parsed.producer {
        api.require_store(producer)?;
    }
    let warnings = api.warnings_about(&parsed).into_iter().map(warning_view).collect();
    drop(parsed);
    let mut answer = api.continue_graph(snapshot, &options, Some(graph)).await?;
    answer.view.graph.warnings = warnings;
    Ok(answer)
}

/// Returns the options in a query, and its other pairs.
fn run_options(query: Vec<(String, String)>) -> Result<(RunOptions, Vec<(String, String)>), Problem> {
    let (mut options, mut others) = (RunOptions::default(), Vec::new());
    for (key, value) in query {
        let invalid = |expected| Problem::bad_request(format!("the query parameter `{key}` must be {expected}"));
        let flag = || value.parse().map_err(|_| invalid("true or false"));
        match key.as_str() {
            "run" => options.run = Some(value.parse().map_err(|_| invalid("a number"))?),
            "from" => options.from.push(value),
            "dry_run" => options.dry_run = flag()?,
            "repeat_irrevocable" => options.repeat_irrevocable = flag()?,
            "bypass_approvals" => options.bypass_approvals = flag()?,
            "whole_plan" => options.whole_plan = flag()?,
            "by" => options.by = Some(value),
            _ => others.push((key, value)),
        }
    }
    Ok((options, others))
}

fn command(snapshot: &GraphSnapshot, options: &RunOptions) -> Result<RetryCommand, Problem> {
    let (graph, current) = (snapshot.graph.no, snapshot.graph.run());
    let run = options.run.or(options.dry_run.then_some(current)).ok_or_else(|| {
        Problem::bad_request(format!("run is required, so that a resent request changes nothing; it is now {current}"))
    })?;
    if run == 0 {
        return Err(Problem::bad_request("run counts from 1"));
    }
    if options.from.len() > MAX_FROM {
        return Err(Problem::bad_request(format!("from names at most {MAX_FROM} nodes")));
    }
    if options.from.iter().any(|node| node.ends_with(']')) {
        return Err(Problem::bad_request("from must name a whole node, without an index"));
    }
    // A request for an earlier run changes nothing, and the nodes that it names may no longer exist.
    let from = options.from.iter().filter(|_| run >= current).map(|node| Ok(snapshot.node_ref(node)?.node));
    let from = from.collect::<Result<Vec<NodeNo>, Problem>>()?;
    Ok(RetryCommand { graph, run, from, repeat_irrevocable: options.repeat_irrevocable, revision: None })
}

impl Api {
    /// Plans the next run of a graph, and starts it unless this is a dry run.
    pub(crate) async fn continue_graph(
        &self,
        snapshot: GraphSnapshot,
        options: &RunOptions,
        document: Option<GraphDefinition>,
    ) -> Result<Indexed<GraphRetry>, Problem> {
        let (id, mut command) = (snapshot.graph.shape().graph().id.to_string(), command(&snapshot, options)?);
        drop(snapshot);
        let anybody = self.caller.as_ref().map_or("somebody", |caller| caller.name.as_str());
        let by = bounded_text("by", options.by.as_deref().unwrap_or_default(), anybody)?;
        let (source, bypass_approvals) = (GraphSource::Inline(Arc::default()), options.bypass_approvals);
        command.revision = document.is_some().then_some(NewRevision { source, bypass_approvals, by });
        if let Some(reply) = self.earlier_reply().filter(|_| !options.dry_run) {
            return self.retried(&id, Some(&reply), None).await;
        }
        let basis = self.retry_basis(&command, options.dry_run)?;
        if command.run < basis.graph().run() {
            let (run, current) = (command.run, basis.graph().run());
            if options.dry_run {
                return Err(Refusal::RunSuperseded { planned: run, current }.into());
            } else if let Some(document) = document {
                let check = move || basis.graph().check_repeated_revision(run, Some(&document.digest()));
                self.run_with_parse_permit(check).await??;
            }
            return self.retried(&id, None, None).await;
        }
        let Some(document) = document else {
            let from = command.from.clone();
            let plan =
                plan_view(command.run, self.build_large_view(move || basis.preview(&from)).await, Vec::new(), options);
            let proposal = Command::Retry(Box::new(command));
            let reply = if options.dry_run { None } else { Some(self.propose(proposal).await?) };
            return self.retried(&id, reply.as_ref(), Some(plan)).await;
        };
        let changed_files = self.changed_files([basis.graph().shape().bundle(), document.bundle]).await?;
        let (preview, upload, demand) = self.plan_revision(basis, &command, document).await?;
        let asks_again = preview.steps.iter().any(|step| step.action == RetryAction::Run(RetryReason::AsksAgain));
        let restarts =
            asks_again && preview.steps.iter().any(|step| step.action == RetryAction::Run(RetryReason::InChild));
        let plan = plan_view(command.run, preview, changed_files, options);
        let explain = |mut problem: Problem| {
            if restarts && problem.kind == Kind::ConfirmationRequired && !plan.irrevocable.is_empty() {
                problem.detail += ". An approval asks again, which restarts the unfinished sub-graphs after it; \
                                   --bypass-approvals keeps its answer and their finished steps";
            }
            problem
        };
        let reply = if options.dry_run {
            None
        } else {
            Some(self.commit_revision(command, upload, demand).await.map_err(explain)?)
        };
        self.retried(&id, reply.as_ref(), Some(plan)).await
    }

    /// The state to plan on, if the cluster would accept the command or has already passed its run.
    fn retry_basis(&self, command: &RetryCommand, is_dry_run: bool) -> Result<RetryBasis, Refusal> {
        self.shared.replica.read(|state| {
            state.permits(&Command::Retry(Box::new(command.clone())))?;
            let basis = state.retry_basis(command.graph).ok_or(Refusal::UnknownGraph)?;
            match state.check_retry(command.graph, command.run, &command.from) {
                Err(Refusal::RunsWouldOverlap { .. }) if is_dry_run => Ok(basis),
                Err(refusal) if command.run >= basis.graph().run() => Err(refusal),
                Ok(()) | Err(_) => Ok(basis),
            }
        })
    }

    async fn plan_revision(
        &self,
        basis: RetryBasis,
        command: &RetryCommand,
        document: GraphDefinition,
    ) -> Result<(RetryPreview, Upload, Demand), Problem> {
        let (limits, from) = (self.shared.settings.current().limits, command.from.clone());
        let bypasses = command.revision.as_ref().is_some_and(|revision| revision.bypass_approvals);
        // A scheduled run records only the values of its trigger.
        let lacks_params = (basis.graph().shape().params().is_none() && basis.graph().revision() == 1)
            || self.shared.replica.read(|state| state.schedule_of(command.graph).is_some());
        let plan = move || {
            let (preview, bytes) = basis.preview_revision(&document, &from, bypasses, &limits)?;
            let (nodes, child_bytes) = preview.extent;
            if nodes > limits.nodes as usize || child_bytes > SubGraph::MAX_TOTAL_BYTES {
                let detail =
                    format!("with its sub-graphs, the revision would have {nodes} nodes and {child_bytes} bytes");
                return Err(Problem::new(Kind::TooLarge, format!("{detail}, which exceeds the limits of one graph")));
            }
            if preview.has_changes && lacks_params {
                require_all_params(&document)?;
            }
            Ok((preview, Upload::new(&bytes, part_bytes(&limits)), Demand::of_graph(&document, bytes.len())))
        };
        self.run_with_parse_permit(plan).await?
    }

    async fn commit_revision(
        &self,
        mut command: RetryCommand,
        upload: Upload,
        demand: Demand,
    ) -> Result<Reply, Problem> {
        let lock = self.upload_locks.lock(upload.id).await;
        let admitted = self.shared.capacity.admit(demand).await;
        let reservation = admitted.map_err(|shortage| self.no_room("this revision", shortage))?;
        let (api, held) = (self.clone(), (reservation, self.upload_permit(&upload).await?, lock));
        let commit = async move {
            if let Some(revision) = &mut command.revision {
                revision.source = api.upload_document(upload).await?;
            }
            api.propose(Command::Retry(Box::new(command))).await
        };
        let reply = self.run_to_completion(commit, held).await?;
        if reply == (Reply::Retried { new: true }) {
            self.shared.metrics.revised();
        }
        Ok(reply)
    }

    async fn retried(
        &self,
        id: &str,
        reply: Option<&Reply>,
        plan: Option<RetryPlan>,
    ) -> Result<Indexed<GraphRetry>, Problem> {
        let snapshot = self.snapshot(id)?;
        let (at, record) = (snapshot.at, &snapshot.graph);
        let (run, revisions) = (record.run(), revision_views(record));
        let mut graph = self.build_view(snapshot, GraphSnapshot::graph_view).await;
        (graph.run, graph.revisions) = (Some(run), revisions);
        Ok(Indexed { at, view: view!(GraphRetry { graph, new: reply == Some(&Reply::Retried { new: true }), plan }) })
    }
}

/// For a graph without a record of its parameters: a default could silently replace the value that it ran with.
fn require_all_params(document: &GraphDefinition) -> Result<(), Problem> {
    let missing = document.params.iter().filter(|(_, value)| value.is_none()).map(|(name, _)| Fault {
        path: format!("params.{name}"),
        position: None,
        message: format!(
            "the cluster has no record of the value that this graph ran with, and the revision changes nodes; give it \
             with --param {name}=VALUE, even if that is the default"
        ),
    });
    let missing: Vec<Fault> = missing.take(document::MAX_FAULTS).collect();
    if missing.is_empty() { Ok(()) } else { Err(Problem::invalid(missing)) }
}
