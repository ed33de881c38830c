//! Starts the operators of workflows.

use super::features::Feature;
use super::field::Field;
use super::plan::Plan;
use super::site::SimulatedSite;
use crate::history::Workflow;
use crate::random::Random;
use crate::work::WorkflowOperator;

const OPERATORS: u64 = 3;

pub(super) fn start(field: &Field, plan: &Plan) {
    let mut random = Random::new(plan.seed ^ 0xf10e);
    for number in (1..=OPERATORS).filter(|_| plan.has(Feature::Workflows)) {
        let operator = WorkflowOperator::new(SimulatedSite::new(field, format!("operator-{number}")), random.next());
        field.clients.spawn(Box::pin(operator.work(number, field.first_number())));
    }
}

/// Starts an operator for a workflow whose run `run` was unfinished in a backup.
pub(super) fn adopt(field: &Field, spec: Workflow, run: u32, seed: u64) {
    let operator = WorkflowOperator::new(SimulatedSite::new(field, format!("operator-{}", spec.id)), seed);
    field.clients.spawn(Box::pin(operator.adopt(spec, run)));
}
