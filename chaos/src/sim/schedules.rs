//! Starts the operators of schedules.

use antfarm_model::Overlap;

use super::features::Feature;
use super::harness::Harness;
use super::operator_context::SimulatedContext;
use super::plan::Plan;
use crate::random::Random;
use crate::work::ScheduleOperator;
use crate::work::resources::request;

/// Starts one operator for each overlap policy. With files, one of the schedules has a bundle, and with flows,
/// one has a sub-graph. With resources, most have a request.
pub(super) fn start(harness: &Harness, plan: &Plan) {
    let mut random = Random::new(plan.seed ^ 0xc207);
    let bundled = Random::new(plan.seed).pick(Overlap::NAMED.len()).filter(|_| plan.has(Feature::Files));
    let nested = Random::new(plan.seed ^ 0x5ab).pick(Overlap::NAMED.len()).filter(|_| plan.has(Feature::Flows));
    for (position, (overlap, _)) in Overlap::NAMED.into_iter().enumerate().filter(|_| plan.has(Feature::Schedules)) {
        let context = SimulatedContext::new(harness, format!("scheduler-{overlap}"));
        let operator = ScheduleOperator::new(context, overlap, &mut random).with_nesting(nested == Some(position));
        let operator =
            if plan.has(Feature::Resources) { operator.with_resources(request(&mut random)) } else { operator };
        harness.clients.spawn(Box::pin(operator.with_bundle(bundled.filter(|it| *it == position)).work()));
    }
}
