//! Schedules as replicated state.
//!
//! ```text
//!  cursor ── Advance ──► queue ── Start ──► graph
//!               │          ▲        │
//!               │  Trigger, Backfill│
//!               └──► history ◄──────┘
//! ```
//!
//! Only the leader evaluates a schedule's timing (`decide/schedule_plan.rs`). Its commands carry the resulting times.

mod health;
mod history;
mod record;

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{Name, Schedule, Timing, WallTime};

use crate::collections::{COUNTERS, SharedMap, allocated, of_map, of_text};
pub use health::{Health, HealthStatus, Reported, Streak};
pub use history::{Advance, Run, RunKind, RunOutcome, RunRecord, RunTotals, ScheduleEvent, SkipReason, Times};
pub use record::ScheduleRecord;
pub(crate) use record::{Next, Pause, Queued, Trigger};

#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Schedules {
    pub(crate) records: SharedMap<Name, Arc<ScheduleRecord>>,
}

impl Schedules {
    /// Pauses all schedules and empties their queues, for a restore.
    pub(crate) fn pause_all(&mut self) {
        for (id, record) in self.records.clone().iter() {
            let pause = if record.is_paused() { record.pause } else { Pause::Restore };
            let mut record = ScheduleRecord { pause, ..ScheduleRecord::clone(record) };
            let earlier = record.earlier;
            record.skip_queue(SkipReason::Restored);
            record.earlier = earlier; // the restored cluster may be below the level that stores a change of it
            self.records.insert(id.clone(), Arc::new(record));
        }
    }

    /// Memory use in bytes. O(schedules).
    pub(crate) fn bytes(&self) -> usize {
        let records: usize = self.records.iter().map(|(_, record)| record.bytes()).sum();
        records + self.records.bytes()
    }
}

impl ScheduleRecord {
    /// An upper bound on the size of parameters' names and values, encoded or in memory.
    pub(crate) fn params_bytes(params: &BTreeMap<String, String>) -> usize {
        const PARAM_BYTES: usize = 64;
        params.iter().map(|(name, value)| PARAM_BYTES + name.len() + value.len()).sum()
    }

    fn bytes(&self) -> usize {
        let definition = allocated(COUNTERS + size_of::<Schedule>()) + definition_bytes(&self.definition);
        let texts = self.history.iter().map(|record| match &record.outcome {
            RunOutcome::Started { id, .. } => of_text(id.as_str()),
            RunOutcome::Failed(cause) => of_text(cause),
            RunOutcome::Skipped(_) => 0,
        });
        let params = self.queue.iter().map(|queued| &queued.params).filter(|params| !params.is_empty());
        allocated(COUNTERS + size_of::<Self>())
            + params.map(|params| of_map(params) + Self::params_bytes(params)).sum::<usize>()
            + definition
            + texts.sum::<usize>()
            + allocated(self.history.capacity() * size_of::<RunRecord>())
            + allocated(self.queue.capacity() * size_of::<Queued>())
            + allocated(self.triggers.capacity() * size_of::<Trigger>())
            + allocated(self.covered.capacity() * size_of::<(WallTime, WallTime)>())
    }

    pub(crate) fn is_sound(&self) -> bool {
        !matches!(self.next, Next::At(next) if next <= self.cursor)
            && self.queued(RunKind::Scheduled) <= Self::MAX_QUEUED
            && self.queued(RunKind::Backfill) <= Self::MAX_BACKFILL
            && self.queued(RunKind::Manual).max(self.triggers.len()) <= Self::MAX_TRIGGERS
            && self.queue.iter().all(|queued| Self::params_bytes(&queued.params) <= Self::MAX_PARAMS_BYTES)
            && self.history.len() <= Self::MAX_HISTORY
            && self.covered.len() <= Self::MAX_COVERED
    }
}

/// An upper bound on the size of a definition's variable-length fields, encoded or in memory.
pub(crate) fn definition_bytes(schedule: &Schedule) -> usize {
    let cron = match &schedule.timing {
        Timing::Cron(expression) => expression.len(),
        Timing::Every(_) => 0,
    };
    cron + schedule.timezone.len() + schedule.graph.len() + ScheduleRecord::params_bytes(&schedule.params)
}
