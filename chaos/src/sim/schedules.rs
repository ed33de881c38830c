//! Starts the operators of schedules.

use antfarm_model::Overlap;

use super::features::Feature;
use super::field::Field;
use super::plan::Plan;
use super::site::SimulatedSite;
use crate::random::Random;
use crate::work::ScheduleOperator;

/// Starts one operator for each overlap policy.
pub(super) fn start(field: &Field, plan: &Plan) {
    let mut random = Random::new(plan.seed ^ 0xc207);
    for (overlap, _) in Overlap::NAMED.into_iter().filter(|_| plan.has(Feature::Schedules)) {
        let site = SimulatedSite::new(field, format!("scheduler-{overlap}"));
        field.clients.spawn(Box::pin(ScheduleOperator::new(site, overlap, &mut random).work()));
    }
}
