//! The context for applying one entry: record accessors, and updates that keep records and indexes consistent.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{Elapsed, Fence, ForagerNo, GraphNo, Incarnation, Name, ToolNo, WallTime};
use antfarm_planted::{Bug, noise, planted};

use super::draft::Drafts;
use super::work::{Work, cost};
use crate::command::{Event, Refusal};
use crate::index::{Timer, Wait};
use crate::machine::State;
use crate::state::{
    Attempt, AttemptId, AttemptTimes, Attempts, CancelReason, ClosedAttempt, Ending, Forager, ForagerRecord,
    GraphRecord, Instance, InstanceId, InstanceState, Instances, OpenAttempt, Shape, Stage,
};

/// The context for applying one log entry.
pub(super) struct Step<'a> {
    pub(super) state: &'a mut State,
    pub(super) drafts: &'a mut Drafts,
    pub(super) work: Work,
    /// The author of the command that is being applied.
    pub(super) author: Option<Name>,
    /// The author of the next command.
    pub(super) next_author: Option<Name>,
    pub(super) guarded: Option<super::request::Guarded>,
    pub(super) events: Vec<Event>,
    /// Foragers whose index entries `finish` must refresh.
    changed: Vec<ForagerNo>,
    /// Tools whose limit usage has changed, so that `finish` must refresh their index entries.
    pub(super) metered_tools: BTreeSet<ToolNo>,
    pub(super) metered_graphs: BTreeSet<GraphNo>,
    /// The graphs that [`Step::announce`] has emitted an event for.
    pub(super) announced: BTreeSet<GraphNo>,
    /// The approvals that this entry has reached.
    pub(super) asked: Vec<Instances>,
}

impl<'a> Step<'a> {
    pub(super) fn new(state: &'a mut State, drafts: &'a mut Drafts) -> Self {
        let (work, guarded, events, changed, metered_tools, metered_graphs, announced) = Default::default();
        Self {
            state,
            drafts,
            work,
            author: None,
            next_author: None,
            guarded,
            events,
            changed,
            metered_tools,
            metered_graphs,
            announced,
            asked: Vec::new(),
        }
    }

    /// Applies one command. If the previous command named an author, wraps this command's events in [`Event::Author`]
    /// markers.
    pub(super) fn attributed<T>(&mut self, apply: impl FnOnce(&mut Self) -> T) -> T {
        let Some(author) = self.next_author.take() else { return apply(self) };
        self.author = Some(author.clone());
        self.events.push(Event::Author(Some(author)));
        let answer = apply(self);
        self.author = None;
        if self.events.pop_if(|last| matches!(last, Event::Author(_))).is_none() {
            self.events.push(Event::Author(None));
        }
        answer
    }

    /// Refreshes the indexes that only decisions and dispatch read, and returns the entry's events.
    pub(super) fn finish(mut self) -> Vec<Event> {
        self.store_deferred();
        let State { core, index, garbage, last_work, total_work, .. } = self.state;
        *last_work = self.work.spent;
        *total_work += self.work.spent;
        self.changed.sort_unstable();
        self.changed.dedup();
        for forager in self.changed.iter().filter_map(|forager| core.foragers.get(forager)) {
            index.refresh_forager(forager, core.applied.index);
        }
        index.ready.advance((core.backlog.budget as usize).div_ceil(cost::MOVE), garbage);
        index.refresh_limits(core, self.metered_tools, self.metered_graphs);
        self.events
    }

    pub(super) fn wall(&self) -> WallTime {
        self.state.core.wall
    }

    pub(super) fn elapsed(&self) -> Elapsed {
        self.state.core.elapsed
    }

    /// The fence of every attempt that this entry opens.
    pub(super) fn fence(&self) -> Fence {
        self.state.fence(self.state.core.applied.index)
    }

    /// Emits an event, or merges it into the previous event if both report the same transition of adjacent instances.
    pub(super) fn emit(&mut self, event: Event) {
        if let (
            Some(Event::Instances { instances: last, from: last_from, state: last_state, attempt: last_attempt }),
            Event::Instances { instances, from, state, attempt },
        ) = (self.events.last_mut(), &event)
            && (&*last_from, &*last_state, &*last_attempt) == (from, state, attempt)
            && last.join(instances)
        {
            return;
        }
        self.events.push(event);
    }

    // Access to graphs and instances.

    pub(super) fn graph(&self, graph: GraphNo) -> Result<&GraphRecord, Refusal> {
        self.state.graph(graph).ok_or(Refusal::UnknownGraph)
    }

    pub(super) fn graph_mut(&mut self, graph: GraphNo) -> Option<&mut GraphRecord> {
        self.state.core.graphs.get_mut(&graph).map(Arc::make_mut)
    }

