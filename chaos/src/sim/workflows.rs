//! Starts the operators of workflows.

use super::features::Feature;
use super::harness::Harness;
use super::operator_context::SimulatedContext;
use super::plan::Plan;
use crate::history::Workflow;
use crate::random::Random;
use crate::work::WorkflowOperator;

const OPERATORS: u64 = 3;

pub(super) fn start(harness: &Harness, plan: &Plan) {
    let mut random = Random::new(plan.seed ^ 0xf10e);
    for number in (1..=OPERATORS).filter(|_| plan.has(Feature::Workflows)) {
        let operator =
            WorkflowOperator::new(SimulatedContext::new(harness, format!("operator-{number}")), random.next());
        harness.clients.spawn(Box::pin(operator.work(number, harness.first_number())));
    }
}

/// Starts an operator for a workflow whose run `run` was unfinished in a backup.
pub(super) fn adopt(harness: &Harness, spec: Workflow, run: u32, seed: u64) {
    let operator = WorkflowOperator::new(SimulatedContext::new(harness, format!("operator-{}", spec.id)), seed);
    harness.clients.spawn(Box::pin(operator.adopt(spec, run)));
}
