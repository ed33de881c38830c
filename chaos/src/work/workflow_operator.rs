//! An operator who submits workflows, cancels some, reads each finished run and retries it.
//!
//! One operator owns each workflow and retries it only after reading it, so every fence belongs to a known run.

mod files;
mod flow;

use std::time::Duration;

use antfarm_client::api::requests::RetryRequest;
use antfarm_client::views::{GraphRetry, Node};
use antfarm_client::{Answer, Ask, Client, ClientError, Page};
use antfarm_model::FeatureLevel;
use serde_json::Value;
use tokio::time::sleep;

use super::workflows::add_files;
use super::{FlowSetup, OperatorContext, workflow};
use crate::history::{Call, InstanceEnd, RunEnd, What, Workflow, WorkflowEvent};
use crate::random::Random;
pub(crate) use flow::answer;

const MAX_RUNS: u32 = 4;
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
        }
    }

    /// Makes the operator submit workflows with files, download their outputs, and delete some of them.
    pub(crate) fn with_files(self) -> Self {
        Self { has_files: true, ..self }
    }

    /// Takes over a workflow whose run `run` was unfinished in a backup.
    pub(crate) async fn adopt(mut self, spec: Workflow, run: u32) {
        self.graph.clone_from(&spec.id);
        self.follow(&spec, run).await;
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
        if self.client.show_cluster().await.is_ok_and(|status| status.feature_level >= FeatureLevel::V3.0) {
            self.record(WorkflowEvent::KeysFollowItems);
        }
        self.submit(spec).await?;
        self.follow(spec, 1).await
    }

    /// Reads and retries the runs of a submitted workflow, starting with the unfinished run `first`.
    async fn follow(&mut self, spec: &Workflow, first: u32) -> Option<()> {
        let mut previous = None;
        for run in first..=MAX_RUNS {
            if spec.flow.is_some() {
                self.intervene(spec, run).await;
            }
            if self.random.percent(15) {
                sleep(Duration::from_millis(self.random.below(MAX_CANCEL_DELAY_MS))).await;
                let _ = self.call(&Call::Cancel { graph: self.graph.clone() }).await; // the graph may have finished
            }
            self.probe(spec).await;
            let end = self.wait().await?;
            self.probe(spec).await;
            let has_succeeded = end.state == "succeeded";
            self.record(WorkflowEvent::Finished(end.clone()));
            if spec.bundle.is_some() {
                self.download_outputs(spec, &end).await;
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
            if run == MAX_RUNS || (has_succeeded && from.is_none()) {
                break;
            }
            previous = Some(self.retry(RetryRequest { run: Some(run), from, repeat_irrevocable: false }).await?);
        }
        if spec.bundle.is_some() {
            self.delete_sometimes().await;
        }
        Some(())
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
    async fn retry(&mut self, mut request: RetryRequest) -> Option<RetryRequest> {
        self.record(WorkflowEvent::Retrying { from: request.from.clone(), confirmed: false });
        if self.send(&request).await? == Response::ConfirmationRequired {
            self.random.percent(75).then_some(())?;
            request.repeat_irrevocable = true;
            self.record(WorkflowEvent::Retrying { from: request.from.clone(), confirmed: true });
            self.send(&request).await?;
        }
        if self.random.percent(30) {
            self.send(&request).await;
        }
        Some(request)
    }

    /// Sends a retry request until it gets a definite response. Returns `None` if work stops first.
    async fn send(&mut self, request: &RetryRequest) -> Option<Response> {
        let _working = self.context.begin_work();
        while self.context.has_work() {
            let (graph, from) = (self.graph.clone(), request.from.clone());
            match self
                .call(&Call::Retry { graph, run: request.run?, from, confirmed: request.repeat_irrevocable })
                .await
            {
                Ok(answer) => {
                    let view: GraphRetry = answer.json().expect("a retry returns the graph");
                    self.record(WorkflowEvent::Retried { retried: request.run?, run: view.graph.run(), new: view.new });
                    return Some(Response::Accepted);
                }
                Err(ClientError::Refused(problem)) if problem.kind() == "confirmation-required" => {
                    return Some(Response::ConfirmationRequired);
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

#[derive(PartialEq, Eq)]
enum Response {
    Accepted,
    ConfirmationRequired,
}
