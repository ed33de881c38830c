//! Whether a schedule's runs succeed, and in time. Backfills do not count, because they concern the past.

use antfarm_model::{Span, WallTime};
use serde::{Deserialize, Serialize};

use super::history::{RunKind, RunOutcome, RunRecord, SkipReason};
use super::record::ScheduleRecord;
use crate::state::GraphState;

/// A run is stuck once this many later ones were skipped or queued, if it has also taken unusually long.
const STUCK_AFTER_RUNS: u64 = 3;

/// The health of a schedule at one time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// The verdict.
    pub status: HealthStatus,
    /// The latest success, and the failures after it.
    pub streak: Streak,
    /// What is wrong, as a clause.
    pub detail: Option<String>,
}

/// The verdict on a schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum HealthStatus {
    /// Nothing is wrong.
    #[default]
    Ok,
    /// The latest run that has ended failed, expired or was refused.
    Failing,
    /// No run has succeeded within `expect_within`, or a stuck run holds up the later ones.
    Late,
}

/// How the latest runs ended. A cancelled run counts as neither success nor failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Streak {
    /// When the latest successful run ended.
    pub last_success: Option<WallTime>,
    /// The number of runs after it that failed, expired or were refused.
    pub failures: u64,
}

/// What the latest notice about a schedule has said.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Reported {
    /// The verdict.
    pub status: HealthStatus,
    /// The latest success at that time.
    pub last_success: Option<WallTime>,
}

impl HealthStatus {
    /// The name in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failing => "failing",
            Self::Late => "late",
        }
    }
}

impl Streak {
    /// The streak after one more entry of the history.
    pub(super) fn then(self, entry: &RunRecord) -> Self {
        match entry.outcome {
            _ if entry.kind == RunKind::Backfill => self,
            RunOutcome::Started { end: Some((GraphState::Succeeded, at)), .. } => {
                Self { last_success: self.last_success.max(Some(at)), failures: 0 }
            }
            RunOutcome::Started { end: Some((GraphState::Failed | GraphState::Expired, _)), .. }
            | RunOutcome::Failed(_) => Self { failures: self.failures.saturating_add(1), ..self },
            RunOutcome::Started { .. } | RunOutcome::Skipped(_) => self,
        }
    }
}

impl ScheduleRecord {
    /// The longest time without a success that counts as normal.
    #[doc(hidden)]
    pub fn expect_within(&self) -> Option<Span> {
        self.expect_within
    }

    /// The health at `now`. A paused schedule is never late.
    #[doc(hidden)]
    pub fn health(&self, now: WallTime) -> Health {
        let streak = self.history.iter().fold(self.earlier, Streak::then);
        let since = streak.last_success.unwrap_or(self.created_at);
        let overdue = self.expect_within.filter(|within| since.max(self.paused_until()).plus(*within) < now);
        let overdue =
            overdue.map(|within| format!("no run has succeeded since {since}, and expect_within is {within}"));
        let late = self.stuck_run(now).or(overdue).filter(|_| !self.is_paused());
        let (status, detail) = match (late, streak.failures) {
            (Some(late), _) => (HealthStatus::Late, Some(late)),
            (None, 0) => (HealthStatus::Ok, None),
            (None, _) => (HealthStatus::Failing, self.latest_failure(streak.failures)),
        };
        Health { status, streak, detail }
    }

    /// What must be reported about this health, if anything. Only a new success is a recovery: a failure also leaves
    /// the streak while its run is retried. After a pause, the verdict is certain only once the leader has recorded
    /// which runs were skipped.
    #[doc(hidden)]
    pub fn unreported(&self, health: &Health) -> Option<Reported> {
        let current = Reported { status: health.status, last_success: health.streak.last_success };
        let is_news = current.status != HealthStatus::Ok || current.last_success > self.reported.last_success;
        let is_certain = !self.is_paused() && self.resumed_at.is_none();
        (is_news && is_certain && current.status != self.reported.status).then_some(current)
    }

    /// The latest time at which a pause or a restore kept a scheduled run from starting. A pause that skipped no run
    /// does not count, so that frequent short ones cannot hide a late schedule.
    fn paused_until(&self) -> WallTime {
        let skipped = self.history.iter().filter(|entry| {
            entry.kind == RunKind::Scheduled
                && matches!(entry.outcome, RunOutcome::Skipped(SkipReason::Paused | SkipReason::Restored))
        });
        skipped.map(|entry| entry.times.last).chain(self.resumed_at).max().unwrap_or(WallTime(0))
    }

    fn latest_failure(&self, failures: u64) -> Option<String> {
        let latest = self.history.iter().rfind(|entry| Streak::default().then(entry).failures > 0)?;
        let in_a_row = if failures > 1 { format!("{failures} runs in a row have failed; ") } else { String::new() };
        match &latest.outcome {
            RunOutcome::Started { id, end, .. } => Some(format!("{in_a_row}{id} {}", end.as_ref()?.0)),
            RunOutcome::Failed(cause) => Some(format!("{in_a_row}the latest run was refused: {cause}")),
            RunOutcome::Skipped(_) => None,
        }
    }

    /// Describes the latest run if it holds up several others, and has taken twice as long as any run in the history.
    fn stuck_run(&self, now: WallTime) -> Option<String> {
        let mut held_up = self.queued(RunKind::Scheduled) as u64;
        for entry in self.history.iter().rev().filter(|entry| entry.kind != RunKind::Backfill) {
            match &entry.outcome {
                RunOutcome::Skipped(SkipReason::Overlap | SkipReason::QueueFull) => {
                    held_up = held_up.saturating_add(entry.times.count);
                }
                RunOutcome::Skipped(_) => {}
                RunOutcome::Started { id, at, end: None, .. } if held_up >= STUCK_AFTER_RUNS => {
                    let is_unusual = now.0.saturating_sub(at.0) / 2 > self.longest_run_ms();
                    return is_unusual
                        .then(|| format!("{id} has run since {at}, and has held up {held_up} later runs"));
                }
                RunOutcome::Started { .. } | RunOutcome::Failed(_) => break,
            }
        }
        None
    }

    fn longest_run_ms(&self) -> u64 {
        let durations = self.history.iter().filter_map(|entry| match entry.outcome {
            RunOutcome::Started { at, end: Some((GraphState::Succeeded, end)), .. } => Some(end.0.saturating_sub(at.0)),
            RunOutcome::Started { .. } | RunOutcome::Skipped(_) | RunOutcome::Failed(_) => None,
        });
        durations.max().unwrap_or(0)
    }
}
