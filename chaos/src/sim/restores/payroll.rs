//! Workflows that are submitted right before a backup, so that their irrevocable nodes (`each` and `pay`) run after it.

use std::time::Duration;

use antfarm_model::OnDeadline;
use antfarm_scheduler::{AttemptId, GraphRecord, State};
use tokio::time::timeout;

use super::{Restorer, read, until};
use crate::history::{Call, Edits, Items, Step, StepFlow, Tool, What, When, Workflow, WorkflowEvent};
use crate::sim::features::Feature;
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
                self.adopt(workflow.clone(), workflow, 1);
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
        // With revisions, the payment often belongs to one that the backup lacks, and has another node's number there.
        let is_revised = self.plan.has(Feature::Revisions) && self.random.percent(60);
        let is_paying = |graph: &GraphRecord, id: AttemptId| {
            let is_wanted = |name: &str| {
                if is_revised { graph.revision() > 1 && ["each", "pay"].contains(&name) } else { name == "each" }
            };
            graph.shape().node(id.instance.node).is_some_and(|node| is_wanted(node.id))
        };
        // Also stop waiting once all workflows have finished, because a workflow with an empty list never runs an item.
        let is_due = |state: &State| {
            let mut graphs = payrolls.iter().filter_map(|id| state.graph_named(id));
            (!is_revised && graphs.clone().all(|graph| graph.finished_at.is_some()))
                || graphs.any(|graph| state.open_attempts(graph.no).any(|(id, _)| is_paying(graph, *id)))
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
        edits: Edits::default(),
    };
    let steps = vec![
        step("list", Tool::Work, &[]),
        Step { for_each: Some(Items::From("list".into())), ..step("each", Tool::Pay, &["list"]) },
        Step { input: Some("each".into()), ..step("sum", Tool::Work, &["each"]) },
        step("pay", Tool::Pay, &["list"]),
        step("ship", Tool::Work, &["pay"]),
        Step { when: When::Failure, ..step("alert", Tool::Work, &["pay"]) },
    ];
    Workflow { id, fail_graph, on_deadline: OnDeadline::default(), bundle: None, flow: None, is_listed: false, steps }
}
