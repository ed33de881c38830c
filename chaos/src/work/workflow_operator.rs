//! An operator who submits workflows, cancels some, reads each finished run and retries or revises it.
//!
//! One operator owns each workflow and retries it only after reading it, so every fence belongs to a known run.

mod files;
mod flow;

use std::time::Duration;

use antfarm_client::views::{GraphRetry, Node};
use antfarm_client::{Answer, Ask, Client, ClientError, Page};
use antfarm_model::FeatureLevel;
use serde_json::Value;
use tokio::time::sleep;

use super::revisions::revise;
use super::workflows::add_files;
use super::{FlowSetup, OperatorContext, workflow};
use crate::history::{Call, Document, InstanceEnd, Revision, RunEnd, What, Workflow, WorkflowEvent};
use crate::random::Random;
pub(crate) use flow::answer;

const MAX_RUNS: u32 = 4;
/// The percentage of finished runs that an operator with revisions continues with a new document.
const REVISE_PERCENT: u64 = 65;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const MAX_CANCEL_DELAY_MS: u64 = 900;

pub(crate) struct WorkflowOperator<S> {
    context: S,
    client: Client,
    random: Random,
    /// The id of the current workflow.
    graph: String,
    /// Whether new workflows have files.
    has_files: bool,
    /// Set if new workflows use the features of level 3.
    flows: Option<FlowSetup>,
    /// Whether the operator has sent a pause, which may take effect at any later time.
    has_paused: bool,
    /// Set if the operator revises workflows. A generator of its own keeps the other draws.
    revisions: Option<Random>,
}

/// A request to continue a finished run.
struct Continuation {
    run: u32,
    from: Option<String>,
    confirmed: bool,
    revision: Option<Revision>,
}

impl<S: OperatorContext> WorkflowOperator<S> {
    pub(crate) fn new(context: S, seed: u64) -> Self {
        Self {
            client: context.client(),
            context,
            random: Random::new(seed),
            graph: String::new(),
            has_files: false,
            flows: None,
            has_paused: false,
            revisions: None,
        }
    }

    /// Makes the operator submit workflows with files, download their outputs, and delete some of them.
    pub(crate) fn with_files(self) -> Self {
        Self { has_files: true, ..self }
    }

    /// Makes the operator continue most finished runs with a new document, once the cluster is at feature level 4.
    pub(crate) fn with_revisions(self, is_wanted: bool) -> Self {
        Self { revisions: is_wanted.then(|| Random::with_name(self.random.clone().next(), "revisions")), ..self }
    }

    /// Takes over a workflow whose run `run`, which has the document `current`, was unfinished in a backup.
    pub(crate) async fn adopt(mut self, submitted: Workflow, current: Workflow, run: u32) {
        self.graph.clone_from(&submitted.id);
        self.follow(&submitted, current, run).await;
    }

    /// Submits and operates workflows, numbering them from `submitted + 1`.
    pub(crate) async fn work(mut self, number: u64, mut submitted: u64) {
        while self.context.has_work() {
            submitted += 1;
            self.graph = format!("w{number}-{submitted}");
            let mut spec = match self.flows {
                Some(setup) => self.draw_flow(setup).await,
                None => workflow(self.graph.clone(), &mut self.random),
            };
            if self.has_files {
                add_files(&mut spec, &mut self.random);
            }
            self.operate(&spec).await;
        }
    }

    /// Submits a workflow, then waits for and retries its runs. Returns `None` if the operator abandons the workflow.
    async fn operate(&mut self, spec: &Workflow) -> Option<()> {
        self.record(WorkflowEvent::Submitting(spec.clone()));
        let level = self.level().await;
        if level >= Some(FeatureLevel::V3) {
            self.record(WorkflowEvent::KeysFollowItems);
        }
        if level >= Some(FeatureLevel::V4) {
            self.record(WorkflowEvent::RetriesObeyGuards);
        }
        self.submit(spec).await?;
        self.follow(spec, spec.clone(), 1).await
    }

    async fn level(&self) -> Option<FeatureLevel> {
        Some(FeatureLevel(self.client.show_cluster().await.ok()?.feature_level))
    }

