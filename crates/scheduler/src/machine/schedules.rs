//! Queries about schedules and notifications.

use std::sync::Arc;

use antfarm_model::{GraphNo, Name, WallTime};

use super::State;
use crate::state::{Outbox, ScheduleRecord};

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

    /// The schedules whose ids sort after `id`.
    #[doc(hidden)]
    pub fn schedules_after(&self, id: &str) -> impl Iterator<Item = &ScheduleRecord> {
        self.core.schedules.records.values_from(move |other| other.as_str() <= id).map(Arc::as_ref)
    }

    /// The notices that wait for their receivers.
    #[doc(hidden)]
    pub fn outbox(&self) -> &Arc<Outbox> {
        &self.core.outbox
    }

    /// The number of schedules.
    pub fn schedule_count(&self) -> usize {
        self.core.schedules.records.len()
    }

    /// The id of the schedule that submitted a graph. The schedule may have been deleted since.
    pub fn schedule_of(&self, graph: GraphNo) -> Option<&Name> {
        self.graph(graph)?.schedule.as_ref()
    }

    /// The unfinished graphs of a schedule, or of a deleted schedule with the same id, in submission order.
    pub fn unfinished_runs(&self, id: &Name) -> impl Iterator<Item = GraphNo> + use<'_> {
        let is_unfinished = |graph: &GraphNo| self.graph(*graph).is_some_and(|graph| graph.finished_at.is_none());
        self.index.schedules.active_of(id).filter(is_unfinished)
    }

    /// The earliest time at which the leader must advance a schedule. O(log n).
    pub fn next_schedule_time(&self) -> Option<WallTime> {
        self.index.schedules.due.first().map(|(time, _)| *time)
    }

    /// Whether [`State::startable_schedules`] yields any schedule.
    #[doc(hidden)]
    pub fn has_startable_run(&self) -> bool {
        !self.index.schedules.startable.is_empty()
    }

    pub(crate) fn check_schedules(&self) {
        assert!(self.core.outbox.is_sound(), "the outbox is bounded, and no receiver is ahead of it");
        for (id, record) in self.core.schedules.records.iter() {
            assert!(record.is_sound(), "schedule {id}: its next time follows its cursor, and its lists are bounded");
        }
    }
}
