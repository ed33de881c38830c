//! Schedules as replicated state.
//!
//! ```text
//!  cursor ── Advance ──► queue ── Start ──► graph
//!               │          ▲        │
//!               │  Trigger, Backfill│
//!               └──► history ◄──────┘
//! ```
//!
//! Only the leader evaluates a schedule's timing (`plan.rs`). Its commands carry the resulting times.

mod command;
mod history;
mod plan;
mod record;
mod store;

use std::sync::Arc;

use antfarm_model::{GraphNo, Name, Schedule, Timing, WallTime};

pub use command::{Advance, ScheduleCommand};
pub use history::{Run, RunKind, RunOutcome, RunRecord, RunTotals, ScheduleEvent, SkipReason, Times};
pub use plan::{PendingSchedule, SchedulePlan};
pub use record::ScheduleRecord;
pub(crate) use record::{Next, Pause, Queued};
pub(crate) use store::{ScheduleIndex, Schedules};

use crate::state::State;

impl State {
    /// Maximum number of schedules in a cluster.
    pub const MAX_SCHEDULES: usize = 100_000;

    /// The schedule with this id.
    pub fn schedule(&self, id: &Name) -> Option<&ScheduleRecord> {
        self.core.schedules.records.get(id).map(Arc::as_ref)
    }

    /// All schedules, by id.
    pub fn schedules(&self) -> impl Iterator<Item = &ScheduleRecord> {
        self.core.schedules.records.iter().map(|(_, record)| record.as_ref())
    }

    /// The number of schedules.
    pub fn schedule_count(&self) -> usize {
        self.core.schedules.records.len()
    }

    /// The id of the schedule that submitted a graph. The schedule may have been deleted since.
    pub fn schedule_of(&self, graph: GraphNo) -> Option<&Name> {
        self.graph(graph)?.schedule.as_ref()
    }

    /// The unfinished graphs of a schedule, or of a deleted one with the same id, in submission order.
    pub fn unfinished_runs(&self, id: &Name) -> impl Iterator<Item = GraphNo> + use<'_> {
        let is_unfinished = |graph: &GraphNo| self.graph(*graph).is_some_and(|graph| graph.finished_at.is_none());
        self.index.schedules.active_of(id).filter(is_unfinished)
    }

    /// The earliest time at which the leader must advance a schedule. O(log n).
    pub fn next_schedule_time(&self) -> Option<WallTime> {
        self.index.schedules.due.first().map(|(time, _)| *time)
    }

    /// The schedules that are due at `now`, the longest overdue first. O(log n) for each.
    pub fn due_schedules(&self, now: WallTime) -> impl Iterator<Item = PendingSchedule> {
        let due = self.index.schedules.due.iter().take_while(move |(time, _)| *time <= now);
        due.filter_map(|(_, id)| self.pending_schedule(id))
    }

    /// The schedules whose first queued run may start, the oldest run first. O(log n) for each.
    pub fn startable_schedules(&self) -> impl Iterator<Item = PendingSchedule> {
        self.index.schedules.startable.iter().filter_map(|(_, id)| self.pending_schedule(id))
    }

    /// Whether [`State::startable_schedules`] has any.
    pub fn has_startable_run(&self) -> bool {
        !self.index.schedules.startable.is_empty()
    }

    fn pending_schedule(&self, id: &Name) -> Option<PendingSchedule> {
        let record = Arc::clone(self.core.schedules.records.get(id)?);
        Some(PendingSchedule {
            blocking: self.index.schedules.blocking(&record).collect(),
            record,
            restored_at: self.restored_at(),
        })
    }
}

/// An upper bound on the size of a definition's variable-length fields, encoded or in memory.
fn definition_bytes(schedule: &Schedule) -> usize {
    const PARAM_BYTES: usize = 64;
    let cron = match &schedule.timing {
        Timing::Cron(expression) => expression.len(),
        Timing::Every(_) => 0,
    };
    let params: usize = schedule.params.iter().map(|(name, value)| PARAM_BYTES + name.len() + value.len()).sum();
    cron + schedule.timezone.len() + schedule.graph.len() + params
}