    /// The immutable part of a graph, as a handle that stays usable while the graph is modified.
    pub(super) fn shape(&self, graph: GraphNo) -> Option<Arc<Shape>> {
        self.state.core.graphs.get(&graph).map(|graph| Arc::clone(&graph.shape))
    }

    /// The shape of the graph, after checking that these instances exist.
    pub(super) fn shape_with(&self, instances: &Instances) -> Result<Arc<Shape>, Refusal> {
        let graph = self.graph(instances.graph)?;
        if graph.contains(instances) { Ok(Arc::clone(&graph.shape)) } else { Err(Refusal::UnknownInstance) }
    }

    pub(super) fn instance(&self, id: InstanceId) -> Option<&Instance> {
        self.state.graph(id.graph)?.instance(id.node, id.index)
    }

    pub(super) fn instance_mut(&mut self, id: InstanceId) -> Option<&mut Instance> {
        self.graph_mut(id.graph)?.instance_mut(id)
    }

    /// The number of attempts at the start of the range that can be handled in bulk, because they and their instances
    /// are identical. Returns 1 if the first attempt is not open on the forager. O(result).
    pub(super) fn count_equal(&self, attempts: &Attempts, forager: ForagerNo) -> u32 {
        if attempts.instances.len == 1 {
            return 1;
        }
        let Some(mut open) = self.state.forager(forager).and_then(|it| it.attempts_from(attempts.first())) else {
            return 1;
        };
        let Some((_, first)) = open.clone().next() else { return 1 };
        let Some(graph) = self.state.graph(attempts.instances.graph) else { return 1 };
        let Some((all, positions)) = graph.locate(&attempts.instances) else { return 1 };
        let is_equal = |id: &AttemptId| open.find(|(next, _)| *next >= id) == Some((id, first));
        all.equal(positions).zip(attempts.iter().take_while(is_equal)).fold(0, |number, _| number + 1)
    }

    /// Moves an instance to another state.
    pub(super) fn set(&mut self, id: InstanceId, next: InstanceState, attempt: Option<(ForagerNo, Fence)>) {
        self.set_equal(&Instances::one(id), next, attempt, |_| {});
    }

    /// Moves identical instances to `next`, applies `change` to them, updates the counts and the ready queue, and emits
    /// an event. Does nothing if they are already in that state.
    pub(super) fn set_equal(
        &mut self,
        instances: &Instances,
        next: InstanceState,
        attempt: Option<(ForagerNo, Fence)>,
        change: impl FnOnce(&mut Instance),
    ) {
        let State { core, index, .. } = &mut *self.state;
        let Some(graph) = core.graphs.get_mut(&instances.graph).map(Arc::make_mut) else { return };
        let Some(before) = graph.instance(instances.node, instances.start).map(|first| first.state) else { return };
        if before == next {
            return;
        }
        assert!(before.may_become(next), "{instances:?}: {before} must not become {next}");
        let has_failed = matches!(next, InstanceState::Failed | InstanceState::Expired);
        let stage =
            if has_failed && graph.shape.options(instances.node).optional { Stage::Tolerated } else { Stage::None };
        if has_failed {
            graph.note_failure(instances, next);
        }
        graph.change_equal(instances, |instance| {
            instance.state = next;
            index.waits.shift(instances, std::mem::replace(&mut instance.stage, stage), stage);
            if next != InstanceState::Waiting && instance.held_until.is_some() {
                instance.history_mut().held_until = None;
            }
            change(instance);
        });
        graph.counts.shift(before, next, instances.len);
        if before == InstanceState::Ready {
            index.ready.take(&graph.shape, instances);
        } else if before == InstanceState::NeedsDecision {
            index.waits.take(Wait::Decision, instances);
        }
        if next == InstanceState::Ready {
            index.ready.add(&graph.shape, *instances);
        } else if next == InstanceState::NeedsDecision {
            index.waits.add(Wait::Decision, instances);
        }
        let has_gates = graph.shape.has_conditions();
        self.emit(Event::Instances { instances: *instances, from: before, state: next, attempt });
        if [before, next].contains(&InstanceState::NeedsDecision) {
            self.recount_unproven(instances);
        }
        if has_gates {
            self.note_if_ended(instances);
        }
    }

    /// Moves waiting instances to `next` in bulk if none of them has a history. Returns whether it did. O(chunks).
    pub(super) fn set_untouched(&mut self, instances: Instances, next: InstanceState) -> bool {
        let State { core, index, .. } = &mut *self.state;
        let Some(graph) = core.graphs.get_mut(&instances.graph).map(Arc::make_mut) else { return false };
        let Some((all, positions)) = graph.locate_mut(&instances) else { return false };
        let from = InstanceState::Waiting;
        if !all.replace(positions, &Instance::new(from), &Instance::new(next)) {
            return false;
        }
        graph.counts.shift(from, next, instances.len);
        if next == InstanceState::Ready {
            index.ready.add(&graph.shape, instances);
        }
        self.emit(Event::Instances { instances, from, state: next, attempt: None });
        self.note_if_ended(&instances);
        true
    }

