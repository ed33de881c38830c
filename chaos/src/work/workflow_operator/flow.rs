//! What an operator does while a workflow with level 3 features runs: it answers early, pauses and cancels.

use std::time::Duration;

use antfarm_client::ClientError;
use antfarm_client::api::Deadlines;
use tokio::time::sleep;

use super::{MAX_CANCEL_DELAY_MS, POLL_INTERVAL, WorkflowOperator};
use crate::history::{Call, RunEnd, Tool, Workflow};
use crate::random::Random;
use crate::work::OperatorContext;
use crate::work::flows::{FlowSetup, flow};
use crate::work::resources::add_requests;

impl<S: OperatorContext> WorkflowOperator<S> {
    /// Makes the operator submit workflows with conditions, sub-graphs, optional nodes and approvals.
    pub(crate) fn with_flows(self, setup: FlowSetup) -> Self {
        Self { flows: Some(setup), ..self }
    }

    pub(super) async fn draw_flow(&mut self, mut setup: FlowSetup) -> Workflow {
        setup.has_limits = setup.has_limits && self.client.tool_definition(Tool::Capped.name()).await.is_ok();
        let mut workflow = flow(self.graph.clone(), setup, &mut self.random);
        if setup.has_resources && self.client.tool_definition(Tool::Train.name()).await.is_ok() {
            add_requests(&mut workflow, &mut self.random);
        }
        workflow
    }

    /// Sends some requests about a run that has just begun. The checkers judge the responses.
    pub(super) async fn intervene(&mut self, spec: &Workflow, run: u32) {
        let _working = self.context.begin_work();
        if let Some(ask) = spec.steps.iter().find(|step| step.is_approval() && self.random.percent(40)) {
            let index = if ask.for_each.is_some() { "[1]" } else { "" };
            let call = answer(&spec.id, &format!("{}{index}", ask.id), run, true, &mut self.random);
            let _ = self.call(&call).await;
        }
        let pauses = self.context.has_work() && self.random.percent(15);
        if pauses {
            self.hesitate().await;
            self.has_paused = true;
            let _ = self.client.pause_graph(&self.graph).await;
            self.hesitate().await;
        }
        while self.random.percent(15) {
            self.hesitate().await;
            let call = Call::CancelWith { graph: self.graph.clone(), cleanup: self.random.percent(75) };
            let _ = self.call(&call).await;
        }
        while pauses && self.context.is_open() && !self.resume().await {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Resumes the graph, and returns whether the outcome is known.
    pub(super) async fn resume(&self) -> bool {
        match self.client.resume_graph(&self.graph, Some(Deadlines::Expire)).await {
            Err(ClientError::Refused(problem)) => problem.status < 500,
            outcome => outcome.is_ok(),
        }
    }

    /// Where a retry starts: often at the first node, which changes verdicts and lists, or else at any depth.
    pub(super) fn draw_from(&mut self, end: &RunEnd) -> Option<String> {
        if end.results.contains_key("note") && self.random.percent(50) {
            return Some("list".to_owned());
        }
        let position = if self.random.percent(50) { self.random.pick(end.instances.len()) } else { None };
        let node = position.map_or("list", |position| &end.instances[position].node);
        self.random.percent(50).then(|| node.to_owned())
    }

    async fn hesitate(&mut self) {
        sleep(Duration::from_millis(self.random.below(MAX_CANCEL_DELAY_MS))).await;
    }
}

/// A rejection, or an approval with a value that identifies it.
pub(crate) fn answer(graph: &str, node: &str, run: u32, is_entitled: bool, random: &mut Random) -> Call {
    let value = random.percent(80).then(|| random.below(1 << 48));
    Call::Answer { graph: graph.to_owned(), node: node.to_owned(), run, value, is_entitled }
}
