//! Runs tasks within the entry's work budget, and leaves the rest in the backlog.
//!
//! The costs decide where an entry stops, so all replicas must agree on them: changing a cost needs a new feature
//! level. A cost must never depend on anything that differs after a snapshot is loaded, such as shared chunks or stale
//! timers.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use antfarm_model::GraphNo;

use super::Step;
use crate::command::{Command, FlowCommand};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{Reply, Shape, Task};

/// Costs in work units. Updating one dependency count costs one unit.
pub(super) mod cost {
    /// The cost of one iteration of a task.
    pub(in crate::apply) const STEP: usize = 2;
    /// The cost of changing the state of a range of instances, including the event and the queue entry.
    pub(in crate::apply) const TRANSITION: usize = 16;
    /// The cost of emitting the event for a node that is ready on submission.
    pub(in crate::apply) const EVENT: usize = 4;
    /// The cost of firing a timer, moving a bucket of the ready queues, or switching to another graph.
    pub(in crate::apply) const MOVE: usize = 32;
    /// How many bytes of JSON can be scanned, or identical instances changed, per work unit.
    pub(in crate::apply) const BULK: usize = 8;
}

/// In each turn, a graph gets `1 / SLICES` of the work budget.
const SLICES: u32 = 8;

/// Maximum number of edges or instances that one iteration handles.
const MAX_BATCH: u32 = 256;

#[derive(Default)]
pub(super) struct Work {
    pub(super) spent: u64,
    /// The value of `spent` at which the current phase ends.
    limit: u64,
    /// The tasks of the graph that is being worked on.
    tasks: VecDeque<Task>,
    running: bool,
    /// Tasks to append to their graphs' backlogs.
    deferred: Vec<(GraphNo, Task)>,
    /// The graphs whose tasks all stay in the backlog during this entry.
    skipped: BTreeSet<GraphNo>,
}