    /// Reads and retries the runs of a submitted workflow, starting with the unfinished run `first`.
    async fn follow(&mut self, submitted: &Workflow, mut spec: Workflow, first: u32) -> Option<()> {
        let mut previous = None;
        for run in first..=MAX_RUNS {
            if spec.flow.is_some() {
                self.intervene(&spec, run).await;
            }
            if self.random.percent(15) {
                sleep(Duration::from_millis(self.random.below(MAX_CANCEL_DELAY_MS))).await;
                let _ = self.call(&Call::Cancel { graph: self.graph.clone() }).await; // the graph may have finished
            }
            self.probe(submitted).await;
            let end = self.wait().await?;
            self.probe(submitted).await;
            let has_succeeded = end.state == "succeeded";
            self.record(WorkflowEvent::Finished(end.clone()));
            if spec.bundle.is_some() {
                self.download_outputs(&spec, &end).await;
            }
            if let Some(request) = &previous {
                self.send(request).await; // resend the previous retry, whose run number must make it a no-op
            }
            let from = if spec.flow.is_some() {
                self.draw_from(&end)
            } else {
                let position = self.random.pick(spec.steps.len()).filter(|_| self.random.percent(35));
                position.map(|position| spec.steps[position].id.clone())
            };
            let revised = self.draw_revision(&spec, &end).await;
            if run == MAX_RUNS || (has_succeeded && from.is_none() && revised.is_none()) {
                break;
            }
            // Most revisions start only from what they change.
            let from = from.filter(|_| revised.is_none() || self.random.percent(30));
            spec = revised.clone().unwrap_or(spec);
            let from = from.filter(|node| revised.is_none() || Document::new(&spec).step(node).is_some());
            let revision = revised.map(|spec| Revision { spec, bypasses_approvals: false });
            previous = Some(self.retry(Continuation { run, from, confirmed: false, revision }, &spec).await?);
        }
        if spec.bundle.is_some() {
            self.delete_sometimes().await;
        }
        Some(())
    }

    async fn draw_revision(&mut self, current: &Workflow, end: &RunEnd) -> Option<Workflow> {
        let random = self.revisions.as_mut()?;
        let revised = random.percent(REVISE_PERCENT).then(|| revise(current, end, random))?;
        (self.level().await? >= FeatureLevel::V4).then_some(revised)
    }

    /// Submits a workflow, and keeps trying while the cluster is unavailable or at too low a feature level.
    async fn submit(&mut self, spec: &Workflow) -> Option<()> {
        let _working = self.context.begin_work();
        while self.context.has_work() {
            match self.call(&Call::SubmitWorkflow { workflow: spec.clone() }).await {
                Ok(_) => return Some(()),
                Err(ClientError::Refused(problem)) if problem.status < 500 => {
                    assert!(problem.detail.contains("cluster upgrade"), "{} was refused: {problem:?}", spec.id);
                }
                Err(_) => {}
            }
            sleep(4 * POLL_INTERVAL).await;
        }
        None
    }

    /// Retries the workflow's finished run, and returns the request that was acknowledged.
    async fn retry(&mut self, mut request: Continuation, spec: &Workflow) -> Option<Continuation> {
        loop {
            let (from, revision) = (request.from.clone(), request.revision.clone());
            self.record(WorkflowEvent::Retrying { from, confirmed: request.confirmed, revision });
            let Response::ConfirmationRequired { is_about_approvals } = self.send(&request).await? else { break };
            self.random.percent(75).then_some(())?;
            if is_about_approvals && request.revision.is_none() {
                request.revision = Some(Revision { spec: spec.clone(), bypasses_approvals: false });
                continue;
            }
            let flag = match &mut request.revision {
                Some(revision) if is_about_approvals => &mut revision.bypasses_approvals,
                Some(_) | None => &mut request.confirmed,
            };
            assert!(!std::mem::replace(flag, true), "{} needs a confirmation that was given", self.graph);
        }
        if self.random.percent(30) {
            self.send(&request).await;
        }
        Some(request)
    }

