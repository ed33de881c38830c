//! Work that did not fit into an entry's budget, stored for later entries to continue.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo};

use crate::collections::{allocated, of_map};

/// The unfinished tasks of all graphs. Empty at feature level 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Backlog {
    /// The work budget of each phase of an entry: timers, commands and backlog.
    pub(crate) budget: u32,
    /// The graph that was served last. The round robin continues after it.
    pub(crate) served: GraphNo,
    /// Each graph's tasks, in execution order. No queue is empty, and a stopped graph has no queue.
    pub(crate) tasks: BTreeMap<GraphNo, Arc<VecDeque<Task>>>,
}

/// A resumable loop over a part of one graph. `next` is the position at which it continues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Task {
    /// Resolves the nodes that have no dependencies.
    Roots { next: u32 },
    /// Fires a range of the graph's deadlines and `not_before` times.
    Schedule { next: u32, end: u32 },
    /// Expires the nodes that share the `Kind` at index `kind`. They all have the same deadline.
    Deadline { kind: u32, next: u32 },
    /// Decrements the dependency counts of a settled instance's successors, then continues as `Release`.
    Settle { settled: Settled, next: u32 },
    /// Resolves the successors whose dependency count has reached zero.
    Release { settled: Settled, next: u32 },
    /// Checks the references of a node. `bytes` is the length of the values found so far.
    CheckArguments { node: NodeNo, next: u32, bytes: u32 },
    /// Applies a state change to all instances of a node.
    Sweep { node: NodeNo, next: u32, change: Change },
    /// Starts skipping the dependents of an instance that has no result.
    SkipDependents { node: NodeNo, index: u32, only_results: bool },
    /// Skips the successors that `edges` selects and their descendants, depth first. `next` counts from the end of the
    /// successor list.
    Skip { node: NodeNo, edges: Edges, only_results: bool, next: u32 },
    /// Checks the arguments of each instance of a `for_each` node. `bytes` is the length of the arguments without the
    /// items.
    CheckItems { node: NodeNo, next: u32, bytes: u32 },
    /// Notifies a node's successors that its gate has opened.
    OpenGate { node: NodeNo, next: u32 },
    /// Skips the nodes of a failing graph, except the handlers (see `Shape::is_handler`).
    Halt { next: u32 },
}

/// An instance that has stopped blocking its successors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Settled {
    pub(crate) node: NodeNo,
    pub(crate) index: u32,
    /// Whether this was the last instance of the node that blocked successors.
    pub(crate) last: bool,
    pub(crate) with_result: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    Ready,
    Fail(Arc<str>),
    Skip,
    Expire,
    /// Like `Skip`, but also skips ready instances.
    Halt,
}

/// Selects a node's successors: all of them, those that wait for the whole node, or those that wait for one instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edges {
    Any,
    WholeNode,
    Instance(u32),
}

/// Records which work a graph has already done, so that the work need not be repeated.
///
/// Repeating the work would only waste budget. Feature level 1 has no budget and does not store this record, so
/// replicas may have different checkpoints at that level. Raising the level resets all checkpoints.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Checkpoint {
    /// How many of the graph's deadlines and `not_before` times have fired or are queued in a task.
    pub(crate) fired: u32,
    /// Array nodes whose successors have already been skipped, each with the `only_results` value that was used. Only
    /// nodes with many successors are recorded.
    pub(crate) skipped: BTreeSet<(NodeNo, bool)>,
}

impl Default for Backlog {
    fn default() -> Self {
        Self { budget: Self::DEFAULT_BUDGET, served: GraphNo(0), tasks: BTreeMap::new() }
    }
}

impl Backlog {
    pub(crate) const DEFAULT_BUDGET: u32 = 1 << 17;

    /// Removes and returns the tasks of the next graph in the round robin.
    pub(crate) fn take_next(&mut self, skipped: &BTreeSet<GraphNo>) -> Option<(GraphNo, VecDeque<Task>)> {
        let later = self.tasks.range(GraphNo(self.served.0.saturating_add(1))..);
        self.served = *later.chain(&self.tasks).find(|(graph, _)| !skipped.contains(graph))?.0;
        Some((self.served, Arc::unwrap_or_clone(self.tasks.remove(&self.served)?)))
    }

    pub(crate) fn bytes(&self) -> usize {
        let queues = self.tasks.values().map(|tasks| allocated(tasks.capacity() * size_of::<Task>()));
        of_map(&self.tasks) + queues.sum::<usize>()
    }
}
