//! Workflows that are submitted right before a backup, so that their irrevocable nodes (`each` and `pay`) run after it.

use std::time::Duration;

use antfarm_model::OnDeadline;
use antfarm_scheduler::State;
use tokio::time::timeout;

use super::{Restorer, read, until};
use crate::history::{Call, Items, Step, StepFlow, Tool, What, When, Workflow, WorkflowEvent};
use crate::sim::workflows;
use crate::work::RequestOutcome;

const PAYROLLS: usize = 2;

/// The percentage of cases in which the harness waits for an irrevocable program to run before it destroys the cluster.
const DURING_PAYMENT_PERCENT: u64 = 75;

/// The timeout for an irrevocable program to start. It exceeds the wait for a previous cluster's leases.
const PAYMENT_TIMEOUT: Duration = Duration::from_secs(8);

impl Restorer<'_> {
    /// Submits the workflows and returns the ids of the accepted ones. A cluster at feature level 1 refuses them.
    pub(super) async fn submit_payrolls(&mut self) -> Vec<String> {
        let mut accepted = Vec::new();
        for number in 1..=PAYROLLS {
            let workflow = payroll(format!("payroll-{}-{number}", self.cluster), self.random.percent(50));
            let event = WorkflowEvent::Submitting(workflow.clone());
            self.records.write(What::Workflow { graph: workflow.id.clone(), event });
            let (queen, call) =
                (self.harness.any_queen(&mut self.random), Call::SubmitWorkflow { workflow: workflow.clone() });
            if self.harness.call_queen(&mut self.records, queen, &call).await == RequestOutcome::Done {
                accepted.push(workflow.id.clone());
                workflows::adopt(&self.harness, workflow, 1, self.random.next());
            }
        }
        accepted
    }

    /// Usually waits until an irrevocable program runs for a `for_each` item. In the remaining cases, sleeps for a
    /// random time.
    pub(super) async fn await_payment(&mut self, payrolls: &[String]) {
        if payrolls.is_empty() || !self.random.percent(DURING_PAYMENT_PERCENT) {
            return self.sleep_up_to(2_000).await;
        }
        // Also stop waiting once all workflows have finished, because a workflow with an empty list never runs an item.
        let is_due = |state: &State| {
            let mut graphs = payrolls.iter().filter_map(|id| state.graph_named(id));
            graphs.clone().all(|graph| graph.finished_at.is_some())
                || graphs.any(|graph| {
                    let mut open = state.open_attempts(graph.no);
                    open.any(|(id, _)| graph.shape().node(id.instance.node).is_some_and(|node| node.id == "each"))
                })
        };
        let is_seen = || self.harness.queens().iter().any(|queen| read(queen, is_due) == Some(true)).then_some(());
        let _ = timeout(PAYMENT_TIMEOUT, until("a payment", is_seen)).await; // all slots may be taken
        self.sleep_up_to(150).await;
    }
}

/// A workflow in which two irrevocable nodes, `each` (a `for_each`) and `pay`, follow `list` and have successors.
fn payroll(id: String, fail_graph: bool) -> Workflow {
    let step = |id: &str, tool, after: &[&str]| Step {
        id: id.to_owned(),
        tool,
        when: When::Success,
        after: after.iter().map(ToString::to_string).collect(),
        input: None,
        for_each: None,
        failing_attempts: 0,
        deadline_ms: None,
        flow: StepFlow::default(),
    };
    let steps = vec![
        step("list", Tool::Work, &[]),
        Step { for_each: Some(Items::From("list".into())), ..step("each", Tool::Pay, &["list"]) },
        Step { input: Some("each".into()), ..step("sum", Tool::Work, &["each"]) },
        step("pay", Tool::Pay, &["list"]),
        step("ship", Tool::Work, &["pay"]),
        Step { when: When::Failure, ..step("alert", Tool::Work, &["pay"]) },
    ];
    Workflow { id, fail_graph, on_deadline: OnDeadline::default(), bundle: None, flow: None, steps }
}
