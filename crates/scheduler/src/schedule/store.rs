//! All schedules, and the indexes derived from them.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{GraphNo, Name, Overlap, Schedule, WallTime};

use super::history::{RunKind, RunOutcome, RunRecord, SkipReason};
use super::record::{Next, Pause, Queued, ScheduleRecord};
use crate::memory::{COUNTERS, allocated, of_set, of_text};
use crate::shared_map::SharedMap;
use crate::state::{Core, State};

#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Schedules {
    pub(crate) records: SharedMap<Name, Arc<ScheduleRecord>>,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct ScheduleIndex {
    /// The schedules that are not paused, by the time at which they must be advanced.
    pub(super) due: BTreeSet<(WallTime, Name)>,
    /// The schedules whose first queued run may start, by that run's time.
    pub(super) startable: BTreeSet<(WallTime, Name)>,
    /// The graphs that hold back other runs: unfinished ones and, from feature level 3, those with open attempts.
    active: BTreeSet<(Name, GraphNo)>,
}

impl Schedules {
    /// Pauses all schedules and empties their queues, for a restore.
    pub(crate) fn pause_all(&mut self) {
        for (id, record) in self.records.clone().iter() {
            let pause = if record.is_paused() { record.pause } else { Pause::Restore };
            let mut record = ScheduleRecord { pause, ..ScheduleRecord::clone(record) };
            record.skip_queue(SkipReason::Restored);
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
    fn bytes(&self) -> usize {
        let definition = allocated(COUNTERS + size_of::<Schedule>()) + super::definition_bytes(&self.definition);
        let texts = self.history.iter().map(|record| match &record.outcome {
            RunOutcome::Started { id, .. } => of_text(id.as_str()),
            RunOutcome::Failed(cause) => of_text(cause),
            RunOutcome::Skipped(_) => 0,
        });
        allocated(COUNTERS + size_of::<Self>())
            + definition
            + texts.sum::<usize>()
            + allocated(self.history.capacity() * size_of::<RunRecord>())
            + allocated(self.queue.capacity() * size_of::<Queued>())
            + allocated((self.triggers.capacity() + self.covered.capacity()) * size_of::<(WallTime, WallTime)>())
    }

    pub(crate) fn is_sound(&self) -> bool {
        !matches!(self.next, Next::At(next) if next <= self.cursor)
            && self.queued(RunKind::Scheduled) <= Self::MAX_QUEUED
            && self.queued(RunKind::Backfill) <= Self::MAX_BACKFILL
            && self.queued(RunKind::Manual).max(self.triggers.len()) <= Self::MAX_TRIGGERS
            && self.history.len() <= Self::MAX_HISTORY
            && self.covered.len() <= Self::MAX_COVERED
    }
}

impl ScheduleIndex {
    pub(crate) fn rebuild(core: &Core, has_attempts: impl Fn(GraphNo) -> bool) -> Self {
        let mut index = Self::default();
        for graph in core.graphs.values() {
            graph.schedule.iter().for_each(|id| index.update(core, id, graph.no, has_attempts(graph.no)));
        }
        core.schedules.records.iter().for_each(|(_, record)| index.insert(record));
        index
    }

    pub(crate) fn insert(&mut self, record: &ScheduleRecord) {
        let id = &record.definition.id;
        self.due.extend(record.due_at().filter(|_| !record.is_paused()).map(|time| (time, id.clone())));
        self.startable.extend(record.startable(self.is_running(id)).map(|run| (run.time, id.clone())));
    }

    pub(crate) fn remove(&mut self, record: &ScheduleRecord) {
        let id = &record.definition.id;
        if let Some(time) = record.due_at() {
            self.due.remove(&(time, id.clone()));
        }
        if let Some(run) = record.queue().next() {
            self.startable.remove(&(run.time, id.clone()));
        }
    }

    /// Records whether a schedule's graph is active. The caller must then index the schedule again.
    pub(crate) fn update(&mut self, core: &Core, id: &Name, graph: GraphNo, has_attempts: bool) {
        let is_unfinished = core.graphs.get(&graph).is_some_and(|graph| graph.finished_at.is_none());
        if is_unfinished || (has_attempts && core.counts_lingering()) {
            self.active.insert((id.clone(), graph));
        } else {
            self.active.remove(&(id.clone(), graph));
        }
    }

    pub(crate) fn active_of(&self, id: &Name) -> impl Iterator<Item = GraphNo> + use<'_> {
        self.active.range((id.clone(), GraphNo(0))..=(id.clone(), GraphNo(u64::MAX))).map(|(_, graph)| *graph)
    }

    pub(crate) fn is_running(&self, id: &Name) -> bool {
        self.active_of(id).next().is_some()
    }

    /// The active graphs that a schedule's next run must not overlap, in order.
    pub(crate) fn blocking(&self, record: &ScheduleRecord) -> impl Iterator<Item = GraphNo> + use<'_> {
        let excludes = record.definition.overlap != Overlap::Allow;
        self.active_of(&record.definition.id).take_while(move |_| excludes)
    }

    pub(crate) fn bytes(&self) -> usize {
        of_set(&self.due) + of_set(&self.startable) + of_set(&self.active)
    }
}

impl State {
    pub(crate) fn check_schedules(&self) {
        for (id, record) in self.core.schedules.records.iter() {
            assert!(record.is_sound(), "schedule {id}: its next time follows its cursor, and its lists are bounded");
        }
    }
}
