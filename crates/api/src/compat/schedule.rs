//! Released views of schedules.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::views::{BlockerView, JsonText, RunTotalsView, RunView, WarningView};

/// A schedule without its graph and history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Schedule`")]
pub struct ScheduleView {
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
}

/// A schedule with its graph and history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Schedule`")]
pub struct ScheduleDetails {
    /// The schedule without its graph and history.
    #[serde(flatten)]
    pub schedule: ScheduleView,
    /// Values for the graph's parameters, as strings in command-line syntax.
    pub params: BTreeMap<String, String>,
    /// The graph document, with its parameters unresolved.
    pub graph: JsonText,
    /// Recent runs, newest first.
    pub history: Vec<RunView>,
    /// The release of the queen's time zone database, such as `2026a`.
    pub tzdb: String,
}

/// A schedule with its graph, its history and the runs that block its next run.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[deprecated(since = "0.3.0", note = "use `Schedule`")]
pub struct ScheduleReport {
    /// The schedule.
    #[serde(flatten)]
    pub details: ScheduleDetails,
    /// The first few runs that prevent a new run from starting. Omitted if there are none, as with `overlap: allow`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocked_by: Vec<BlockerView>,
    /// The digest of the bundle with the graph's `files`; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<String>,
}

/// One page of schedules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ScheduleList`")]
pub struct SchedulePage {
    /// The schedules on this page, sorted by id.
    pub schedules: Vec<ScheduleView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// The response to creating or replacing a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ScheduleChange`")]
pub struct AppliedSchedule {
    /// The schedule.
    #[serde(flatten)]
    pub schedule: ScheduleView,
    /// Whether this request created the schedule.
    pub created: bool,
    /// False if the schedule already had this definition.
    pub changed: bool,
    /// Likely mistakes in the graph of the schedule's next run.
    pub warnings: Vec<WarningView>,
}
