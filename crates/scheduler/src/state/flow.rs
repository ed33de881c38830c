//! The state that conditions, sub-graphs, approvals and clean-up add to a graph.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{Dependency, Name, NodeNo, OnDeadline, WallTime};
use antfarm_planted::{Bug, planted};

use super::{Child, GraphPhase, GraphRecord, Instance, InstanceState, Instances};

/// Refines the state of an instance. Every change of the state resets it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Stage {
    /// The state says everything.
    #[default]
    None,
    /// `waiting`: for the leader's verdict on the instance's item.
    Evaluating,
    /// `waiting`: for the leader to start the instance's child.
    Starting,
    /// `waiting`: for the instance's child to end.
    InChild,
    /// `waiting`: for an answer.
    Asking,
    /// `skipped`: the condition is false for the instance's item.
    Filtered,
    /// `failed` or `expired`: the node is optional, so its successors run.
    Tolerated,
}

/// How far the evaluation of a node's `if` is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ConditionState {
    /// The node has no condition, still waits for its dependencies, or the evaluation failed.
    #[default]
    Unknown,
    /// The node waits for the leader's verdict.
    Evaluating,
    /// The verdict.
    Known(bool),
    /// Each item gets its own verdict.
    PerItem {
        /// The length of the node's arguments without the item.
        bytes: u32,
    },
}

/// The progress of a child.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct ChildProgress {
    /// The number of its nodes whose gates are closed. The child ends when there is none.
    pub(crate) pending: u32,
    /// Its first instance that failed or expired without being optional.
    pub(crate) failure: Option<(NodeNo, u32)>,
    /// Whether its own `fail_graph` policy has halted it.
    pub(crate) halted: bool,
    /// Its next deadline or `not_before` time.
    pub(crate) next_time: Option<WallTime>,
}

/// The answer to an approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApprovalAnswer {
    /// The node's result as JSON, or `None` for a rejection.
    pub value: Option<Arc<str>>,
    /// Who answered, in the request's own words.
    pub by: Arc<str>,
    /// The name of the request's token.
    pub token: Option<Name>,
    /// The reason, which may be empty.
    pub why: Arc<str>,
    /// The time of the answer.
    pub at: WallTime,
}

/// Why a node may not start, although its graph has not stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Halt {
    /// The graph was cancelled, and runs its clean-up.
    Cleanup,
    /// This instance failed or expired under `fail_graph`.
    Failure((NodeNo, u32)),
}

impl Instance {
    /// What the instance waits for, or how it ended. In a stopped graph, the stages of `waiting` mean nothing.
    #[doc(hidden)]
    pub const fn stage(&self) -> Stage {
        self.stage
    }

    /// Whether the instance succeeded, or its failure is tolerated. A retry keeps such an instance.
    pub(crate) fn is_done(&self) -> bool {
        self.state == InstanceState::Succeeded || self.stage == Stage::Tolerated
    }
}

impl GraphRecord {
    /// Whether the graph's current run was cancelled with clean-up. The graph runs until that has ended.
    #[doc(hidden)]
    pub fn is_cleaning_up(&self) -> bool {
        self.cleaning_up
    }

    /// How far the evaluation of a node's `if` is.
    #[doc(hidden)]
    pub fn condition(&self, node: NodeNo) -> ConditionState {
        self.gates.get(node.0 as usize).map_or_default(|gate| gate.condition)
    }

    /// The answer to an approval, which may have come before the instance was reached.
    #[doc(hidden)]
    pub fn answer(&self, node: NodeNo, index: u32) -> Option<&ApprovalAnswer> {
        self.answers.get(&(node, index)).map(Arc::as_ref)
    }

    /// Whether the node is an approval with an answer, or has one in its children. Those in `ignored` do not count.
    pub(crate) fn has_answers(&self, node: NodeNo, ignored: &BTreeSet<NodeNo>) -> bool {
        let inner = |index| self.shape.child_of(node, index).into_iter().flat_map(Child::nodes);
        let has_one =
            |index| self.answer(node, index).is_some() || inner(index).any(|it| self.has_answers(it, ignored));
        let may_have = self.answers.len() > 0 && self.shape.options(node).action.is_some() && !ignored.contains(&node);
        may_have && self.all_of(node).range().any(has_one)
    }