    // Access to foragers.

    pub(super) fn forager(&self, forager: ForagerNo) -> Result<&Forager, Refusal> {
        self.state.forager(forager).ok_or(Refusal::UnknownForager)
    }

    /// The forager, if `incarnation` is its current one.
    pub(super) fn incarnation(&self, forager: ForagerNo, incarnation: Incarnation) -> Result<&Forager, Refusal> {
        let record = self.forager(forager)?;
        if record.incarnation == incarnation { Ok(record) } else { Err(Refusal::StaleIncarnation) }
    }

    /// Modifies a forager, queues its index refresh, and emits an event if its state changes.
    pub(super) fn change_forager<T>(
        &mut self,
        forager: ForagerNo,
        change: impl FnOnce(&mut ForagerRecord) -> T,
    ) -> Option<T> {
        let record = Arc::make_mut(self.state.core.foragers.get_mut(&forager)?);
        let state = record.state();
        let result = change(record);
        let now = record.state();
        if self.changed.last() != Some(&forager) {
            self.changed.push(forager);
        }
        if now != state {
            self.emit(Event::Forager { forager, state: now });
        }
        Some(result)
    }

    // Opening, closing and cancelling attempts.

    /// Opens attempts for identical instances. The caller has checked the assignment, and allocated its resources.
    pub(super) fn open(&mut self, attempts: &Attempts, forager: ForagerNo, shape: &Shape) {
        let Attempts { instances, fence } = attempts;
        let class = shape.tool(instances.node).class.index();
        let assigned_at = self.elapsed();
        let epoch = self.state.epoch(self.state.core.applied.term);
        let times = AttemptTimes { assigned_at: self.wall(), started_at: None };
        self.state.index.open_attempts.open(instances.graph, class, forager, instances.len);
        self.meter_open(shape, instances);
        self.change_forager(forager, |record| {
            let incarnation = record.incarnation;
            let attempt = Attempt { incarnation, epoch, assigned_at, started_at: None, cancel: None, times };
            record.open[class].extend(attempts.iter().map(|id| (id, attempt)));
        });
        self.set_equal(instances, InstanceState::Assigned, Some((forager, *fence)), |instance| {
            let history = instance.history_mut();
            history.open.reserve_exact(1);
            history.open.push(OpenAttempt { fence: *fence, forager });
            history.attempts += 1;
        });
    }

    /// Closes identical attempts that are open on `forager`, and records how they ended. Returns their common record.
    pub(super) fn close(
        &mut self,
        attempts: &Attempts,
        forager: ForagerNo,
        how: impl FnOnce(&Attempt) -> (Ending, Option<Arc<str>>),
    ) -> Option<Attempt> {
        let Attempts { instances, fence } = *attempts;
        let attempt =
            self.change_forager(forager, |record| attempts.iter().filter_map(|id| record.remove_attempt(&id)).last())??;
        let shape = self.shape(instances.graph)?;
        let class = shape.tool(instances.node).class.index();
        self.state.index.open_attempts.close(instances.graph, class, forager, instances.len);
        self.meter_close(&shape, &instances);
        if let Some(request) = shape.request(instances.node) {
            self.state.index.allocations.release(forager, &request, instances.len);
        }
        let (ending, message) = how(&attempt);
        if let Some(started_at) = attempt.started_at {
            let timeout_at = started_at.plus(shape.timeout(instances.node));
            attempts.iter().for_each(|id| self.state.index.timers.cancel_elapsed(timeout_at, Timer::Timeout(id)));
        } else {
            self.meter_start(&shape, &instances, !matches!(ending, Ending::Rejected(_) | Ending::Returned));
        }
        let closed_at = if planted(Bug::ClockInApply) { WallTime(noise()) } else { self.wall() };
        let Attempt { epoch, times, .. } = attempt;
        let closed = ClosedAttempt { fence, forager, epoch, times, closed_at, ending, message, decided: None };
        if let Some(graph) = self.graph_mut(instances.graph) {
            graph.change_equal(&instances, |instance| {
                let history = instance.history_mut();
                history.open.retain(|open| open.fence != fence);
                history.open.shrink_to_fit();
                history.remember(closed);
            });
        }
        if shape.has_conditions() {
            self.note_if_ended(&instances);
        }
        self.release_run(instances.graph);
        Some(attempt)
    }

    /// Marks an open attempt for cancellation. If it is already marked, the first reason is kept.
    pub(super) fn cancel_attempt(&mut self, id: AttemptId, forager: ForagerNo, reason: CancelReason) {
        self.change_forager(forager, |record| {
            if let Some(attempt) = record.attempt_mut(&id) {
                attempt.cancel.get_or_insert(reason);
            }
        });
    }
}
