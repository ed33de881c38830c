//! Gauges about the results of drills.

use std::time::Duration;

use antfarm_model::WallTime;
use antfarm_scheduler::{DrillOutcome, State};

use super::page::Page;

pub(super) fn add(page: &mut Page, state: &State, now: WallTime) {
    let history = state.drill_history();
    let age = |at: &WallTime| Duration::from_millis(now.0.saturating_sub(at.0));
    let ages = history.last_passes.iter().map(|(name, at)| (name.as_str(), age(at)));
    page.gauges("antfarm_drill_last_pass_age_seconds", "Time since a drill last passed.", "drill", ages);
    let has_failed = history.runs.back().is_some_and(|run| run.outcome != DrillOutcome::Passed);
    let help = "Whether the latest run of drills failed, was aborted or expired.";
    page.gauge("antfarm_drill_last_run_failed", help, u64::from(has_failed));
}
