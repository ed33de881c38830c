//! Responses about schedules. Scheduled times are RFC 3339 with the offset of the schedule's time zone.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{JsonText, WarningView};

/// A schedule. Only the response to a read of one schedule has the fields `params`, `graph`, `history`, `tzdb`,
/// `blocked_by`, `bundle` and `queue`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Schedule {
    /// The schedule id.
    pub id: String,
    /// Whether scheduled runs are stopped.
    pub paused: bool,
    /// Whether the schedule is paused only because the cluster was restored or recovered.
    pub paused_by_restore: bool,
    /// The cron expression; null if the schedule uses `every`.
    pub cron: Option<String>,
    /// The interval, such as `15m`; null if the schedule uses `cron`.
    pub every: Option<String>,
    /// The IANA time zone.
    pub timezone: String,
    /// The policy for a run that is due while another is unfinished: `skip`, `queue` or `allow`.
    pub overlap: String,
    /// Which missed times are run: `latest`, `all` or `none`.
    pub catch_up: String,
    /// The next five scheduled times. No run starts at them while the schedule is paused.
    pub next: Vec<String>,
    /// Runs whose graph is unfinished.
    pub running: u64,
    /// Runs that wait to start.
    pub queued: u64,
    /// Run counts since the schedule was created.
    pub totals: RunTotalsView,
    /// The most recent entry of the schedule's history.
    pub last: Option<RunView>,
    /// Creation time (RFC 3339).
    pub created_at: String,
    /// Time of the last change to the schedule's definition (RFC 3339).
    pub updated_at: String,
    /// Values for the graph's parameters, as strings in command-line syntax.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub params: Option<BTreeMap<String, String>>,
    /// The graph document, with its parameters unresolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Object, required = false))]
    pub graph: Option<JsonText>,
    /// Recent runs, newest first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub history: Option<Vec<RunView>>,
    /// The release of the queen's time zone database, such as `2026a`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub tzdb: Option<String>,
    /// The first few runs that prevent a new run from starting. Omitted if there are none, as with `overlap: allow`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocked_by: Vec<BlockerView>,
    /// The digest of the bundle with the graph's `files`; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<String>,
    /// The longest time without a success that counts as normal; omitted if none is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub expect_within: Option<String>,
    /// The ids that the graphs of the queued runs will get; omitted if there are none, and by queens before 0.3.0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queue: Vec<String>,
    /// Whether the runs succeed, and in time. Queens before 0.3.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub health: Option<ScheduleHealth>,
}

/// The health of a schedule. Backfills and cancelled runs do not count.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ScheduleHealth {
    /// `ok`, `failing` or `late`.
    pub status: String,
    /// When the latest successful run ended (RFC 3339).
    pub last_success: Option<String>,
    /// The number of runs after it that failed, expired or were refused.
    pub failures_in_a_row: u64,
    /// What is wrong; null if nothing is.
    pub detail: Option<String>,
}

/// Counts of a schedule's runs by outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = RunTotals))]
pub struct RunTotalsView {
    /// Runs whose graph was submitted.
    pub started: u64,
    /// Runs that a policy skipped.
    pub skipped: u64,
    /// Runs whose graph could not be submitted.
    pub refused: u64,
}

/// One run of a schedule, or consecutive runs that were skipped for the same reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Run))]
pub struct RunView {
    /// The scheduled time or the time of the trigger. For a range of skipped runs, the first time.
    pub time: String,
    /// The last time of a range of skipped runs; null for a single run.
    pub until: Option<String>,
    /// The number of runs.
    pub count: u64,
    /// False if the range was too long to count, so that `count` is a lower bound.
    pub count_is_exact: bool,
    /// `scheduled`, `backfill` or `manual`.
    pub kind: String,
    /// `queued`, `skipped`, `refused`, `running`, or the final state of the run's graph. A repeated trigger returns
    /// `unknown` if its run is no longer in the history.
    pub state: String,
    /// The id of the run's graph; null if the run was skipped or refused.
    pub graph: Option<String>,
    /// If skipped: `overlap`, `queue_full`, `missed`, `paused` or `restored`. If refused: the error message.
    pub reason: Option<String>,
    /// Submission time of the run's graph (RFC 3339).
    pub started_at: Option<String>,
    /// Completion time of the run's graph (RFC 3339).
    pub finished_at: Option<String>,
}

/// A run that is unfinished, or has a program that may still run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Blocker))]
pub struct BlockerView {
    /// The run's graph.
    pub graph: String,
    /// The instance whose program may still run; null if the graph is merely unfinished.
    pub node: Option<String>,
    /// The forager on which the program may still run, if known.
    pub forager: Option<String>,
    /// A human-readable description of the blocker.
    pub detail: String,
}

/// One page of schedules.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = SchedulePage))]
#[non_exhaustive]
pub struct ScheduleList {
    /// The schedules on this page, sorted by id.
    pub schedules: Vec<Schedule>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// The response to creating or replacing a schedule.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = AppliedSchedule))]
#[non_exhaustive]
pub struct ScheduleChange {
    /// The schedule.
    #[serde(flatten)]
    pub schedule: Schedule,
    /// Whether this request created the schedule.
    pub created: bool,
    /// False if the schedule already had this definition.
    pub changed: bool,
    /// Likely mistakes in the graph of the schedule's next run.
    pub warnings: Vec<WarningView>,
}

/// The run that a trigger requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TriggeredRun {
    /// The run.
    #[serde(flatten)]
    pub run: RunView,
    /// False if an earlier request had the same `request_id`.
    pub new: bool,
}

/// The result of a backfill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Backfilled {
    /// The schedule's past times in the range.
    pub times: Vec<String>,
    /// The number of runs that this request queued; 0 in a dry run.
    pub queued: u64,
    /// The number of times that already had a graph or a queued run; 0 in a dry run.
    pub existing: u64,
}
