//! Gauges about schedules. A cluster can have many thousands, so only some get series of their own.

use std::time::Duration;

use antfarm_model::WallTime;
use antfarm_scheduler::{Health, HealthStatus, State};

use super::page::Page;

/// The most healthy schedules, and the most unhealthy ones, that have their own series.
const MAX_LABELED: usize = 200;

/// Adds the schedule gauges. Takes time linear in the number of schedules.
pub(super) fn add(page: &mut Page, state: &State, now: WallTime) {
    let (mut paused, mut failing, mut late, mut queued, mut earliest) = (0, 0_u64, 0_u64, 0, now);
    let mut labeled: [Vec<(&str, Health)>; 2] = Default::default();
    for schedule in state.schedules() {
        queued += schedule.queue().len();
        earliest = earliest.min(schedule.next().unwrap_or(now));
        if schedule.is_paused() {
            paused += 1;
            continue;
        }
        let health = schedule.health(now);
        failing += u64::from(health.streak.failures > 0);
        late += u64::from(health.status == HealthStatus::Late);
        let group = &mut labeled[usize::from(health.status == HealthStatus::Ok)];
        if group.len() < MAX_LABELED {
            group.push((schedule.definition().id.as_str(), health));
        }
    }
    let by_state = [("active", state.schedule_count() - paused), ("paused", paused)];
    page.gauges("antfarm_schedules", "Stored schedules.", "state", by_state);
    let help = "Active schedules whose latest finished run was refused, failed or expired.";
    page.gauge("antfarm_schedules_failing", help, failing);
    page.gauge("antfarm_schedules_late", "Active schedules that are late.", late);
    page.gauge("antfarm_schedule_queued_runs", "Runs of schedules that wait to start.", queued);
    let help = "Time that the earliest due schedule has waited for the leader.";
    page.gauge("antfarm_schedule_overdue_seconds", help, Duration::from_millis(now.0 - earliest.0));

    let mut by_schedule = |name, help, value: fn(&Health) -> Option<u64>| {
        let series = labeled.iter().flatten().filter_map(|(id, health)| Some((*id, value(health)?)));
        page.gauges(name, help, "schedule", series);
    };
    let help = "Runs of the schedule that failed since its last success.";
    by_schedule("antfarm_schedule_failures_in_a_row", help, |health| Some(health.streak.failures));
    let help = "1 if the schedule is late, otherwise 0.";
    by_schedule("antfarm_schedule_late", help, |health| Some((health.status == HealthStatus::Late).into()));
    let help = "When the schedule's latest successful run ended, in Unix seconds.";
    by_schedule("antfarm_schedule_last_success_seconds", help, |health| Some(health.streak.last_success?.0 / 1_000));
}
