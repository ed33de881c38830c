//! Starts the operators of workflows.

use std::fmt::Display;

use super::features::Feature;
use super::harness::Harness;
use super::operator_context::SimulatedContext;
use super::plan::Plan;
use crate::random::Random;
use crate::work::WorkflowOperator;

const OPERATORS: u64 = 3;

pub(super) fn start(harness: &Harness, plan: &Plan) {
    let mut random = Random::new(plan.seed ^ 0xf10e);
    for number in (1..=OPERATORS).filter(|_| plan.has(Feature::Workflows)) {
        let operator = operator(harness, plan, number, random.next());
        harness.clients.spawn(Box::pin(operator.work(number, harness.first_number())));
    }
}

pub(super) fn operator(
    harness: &Harness,
    plan: &Plan,
    name: impl Display,
    seed: u64,
) -> WorkflowOperator<SimulatedContext> {
    let context = SimulatedContext::new(harness, format!("operator-{name}"));
    WorkflowOperator::new(context, seed).with_revisions(plan.has(Feature::Revisions))
}
