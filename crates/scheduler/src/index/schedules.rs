//! The schedules that are due or can start a run.

use std::collections::BTreeSet;

use antfarm_model::{GraphNo, Name, Overlap, WallTime};

use crate::collections::of_set;
use crate::state::{Core, ScheduleRecord};

#[derive(Debug, Default, PartialEq)]
pub(crate) struct ScheduleIndex {
    /// The schedules that are not paused, by the time at which they must be advanced.
    pub(crate) due: BTreeSet<(WallTime, Name)>,
    /// The schedules whose first queued run may start, by that run's time.
    pub(crate) startable: BTreeSet<(WallTime, Name)>,
    /// The graphs that block other runs of their schedule: unfinished graphs and, from feature level 3, graphs with
    /// open attempts.
    active: BTreeSet<(Name, GraphNo)>,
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

    /// Records whether a schedule's graph is active. The caller must then `remove` and `insert` the schedule.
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
