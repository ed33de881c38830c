//! `Schedule`: defines schedules, queues their runs and submits their graphs.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{ContentDigest, GraphNo, LogIndex, Name, Schedule, Span, WallTime};

use super::{Answer, Step};
use crate::command::{Event, GraphSource, Refusal, ScheduleCommand};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{
    Advance, Pause, Queued, Reply, Run, RunKind, RunOutcome, RunRecord, ScheduleEvent, ScheduleRecord, SkipReason,
    Streak, Trigger,
};

/// Maximum length of a failed run's cause in the history, in bytes.
const MAX_CAUSE_BYTES: usize = 512;

impl Step<'_> {
    pub(super) fn schedule_command(&mut self, command: &ScheduleCommand) -> Answer {
        match command {
            #[expect(deprecated, reason = "released commands stay valid")]
            ScheduleCommand::Put(_) | ScheduleCommand::Define { .. } | ScheduleCommand::Trigger { .. } => {
                unreachable!("upgraded to its current form")
            }
            ScheduleCommand::Apply { definition, bundle, expect_within } => {
                self.put_schedule(definition, *bundle, *expect_within)
            }
            ScheduleCommand::Delete(id) => self.delete_schedule(id),
            ScheduleCommand::Pause(id) => self.pause_schedule(id),
            ScheduleCommand::Resume(id) => self.resume_schedule(id),
            ScheduleCommand::TriggerRun { id, request, params, repeats } => {
                self.trigger(id, *request, params, *repeats)
            }
            ScheduleCommand::Backfill { id, version, times } => self.backfill(id, *version, times),
            ScheduleCommand::Advance(advance) => self.advance_schedule(advance),
            ScheduleCommand::Start { id, version, run, graph } => self.start_run(id, *version, *run, graph.as_ref()),
        }
    }

    fn put_schedule(
        &mut self,
        definition: &Arc<Schedule>,
        bundle: Option<ContentDigest>,
        expect_within: Option<Span>,
    ) -> Answer {
        self.check_bundle(bundle)?;
        let (id, version, now) = (&definition.id, self.state.applied().index, self.wall());
        let former_bundle = self.state.schedule(id).and_then(ScheduleRecord::bundle);
        let created = match self.state.schedule(id) {
            Some(record)
                if record.definition == *definition
                    && (former_bundle, record.expect_within) == (bundle, expect_within) =>
            {
                return Ok(Reply::SchedulePut { created: false, changed: false });
            }
            Some(_) => {
                self.change_schedule(id, |record| {
                    record.redefine(Arc::clone(definition), now);
                    (record.version, record.bundle, record.expect_within) = (version, bundle, expect_within);
                });
                false
            }
            None if self.state.schedule_count() >= State::MAX_SCHEDULES => {
                return Err(Refusal::TooManySchedules(State::MAX_SCHEDULES));
            }
            None => {
                let record = ScheduleRecord {
                    bundle,
                    expect_within,
                    ..ScheduleRecord::new(Arc::clone(definition), version, now)
                };
                self.state.index.schedules.insert(&record);
                self.state.core.schedules.records.insert(id.clone(), Arc::new(record));
                true
            }
        };
        self.use_bundle(bundle);
        self.release_bundle(former_bundle);
        self.emit(Event::Schedule { id: id.clone(), change: ScheduleEvent::Applied });
        Ok(Reply::SchedulePut { created, changed: true })
    }

    fn delete_schedule(&mut self, id: &Name) -> Answer {
        let State { core, index, .. } = &mut *self.state;
        let record = core.schedules.records.get(id).ok_or_else(|| Refusal::UnknownSchedule(id.clone()))?;
        let bundle = record.bundle;
        index.schedules.remove(record);
        core.schedules.records.remove(id);
        self.release_bundle(bundle);
        self.emit(Event::Schedule { id: id.clone(), change: ScheduleEvent::Deleted });
        Ok(Reply::Done)
    }

    fn pause_schedule(&mut self, id: &Name) -> Answer {
        let version = self.state.applied().index;
        if self.known_schedule(id)?.pause != Pause::Requested {
            self.change_schedule(id, |record| (record.pause, record.version) = (Pause::Requested, version));
            self.emit(Event::Schedule { id: id.clone(), change: ScheduleEvent::Paused });
        }
        self.record_runs(id, |record| record.skip_queue(SkipReason::Paused));
        Ok(Reply::Done)
    }

    fn resume_schedule(&mut self, id: &Name) -> Answer {
        let (version, now) = (self.state.applied().index, self.wall());
        if self.known_schedule(id)?.is_paused() {
            self.change_schedule(id, |record| {
                (record.pause, record.version) = (Pause::None, version);
                record.resumed_at = record.due_at().filter(|due| *due <= now).map(|_| now);
            });
            self.emit(Event::Schedule { id: id.clone(), change: ScheduleEvent::Resumed });
        }
        Ok(Reply::Done)
    }

    fn trigger(
        &mut self,
        id: &Name,
        request: u64,
        params: &BTreeMap<String, String>,
        repeats: Option<WallTime>,
    ) -> Answer {
        let record = self.known_schedule(id)?;
        // Two people may confirm the same repeat at once.
        let repeat = repeats.and_then(|time| record.repeat_of(time)).filter(|run| {
            record.queue().any(|queued| queued == *run)
                || self.state.graph_named(run.graph_id(&record.definition).as_str()).is_some()
        });
        if let Some(run) = record.triggered_by(request).or(repeat) {
            return Ok(Reply::Triggered { run, new: false });
        }
        ScheduleCommand::check_params(params)?;
        let ahead = record.queued(RunKind::Manual);
        if ahead >= ScheduleRecord::MAX_TRIGGERS {
            return Err(Refusal::ScheduleQueueFull { kind: RunKind::Manual, limit: ScheduleRecord::MAX_TRIGGERS });
        }
        // Two triggers in one millisecond need different graph ids.
        let time = record.triggers.back().map_or(0, |last| last.time.0.saturating_add(1)).max(self.wall().0);
        let run = Run { time: WallTime(time), kind: RunKind::Manual };
        self.change_schedule(id, |record| {
            if record.triggers.len() == ScheduleRecord::MAX_TRIGGERS {
                record.triggers.pop_front();
            }
            record.triggers.push_back(Trigger { request, time: run.time, repeats, has_params: !params.is_empty() });
            record.queue.insert(ahead, Queued { params: params.clone(), ..Queued::alone(run) });
        });
        Ok(Reply::Triggered { run, new: true })
    }

    fn backfill(&mut self, id: &Name, version: LogIndex, times: &[WallTime]) -> Answer {
        let record = self.schedule_at(id, version)?;
        let full = Refusal::ScheduleQueueFull { kind: RunKind::Backfill, limit: ScheduleRecord::MAX_BACKFILL };
        if times.len() > ScheduleRecord::MAX_BACKFILL {
            return Err(full);
        }
        if !times.is_sorted_by(|a, b| a < b) || times.last().is_some_and(|last| *last > self.wall()) {
            return Err(Refusal::InvalidRunTimes);
        }
        let mut new = Vec::new();
        for (position, &time) in times.iter().enumerate() {
            if !record.has_run_for(time) && !self.state.is_taken(&record.definition.run_id(time)) {
                let run = Run { time, kind: RunKind::Backfill };
                new.push(times[..position].last().map_or(Queued::alone(run), |&after| Queued::after(run, after)));
            }
        }
        if record.queued(RunKind::Backfill) + new.len() > ScheduleRecord::MAX_BACKFILL {
            return Err(full);
        }
        let reply = Reply::Backfilled { queued: new.len(), existing: times.len() - new.len() };
        self.change_schedule(id, |record| record.queue.extend(new));
        Ok(reply)
    }

    fn advance_schedule(&mut self, advance: &Advance) -> Answer {
        let id = &advance.id;
        let record = self.schedule_at(id, advance.version)?;
        if record.is_paused() || record.cursor != advance.cursor {
            return Err(Refusal::ScheduleChanged(id.clone()));
        }
        let skipped = advance.skipped.iter().map(|(times, _)| (times.first, times.last));
        let last = (skipped.chain(advance.due.iter().map(|time| (*time, *time))))
            .try_fold(None, |previous, (first, last)| {
                (previous.unwrap_or(record.cursor) < first && first <= last).then_some(Some(last))
            })
            .ok_or(Refusal::InvalidRunTimes)?;
        let is_early = last.is_some_and(|last| last > self.wall());
        if is_early || advance.next.is_some_and(|next| next <= last.unwrap_or(record.cursor)) {
            return Err(Refusal::InvalidRunTimes);
        }
        let blocking: Vec<GraphNo> = self.state.index.schedules.blocking(record).collect();
        self.record_runs(id, |record| record.advance(advance, &blocking));
        Ok(Reply::Done)
    }

    fn start_run(&mut self, id: &Name, version: LogIndex, run: Run, graph: Result<&Arc<[u8]>, &Arc<str>>) -> Answer {
        let record = self.schedule_at(id, version)?;
        if record.startable(self.state.index.schedules.is_running(id)) != Some(run) {
            return Err(Refusal::ScheduleChanged(id.clone()));
        }
        let graph_id = run.graph_id(&record.definition);
        let taken = || format!("the graph id {graph_id} is already in use");
        let submitted = match graph {
            Err(cause) => Err(cause.to_string()),
            Ok(bytes) => match self.submit(&GraphSource::Inline(Arc::clone(bytes))) {
                Ok(Reply::Submitted { graph, new: true }) => Ok(graph),
                Ok(_) | Err(Refusal::GraphConflict(_) | Refusal::IdTaken(_)) => Err(taken()),
                // Use fixed wording: the text is stored, so it must not change when a build rewords its refusals.
                Err(Refusal::UnknownTools(names)) => {
                    let names: Vec<&str> = names.iter().map(Name::as_str).collect();
                    Err(format!("tools without a manifest: {}", names.join(", ")))
                }
                Err(_) => Err("the graph is not valid".to_owned()),
            },
        };
        let outcome = match &submitted {
            Ok(graph) => RunOutcome::Started { graph: *graph, id: graph_id, at: self.wall(), end: None },
            Err(cause) => RunOutcome::Failed(cause[..cause.floor_char_boundary(MAX_CAUSE_BYTES)].into()),
        };
        self.record_runs(id, |record| record.dequeue(outcome));
        if let Ok(graph) = submitted
            && let Some(record) = self.graph_mut(graph)
        {
            record.schedule = Some(id.clone());
            self.update_run(graph);
        }
        Ok(Reply::Done)
    }

    /// Records a scheduled graph's state in its schedule, after the graph has started, finished or been retried. Does
    /// nothing for other graphs.
    pub(super) fn update_run(&mut self, no: GraphNo) {
        let (Some(id), Some(graph)) = (self.state.schedule_of(no).cloned(), self.state.graph(no)) else { return };
        let ended = graph.finished_at.map(|(wall, _)| (graph.state(), wall));
        let State { core, index, .. } = &mut *self.state;
        index.schedules.update(core, &id, no, index.open_attempts.open_of(no) > 0);
        self.change_schedule(&id, |record| {
            for entry in &mut record.history {
                if let RunOutcome::Started { graph, end, .. } = &mut entry.outcome
                    && *graph == no
                {
                    *end = ended;
                }
            }
        });
    }

    /// Lets a schedule start its next run once this finished graph has no open attempt left.
    pub(super) fn release_run(&mut self, no: GraphNo) {
        let has_finished = self.state.graph(no).is_some_and(|graph| graph.finished_at.is_some());
        if has_finished && self.state.index.open_attempts.open_of(no) == 0 {
            self.update_run(no);
        }
    }

    fn known_schedule(&self, id: &Name) -> Result<&ScheduleRecord, Refusal> {
        self.state.schedule(id).ok_or_else(|| Refusal::UnknownSchedule(id.clone()))
    }

    fn schedule_at(&self, id: &Name, version: LogIndex) -> Result<&ScheduleRecord, Refusal> {
        let record = self.known_schedule(id)?;
        if record.version == version { Ok(record) } else { Err(Refusal::ScheduleChanged(id.clone())) }
    }

    /// Changes a schedule, and emits an event for each history entry that the change returns.
    fn record_runs(&mut self, id: &Name, change: impl FnOnce(&mut ScheduleRecord) -> Vec<RunRecord>) {
        for record in self.change_schedule(id, change).unwrap_or_default() {
            self.emit(Event::Schedule { id: id.clone(), change: ScheduleEvent::Run(Box::new(record)) });
        }
    }

    /// Changes a schedule and its index entries.
    pub(super) fn change_schedule<T>(&mut self, id: &Name, change: impl FnOnce(&mut ScheduleRecord) -> T) -> Option<T> {
        let State { core, index, .. } = &mut *self.state;
        let stores_streak = core.follows(Rule::Notifications);
        let record = Arc::make_mut(core.schedules.records.get_mut(id)?);
        index.schedules.remove(record);
        record.digest.clear();
        let result = change(record);
        if !stores_streak {
            record.earlier = Streak::default();
        }
        index.schedules.insert(record);
        Some(result)
    }
}
