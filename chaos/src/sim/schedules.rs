//! Starts the operators of schedules.

use antfarm_model::Overlap;

use super::features::Feature;
use super::harness::Harness;
use super::operator_context::SimulatedContext;
use super::plan::Plan;
use crate::random::Random;
use crate::work::ScheduleOperator;

/// Starts one operator for each overlap policy.
pub(super) fn start(harness: &Harness, plan: &Plan) {
    let mut random = Random::new(plan.seed ^ 0xc207);
    for (overlap, _) in Overlap::NAMED.into_iter().filter(|_| plan.has(Feature::Schedules)) {
        let context = SimulatedContext::new(harness, format!("scheduler-{overlap}"));
        harness.clients.spawn(Box::pin(ScheduleOperator::new(context, overlap, &mut random).work()));
    }
}