impl Step<'_> {
    pub(super) fn set_work_budget(&mut self, units: u32) -> Reply {
        self.state.core.backlog.budget = units.clamp(1, State::DEFAULT_WORK_BUDGET);
        Reply::Done
    }

    pub(super) fn is_budgeted(&self) -> bool {
        self.state.follows(Rule::WorkBudget)
    }

    /// Starts a phase of the entry (timers, commands or backlog) with a full work budget.
    pub(super) fn begin_phase(&mut self) {
        self.work.limit = self.limit_after(self.state.core.backlog.budget);
    }

    fn limit_after(&self, units: u32) -> u64 {
        if self.is_budgeted() { self.work.spent + u64::from(units) } else { u64::MAX }
    }

    pub(super) fn can_afford(&self, units: usize) -> bool {
        self.work.spent + units as u64 <= self.work.limit
    }

    pub(super) fn charge(&mut self, units: usize) {
        self.work.spent += units as u64;
    }

    pub(super) fn batch_size(&self) -> u32 {
        self.state.core.backlog.budget.div_ceil(SLICES).min(MAX_BATCH)
    }

    /// Runs tasks in order, now or in later entries. If called from a task, the new tasks run before that task
    /// continues. Otherwise they run after the graph's backlog. Either way, the order is the same as with direct
    /// recursion and no budget.
    pub(super) fn spawn<const N: usize>(&mut self, graph: GraphNo, tasks: [Option<Task>; N]) {
        let tasks = tasks.into_iter().flatten();
        if self.work.running {
            tasks.rev().for_each(|task| self.run_next(task));
        } else if let Some(backlog) = self.state.core.backlog.tasks.get_mut(&graph) {
            Arc::make_mut(backlog).extend(tasks);
        } else {
            self.work.tasks.extend(tasks);
            self.run_slice(graph);
        }
    }

    /// Puts a task at the front of the current graph's queue. The task added last runs first, so a task must add its
    /// own continuation before its subtasks.
    pub(super) fn run_next(&mut self, task: Task) {
        self.work.tasks.push_front(task);
    }

    /// Appends a task to its graph's queue without running any task. For callers in the middle of a change, where the
    /// state is not yet consistent.
    pub(super) fn defer(&mut self, graph: GraphNo, task: Task) {
        if self.work.running {
            self.work.tasks.push_back(task);
        } else if self.is_active(graph) {
            self.work.deferred.push((graph, task));
        }
    }

    /// Puts a task ahead of its graph's backlog, without running it.
    pub(super) fn put_first(&mut self, graph: GraphNo, task: Task) {
        Arc::make_mut(self.state.core.backlog.tasks.entry(graph).or_default()).push_front(task);
    }

    /// A `Defer` covers its whole entry, including the timers and the commands before it.
    pub(super) fn note_deferred_graphs(&mut self, commands: &[Command]) {
        for command in commands {
            if let Command::Flow(flow) = command
                && let FlowCommand::Defer { graphs } = &**flow
                && self.state.follows(Rule::MemoryBudget)
            {
                self.work.skipped.extend(graphs);
            }
        }
    }

    pub(super) fn store_deferred(&mut self) {
        for (graph, task) in std::mem::take(&mut self.work.deferred) {
            Arc::make_mut(self.state.core.backlog.tasks.entry(graph).or_default()).push_back(task);
        }
    }

    pub(super) fn drop_tasks(&mut self, graph: GraphNo) {
        self.store_deferred();
        if let Some(tasks) = self.state.core.backlog.tasks.remove(&graph) {
            self.state.garbage.discard(tasks.len(), tasks);
        }
    }

    /// Serves the graphs in the backlog round robin until the budget is spent.
    pub(super) fn run_backlog(&mut self) {
        self.store_deferred();
        while self.can_afford(1)
            && let Some((graph, tasks)) = self.state.core.backlog.take_next(&self.work.skipped)
        {
            self.work.tasks = tasks;
            self.run_slice(graph);
            self.charge(cost::MOVE);
        }
    }

    fn run_slice(&mut self, graph: GraphNo) {
        if self.work.tasks.is_empty() {
            return;
        }
        let shape = self.shape(graph).expect("only existing graphs have tasks");
        let limit = self.work.limit.min(self.limit_after(self.state.core.backlog.budget.div_ceil(SLICES)));
        let limit = if self.work.skipped.contains(&graph) { 0 } else { limit };
        self.work.running = true;
        while self.work.spent < limit
            && let Some(task) = self.work.tasks.pop_front()
        {
            self.charge(cost::STEP);
            self.run(graph, &shape, task);
        }
        self.work.running = false;
        self.finish_graph(graph);
        if !self.work.tasks.is_empty() {
            let left = std::mem::take(&mut self.work.tasks);
            if self.is_active(graph) {
                self.state.core.backlog.tasks.insert(graph, Arc::new(left));
            } else {
                self.state.garbage.discard(left.len(), left);
            }
        }
    }

    /// Runs one iteration of a task. A task whose position is out of range is complete.
    fn run(&mut self, graph: GraphNo, shape: &Shape, task: Task) {
        match task {
            Task::Roots { next } => self.resolve_root(graph, shape, next),
            Task::Schedule { next, end } => self.fire_scheduled(graph, shape, next, end),
            Task::Deadline { kind, next } => self.expire_kind(graph, shape, kind, next),
            Task::Settle { settled, next } => self.settle_successors(graph, shape, settled, next),
            Task::Release { settled, next } => self.release_successor(graph, shape, settled, next),
            Task::CheckArguments { node, next, bytes } => self.check_arguments(graph, shape, node, next, bytes),
            Task::Sweep { node, next, change } => self.sweep(graph, node, next, change),
            Task::SkipDependents { node, index, only_results } => {
                self.skip_dependents(graph, shape, node, index, only_results);
            }
            Task::Skip { node, edges, only_results, next } => {
                self.skip_successor(graph, shape, node, edges, only_results, next);
            }
            Task::CheckItems { node, next, bytes } => self.check_item(graph, node, next, bytes),
            Task::OpenGate { node, next } => self.pass_gate(graph, shape, node, next),
            Task::Halt { next } => self.halt_node(graph, shape, next),
        }
    }
}