    /// Sends a retry request until it gets a definite response. Returns `None` if work stops first.
    async fn send(&mut self, request: &Continuation) -> Option<Response> {
        let &Continuation { run, ref from, confirmed, ref revision } = request;
        let call =
            Call::Retry { graph: self.graph.clone(), run, from: from.clone(), confirmed, revision: revision.clone() };
        let _working = self.context.begin_work();
        while self.context.has_work() {
            match self.call(&call).await {
                Ok(answer) => {
                    let view: GraphRetry = answer.json().expect("a retry returns the graph");
                    self.record(WorkflowEvent::Retried { retried: run, run: view.graph.run(), new: view.new });
                    return Some(Response::Accepted);
                }
                Err(ClientError::Refused(problem))
                    if matches!(problem.kind(), "confirmation-required" | "approval-bypassed") =>
                {
                    let is_about_approvals = problem.kind() == "approval-bypassed";
                    return Some(Response::ConfirmationRequired { is_about_approvals });
                }
                Err(ClientError::Refused(problem)) if revision.is_some() && matches!(problem.status, 400 | 422) => {
                    panic!("a revision of {} was refused: {problem:?}", self.graph)
                }
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
        None
    }

    /// Reads or resubmits the workflow, so that S9, S10 and S12 have responses to compare.
    async fn probe(&mut self, spec: &Workflow) {
        let graph = self.graph.clone();
        let call = match self.random.below(6) {
            0 => Call::SubmitWorkflow { workflow: spec.clone() },
            1 => Call::Conflict { graph },
            other => Call::Read { graph, stale: other == 2 },
        };
        let _ = self.call(&call).await; // the checkers judge the response
    }

    async fn call(&mut self, call: &Call) -> Result<Answer, ClientError> {
        self.context.call(call, &mut self.random).await
    }

    async fn wait(&mut self) -> Option<RunEnd> {
        while self.context.is_open() {
            if let Some(end) = self.poll().await {
                return Some(end);
            }
            sleep(POLL_INTERVAL).await;
        }
        None
    }

    async fn poll(&mut self) -> Option<RunEnd> {
        let (index, graph) = self.read("").await?;
        if graph["nodes"]["needs_decision"] != 0 && graph["state"] != "running" {
            // Decide the unknown outcomes here, because the deciding client polls only running graphs.
            self.context.decide_all_in(&self.graph, &mut self.random).await;
        }
        if self.has_paused && graph["state"] == "paused" {
            self.resume().await;
        }
        graph["finished_at"].as_str()?;
        let instances = self.instances().await?;
        let (_, page) = self.read("/results").await?;
        let results = page["results"].as_array()?.iter();
        let results = results.filter_map(|one| Some((one["id"].as_str()?.to_owned(), one["result"].clone()))).collect();
        let (run, state) = (u32::try_from(graph["run"].as_u64()?).ok()?, graph["state"].as_str()?.to_owned());
        Some(RunEnd { run, index, state, instances, results })
    }

    async fn instances(&self) -> Option<Vec<InstanceEnd>> {
        let end = |Node { id, node, index, state, attempts, .. }| InstanceEnd { id, node, index, state, attempts };
        let mut all = Vec::new();
        for node in self.client.list_nodes(&self.graph, None, &Page::default()).await.ok()?.nodes {
            let Some(counts) = node.instances else {
                all.push(end(node));
                continue;
            };
            for index in 0..counts.total {
                all.push(end(self.client.show_node(&self.graph, &format!("{}[{index}]", node.id)).await.ok()?));
            }
        }
        Some(all)
    }

    async fn read(&self, path: &str) -> Option<(u64, Value)> {
        let answer = self.client.ask(&Ask::read(format!("/v1/graphs/{}{path}", self.graph))).await.ok()?;
        Some((answer.index?, answer.json().ok()?))
    }

    fn record(&mut self, event: WorkflowEvent) {
        self.context.write(What::Workflow { graph: self.graph.clone(), event });
    }
}

enum Response {
    Accepted,
    ConfirmationRequired { is_about_approvals: bool },
}
