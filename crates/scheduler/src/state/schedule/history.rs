//! The runs of a schedule, and the bounded record of their outcomes.

use std::sync::Arc;

use antfarm_model::{GraphNo, LogIndex, Name, Schedule, WallTime};
use serde::{Deserialize, Serialize};

use crate::state::graph::GraphState;

/// One execution of a schedule's graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The scheduled time, or the time of the trigger.
    pub time: WallTime,
    /// The origin of the run.
    pub kind: RunKind,
}

/// The origin of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunKind {
    /// A time in the schedule's cron expression or interval.
    Scheduled,
    /// A backfill. The graph has the id that the scheduled run would have had.
    Backfill,
    /// A manual trigger.
    Manual,
}

/// One scheduled time, or a range of scheduled times with the same outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    /// The first time.
    pub first: WallTime,
    /// The last time.
    pub last: WallTime,
    /// The number of times.
    pub count: u64,
    /// If false, the range was too long to count, and `count` is a lower bound.
    pub is_exact: bool,
}

/// An entry of a schedule's history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunRecord {
    /// The scheduled times of the runs. Only skipped runs form ranges.
    pub times: Times,
    /// The origin of the runs.
    pub kind: RunKind,
    /// The outcome that the runs share.
    pub outcome: RunOutcome,
}

/// The outcome of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunOutcome {
    /// The run's graph was submitted.
    Started {
        /// The graph's number.
        graph: GraphNo,
        /// The graph's id.
        id: Name,
        /// The time of submission.
        at: WallTime,
        /// How and when the graph ended; `None` while it is unfinished. This is kept after the graph is removed.
        end: Option<(GraphState, WallTime)>,
    },
    /// The run was skipped, so no graph was submitted.
    Skipped(SkipReason),
    /// The run's graph could not be built or was refused, with this error.
    Failed(Arc<str>),
}

/// Why a run was skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SkipReason {
    /// `overlap` is `skip`, and an earlier run was queued or unfinished.
    Overlap,
    /// The queue had no room.
    QueueFull,
    /// The cluster was unavailable at the scheduled time, and the `catch_up` policy does not run missed times this old.
    Missed,
    /// The schedule was paused.
    Paused,
    /// The run was queued in a backup, or due between the backup and the restore. The previous cluster may have run it.
    Restored,
}

/// The numbers of runs since a schedule was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RunTotals {
    /// Runs whose graph was submitted.
    pub started: u64,
    /// Skipped runs. A range that was too long to count adds its lower bound.
    pub skipped: u64,
    /// Runs whose graph could not be built or was refused.
    pub failed: u64,
}

/// A change of a schedule, for watchers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScheduleEvent {
    /// The schedule was created, or its definition changed.
    Applied,
    /// The schedule was paused.
    Paused,
    /// The schedule was resumed.
    Resumed,
    /// The schedule was deleted.
    Deleted,
    /// Runs were started, skipped or failed.
    Run(Box<RunRecord>),
}

impl Times {
    /// A single time.
    pub const fn one(time: WallTime) -> Self {
        Self { first: time, last: time, count: 1, is_exact: true }
    }

    /// Extends the range by later times.
    pub(crate) fn extend(&mut self, later: Self) {
        self.last = later.last;
        self.count = self.count.saturating_add(later.count);
        self.is_exact &= later.is_exact;
    }
}

impl Run {
    /// The id of the run's graph.
    pub fn graph_id(self, schedule: &Schedule) -> Name {
        match self.kind {
            RunKind::Scheduled | RunKind::Backfill => schedule.run_id(self.time),
            RunKind::Manual => schedule.manual_run_id(self.time),
        }
    }

    pub(crate) fn with(self, outcome: RunOutcome) -> RunRecord {
        RunRecord { times: Times::one(self.time), kind: self.kind, outcome }
    }
}

impl RunKind {
    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Scheduled => "scheduled",
            Self::Backfill => "backfill",
            Self::Manual => "manual",
        }
    }
}

impl SkipReason {
    /// All reasons.
    pub const ALL: [Self; 5] = [Self::Overlap, Self::QueueFull, Self::Missed, Self::Paused, Self::Restored];

    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Overlap => "overlap",
            Self::QueueFull => "queue_full",
            Self::Missed => "missed",
            Self::Paused => "paused",
            Self::Restored => "restored",
        }
    }
}

/// A command that advances a schedule's cursor, provided that the version and cursor are unchanged (compare-and-set).
/// It lists every scheduled time between the cursor and `next` as either skipped or due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advance {
    pub(crate) id: Name,
    pub(crate) version: LogIndex,
    pub(crate) cursor: WallTime,
    /// Scheduled times that do not run, regardless of the overlap policy. They precede `due`.
    pub(crate) skipped: Vec<(Times, SkipReason)>,
    /// Times to run, in ascending order.
    pub(crate) due: Vec<WallTime>,
    /// The next scheduled time; `None` if there are no more.
    pub(crate) next: Option<WallTime>,
}
