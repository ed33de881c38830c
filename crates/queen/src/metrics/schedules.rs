//! Gauges about schedules. They are not labeled by schedule, because a cluster can have many thousands of schedules.

use std::time::Duration;

use antfarm_model::WallTime;
use antfarm_scheduler::{GraphState, RunOutcome, ScheduleRecord, State};

use super::page::Page;

/// Adds the schedule gauges. Takes time linear in the number of schedules.
pub(super) fn add(page: &mut Page, state: &State, now: WallTime) {
    let (mut paused, mut failing, mut queued, mut earliest) = (0, 0_u64, 0, now);
    for schedule in state.schedules() {
        paused += usize::from(schedule.is_paused());
        failing += u64::from(!schedule.is_paused() && is_failing(schedule));
        queued += schedule.queue().len();
        earliest = earliest.min(schedule.next().unwrap_or(now));
    }
    let by_state = [("active", state.schedule_count() - paused), ("paused", paused)];
    page.gauges("antfarm_schedules", "Stored schedules.", "state", by_state);
    let help = "Active schedules whose latest finished run was refused, failed or expired.";
    page.gauge("antfarm_schedules_failing", help, failing);
    page.gauge("antfarm_schedule_queued_runs", "Runs of schedules that wait to start.", queued);
    let help = "Time that the earliest due schedule has waited for the leader.";
    page.gauge("antfarm_schedule_overdue_seconds", help, Duration::from_millis(now.0 - earliest.0));
}

fn is_failing(schedule: &ScheduleRecord) -> bool {
    let latest = schedule.history().rev().find_map(|entry| match entry.outcome {
        RunOutcome::Started { end, .. } => {
            end.map(|(state, _)| matches!(state, GraphState::Failed | GraphState::Expired))
        }
        RunOutcome::Failed(_) => Some(true),
        RunOutcome::Skipped(_) => None,
    });
    latest == Some(true)
}