    /// The first instance of a child that failed or expired without being optional.
    #[doc(hidden)]
    pub fn child_failure(&self, child: &Child) -> Option<(NodeNo, u32)> {
        self.child_progress(child).failure
    }

    /// The innermost instance below this one that failed or expired without being optional.
    #[doc(hidden)]
    pub fn failure_below(&self, node: NodeNo, index: u32) -> Option<(NodeNo, u32)> {
        let cause = self.child_failure(self.shape.child_of(node, index)?)?;
        self.failure_below(cause.0, cause.1).or(Some(cause))
    }

    /// The number of instances of optional nodes that failed or expired. O(1).
    #[doc(hidden)]
    pub fn tolerated(&self) -> u32 {
        self.results.failures.tolerated
    }

    /// Records that instances have failed or expired.
    pub(crate) fn note_failure(&mut self, &Instances { node, start, len, .. }: &Instances, state: InstanceState) {
        self.results.failures.add(&self.shape, node, state, len);
        let child = self.shape.owner(node).filter(|_| !self.shape.options(node).optional);
        if let Some(progress) = child.and_then(|child| self.children.get_mut(child.no as usize)) {
            progress.failure.get_or_insert((node, start));
        }
    }

    pub(crate) fn child_progress(&self, child: &Child) -> ChildProgress {
        self.children.get(child.no as usize).copied().unwrap_or_default()
    }

    /// Whether the node's dependencies have ended and its `if` does not hold it back.
    pub(crate) fn is_reached(&self, node: NodeNo) -> bool {
        let is_unconditional = self.shape.options(node).condition.as_ref().is_none_or(|condition| condition.uses_item);
        self.progress(node).is_some_and(|progress| progress.unresolved == 0)
            && (is_unconditional || self.condition(node) == ConditionState::Known(true))
    }

    /// Whether the node has `when: any_succeeded`, and none of its dependencies has succeeded. A result that a retry
    /// has kept does not count if its node was then skipped.
    pub(crate) fn lacks_success(&self, node: NodeNo) -> bool {
        let is_success = |one: &Instance| one.state == InstanceState::Succeeded;
        let has_succeeded = |of: Dependency| {
            self.progress(of.node).is_some_and(|progress| !progress.skipped)
                && match of.index {
                    Some(index) => self.instance(of.node, index).is_some_and(is_success),
                    None => self.distinct_instances(of.node).any(is_success),
                }
        };
        self.shape.options(node).any_succeeded
            && !self.shape.node(node).is_some_and(|spec| spec.needs().any(has_succeeded))
    }

    /// What an expiry of the node does now. `continue` must not lead around a condition or an approval, which may also
    /// be in a sub-graph or before the node.
    pub(crate) fn on_deadline(&self, node: NodeNo) -> OnDeadline {
        let (options, (_, policy)) = (self.shape.options(node), self.shape.policies(node));
        let may_bypass = self.shape.has_guards(node) && (options.action.is_some() || !self.is_reached(node));
        if policy == OnDeadline::Continue && may_bypass { OnDeadline::SkipSuccessors } else { policy }
    }

    /// Whether the node's deadline has passed and is in force.
    pub(crate) fn is_overdue(&self, node: NodeNo, now: WallTime) -> bool {
        self.shape.deadline(node).is_some_and(|deadline| deadline <= now) && !self.holds_deadlines()
    }

    /// Whether a failure or a cancellation keeps the node from starting.
    pub(crate) fn forbids_start(&self, node: NodeNo) -> bool {
        matches!(self.phase, GraphPhase::Stopped(_)) || self.halt(node).is_some()
    }

    /// What halts the node. A child is halted with its parent, and runs its own handlers like any halted graph.
    pub(crate) fn halt(&self, node: NodeNo) -> Option<Halt> {
        let halt = match self.shape.owner(node) {
            Some(child) => self.halt(child.origin.node).or_else(|| {
                let progress = self.child_progress(child);
                progress.failure.filter(|_| progress.halted).map(Halt::Failure)
            }),
            None if self.cleaning_up => Some(Halt::Cleanup),
            None => self.stopped_by.map(|id| Halt::Failure((id.node, id.index))),
        };
        halt.filter(|halt| match halt {
            Halt::Cleanup if !planted(Bug::CleanupRunsHandlers) => !self.shape.is_cleanup(node),
            Halt::Cleanup | Halt::Failure(_) => !self.shape.is_handler(node),
        })
    }
}
