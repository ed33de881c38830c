//! Plans which instances a retry of a finished graph runs again.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{FeatureLevel, NodeNo, When};

use super::graph::GraphRecord;
use super::instance::{Ending, Instance, InstanceState};
use super::kinds::FailureKind;
use super::{Child, ConditionState, InstanceId, Instances, Shape, Stage};
use crate::levels::Rule;

/// Why a retry runs a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RetryReason {
    /// It has not succeeded.
    Unfinished,
    /// The request names it.
    Requested,
    /// The revision adds it.
    New,
    /// Its tool, command or arguments differ.
    Changed,
    /// Its list, its count or the filter for its items differs.
    ItemsChanged,
    /// Its `inputs` or `outputs` differ.
    FilesChanged,
    /// It comes after a node that is requested or differs, or is in a child that starts again.
    Downstream,
    /// It has `when` or used a result, and something before it runs again.
    Outdated,
    /// Something in its child runs again.
    InChild,
    /// It is an approval, and work after it differs.
    AsksAgain,
}

/// What a retry starts from, besides the instances that have not succeeded.
#[derive(Debug, Default)]
pub(crate) struct Starts {
    /// The nodes that run again with everything after them.
    from: BTreeMap<NodeNo, RetryReason>,
    /// The nodes whose result may change although most instances are kept, with the instances that are reset.
    touched: BTreeMap<NodeNo, BTreeSet<u32>>,
    /// The nodes whose results count only once their new `if` or `when` holds.
    pub(crate) guards: BTreeSet<NodeNo>,
    /// The approvals that ask again.
    pub(crate) asks: BTreeSet<NodeNo>,
}

impl Starts {
    pub(crate) fn requested(shape: &Shape, from: impl Iterator<Item = NodeNo>) -> Self {
        let mut starts = Self::default();
        from.for_each(|node| starts.rerun(shape, node, RetryReason::Requested));
        starts
    }

    pub(crate) fn extend(&mut self, Self { from, touched, guards, asks }: Self) {
        self.from.extend(from);
        for (node, indexes) in touched {
            self.touched.entry(node).or_default().extend(indexes);
        }
        self.guards.extend(guards);
        self.asks.extend(asks);
    }

    pub(crate) fn rerun(&mut self, shape: &Shape, node: NodeNo, reason: RetryReason) {
        self.from.insert(node, reason);
        self.touch_parents(shape, node);
    }

    pub(crate) fn check_again(&mut self, shape: &Shape, node: NodeNo) {
        self.guards.insert(node);
        self.touch_parents(shape, node);
    }

    pub(crate) fn touch(&mut self, shape: &Shape, node: NodeNo, index: Option<u32>) {
        self.touched.entry(node).or_default().extend(index);
        self.touch_parents(shape, node);
    }

    pub(crate) fn touch_parents(&mut self, shape: &Shape, node: NodeNo) {
        for child in shape.owners(node) {
            self.touched.entry(child.origin.node).or_default().insert(child.origin.index);
        }
    }
}

/// The instances of a node that a retry resets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Scope {
    Unsucceeded,
    /// Also these instances, because the retry starts inside their children.
    UnsucceededAnd(BTreeSet<u32>),
    All,
}

/// What a retry changes.
#[derive(Debug, Default)]
pub(crate) struct RetryPlan {
    /// The nodes of the graph, and those of each child, are in dependency order.
    pub(crate) nodes: Vec<PlannedNode>,
    /// The children that continue, keeping their results.
    pub(crate) resumed: Vec<u32>,
    /// The children that start again from nothing, because their arguments may change or an earlier node must run
    /// first.
    pub(crate) discarded: Vec<u32>,
}

/// What a retry does to one node.
#[derive(Debug)]
pub(crate) struct PlannedNode {
    pub(crate) node: NodeNo,
    pub(crate) scope: Scope,
    /// Why the instances in the scope run; `None` if there are none, or if they will probably be skipped again.
    pub(crate) reason: Option<RetryReason>,
    /// The instances that are kept release their successors only once the node could start again.
    pub(crate) is_held: bool,
}

/// The flags that a node inherits from its dependencies while a retry is planned.
#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct Inherited {
    /// The node is downstream of one that the retry starts from.
    requested: bool,
    /// A result that the node used is discarded, or an upstream `when` handler runs again.
    outdated: bool,
    /// An upstream node runs again.
    follows_rerun: bool,
    /// An upstream result is discarded.
    follows_discard: bool,
    /// An instance that the node directly depends on runs again, or is held.
    waits: bool,
    /// An upstream `if` or `when: any_succeeded` has skipped the node.
    bypassed: bool,
    /// A dependency has succeeded after a halt, which counts only once the retry has lifted the halt.
    follows_late_success: bool,
}

struct Planner<'a> {
    record: &'a GraphRecord,
    starts: &'a Starts,
    /// Whether the cluster follows [`Rule::RetryGuards`].
    obeys_guards: bool,
    plan: RetryPlan,
}

impl<'a> Planner<'a> {
    /// Plans the submitted nodes, or those of one child.
    fn plan_nodes(&mut self, nodes: &[NodeNo], requested: bool) {
        let Self { record, starts, obeys_guards, .. } = *self;
        let (shape, row) = (record.shape(), |node: NodeNo| (node.0 - nodes[0].0) as usize);
        let mut inherited = vec![Inherited { requested, ..Inherited::default() }; nodes.len()];
        for node in shape.in_dependency_order(nodes) {
            let mut own = inherited[row(node)];
            let requested = starts.from.get(&node).copied().or(own.requested.then_some(RetryReason::Downstream));
            let has_result = record.distinct_instances(node).any(Instance::is_done);
            let discards = requested
                .or_else(|| self.is_outdated(node, own, has_result).then_some(RetryReason::Outdated))
                .or_else(|| starts.asks.contains(&node).then_some(RetryReason::AsksAgain));
            let (all, touched) = (discards.is_some(), starts.touched.get(&node));
            let lacks_success = !all && !own.follows_late_success && record.lacks_success(node);
            let bypassed = own.bypassed || record.is_declined(node) || lacks_success;
            let is_corrected = record.is_corrected(node);
            own.waits |= is_corrected || starts.guards.contains(&node);
            let is_held = obeys_guards && !all && has_result && (own.waits || bypassed);
            // Treat a node that its `when` or an `if` has skipped as done: evaluating that again is no reason to rerun
            // downstream handlers.
            let is_done = |one: &Instance| {
                let is_intended = bypassed || one.stage == Stage::Filtered || shape.is_handler(node);
                one.is_done() || (one.state == InstanceState::Skipped && is_intended)
            };
            let is_complete = record.distinct_instances(node).all(is_done);
            // A halt can overtake an `if`. The skipped node has then passed on a failure, which the retry clears.
            // Graphs of feature level 2 have no guards, so all releases plan them alike.
            let passed_failure = shape.has_guards(node)
                && record.gates.get(node.0 as usize).is_some_and(|gate| !gate.failures.is_empty());
            let may_run_now = !has_result && starts.guards.contains(&node);
            let reruns = all || is_corrected || may_run_now || own.follows_rerun || !is_complete || passed_failure;
            let is_success = |one: &Instance| one.state == InstanceState::Succeeded;
            let is_halted = !bypassed && record.halt(node).is_some();
            let has_late_success = is_halted && record.distinct_instances(node).any(is_success);
            for successor in shape.successors(node) {
                let next = &mut inherited[row(successor.node)];
                next.requested |= requested.is_some() || touched.is_some();
                next.outdated |= all && (successor.needs_result || shape.is_handler(successor.node));
                next.follows_rerun |= reruns;
                next.follows_discard |= own.follows_discard || (all && has_result);
                let awaited = successor.awaited_index().and_then(|index| record.instance(node, index));
                next.waits |= all || is_held || !awaited.map_or(is_complete, is_done);
                let is_filtered = obeys_guards && awaited.is_some_and(|one| one.stage == Stage::Filtered);
                next.bypassed |= (bypassed || is_filtered) && !successor.conditional;
                next.follows_late_success |= has_late_success && awaited.is_none_or(is_success);
            }
            let partly = touched.cloned().map_or(Scope::Unsucceeded, Scope::UnsucceededAnd);
            let scope = if all { Scope::All } else { partly };
            let reason = discards.or((!is_complete || touched.is_some()).then_some(RetryReason::Unfinished));
            let children = self.reset_children(node, &scope);
            self.plan.nodes.push(PlannedNode { node, scope, reason, is_held });
            // A child that continues does so at once, so it restarts if its parent has to wait for a dependency.
            let restarts = all || own.waits || is_held;
            for child in children {
                if restarts { &mut self.plan.discarded } else { &mut self.plan.resumed }.push(child.no);
                self.plan_nodes(&child.nodes().collect::<Vec<_>>(), restarts);
            }
        }
    }

    /// Whether what runs again before the node invalidates its results, its `when` or an answer. An early answer that
    /// was not used has seen no result that is yet to come, so only a discarded result invalidates it.
    fn is_outdated(&self, node: NodeNo, own: Inherited, has_result: bool) -> bool {
        let shape = self.record.shape();
        let options = shape.options(node);
        let asks_again = || {
            (own.follows_discard && options.approval().is_some())
                || (own.waits && has_result && self.record.has_answers(node, &BTreeSet::new()))
        };
        own.outdated || (own.follows_rerun && shape.when(node) != When::Success) || (self.obeys_guards && asks_again())
    }

    /// The children of the node's instances in `scope`.
    fn reset_children(&self, node: NodeNo, scope: &Scope) -> Vec<&'a Child> {
        let record = self.record;
        let count = if record.shape.options(node).sub_graph().is_some() { record.instance_count(node) } else { 0 };
        let is_reset = |index: &u32| record.instance(node, *index).is_some_and(|one| scope.includes(*index, one));
        (0..count).filter(is_reset).filter_map(|index| record.shape.child_of(node, index)).collect()
    }
}

impl GraphRecord {
    /// Plans a retry. O(nodes + edges + ranges of identical instances).
    pub(crate) fn retry_plan(&self, starts: &Starts, level: FeatureLevel) -> RetryPlan {
        let obeys_guards = Rule::RetryGuards.applies_at(level);
        let mut planner = Planner { record: self, starts, obeys_guards, plan: RetryPlan::default() };
        planner.plan_nodes(&self.shape.submitted().collect::<Vec<_>>(), false);
        planner.plan
    }

    /// The irrevocable nodes of which `plan` resets an instance that may already have taken effect. In a restored graph
    /// any instance may have, because the previous cluster may have retried the graph after the backup.
    pub(crate) fn repeated_irrevocable(&self, plan: &RetryPlan, is_restored: bool) -> BTreeSet<NodeNo> {
        let is_repeated = |PlannedNode { node, scope, .. }: &&PlannedNode| {
            self.shape.is_irrevocable(*node)
                && (self.distinct_instances(*node))
                    .any(|one| (*scope == Scope::All || !one.is_done()) && (is_restored || one.may_have_taken_effect()))
        };
        plan.nodes.iter().filter(is_repeated).map(|planned| planned.node).collect()
    }

    /// Whether an operator may mark the instance as succeeded: its program failed, and nothing has gone on without it.
    #[doc(hidden)]
    pub fn can_be_corrected(&self, id: InstanceId) -> bool {
        let has_failed =
            |one: &Instance| one.state == InstanceState::Failed && !one.is_done() && !one.closed.is_empty();
        self.instance(id.node, id.index).is_some_and(has_failed)
    }

    /// Whether the node has a result from an operator that its successors have not seen.
    fn is_corrected(&self, node: NodeNo) -> bool {
        self.continuation.as_ref().is_some_and(|it| it.corrected.contains_key(&node))
    }

    /// Whether the node's `if` is false, or is false for every item.
    pub(crate) fn is_declined(&self, node: NodeNo) -> bool {
        match self.condition(node) {
            ConditionState::Known(verdict) => !verdict,
            ConditionState::PerItem { .. } => self.distinct_instances(node).all(|one| one.stage == Stage::Filtered),
            ConditionState::Unknown | ConditionState::Evaluating => false,
        }
    }

    /// The first instance of each range of identical instances.
    pub(crate) fn distinct_instances(&self, node: NodeNo) -> impl Iterator<Item = &Instance> {
        self.equal_ranges(&self.all_of(node)).filter_map(move |run| self.instance(node, run.start))
    }
}

impl PlannedNode {
    /// Splits the node into ranges of identical instances, each of which is in the scope as a whole or not at all.
    pub(crate) fn ranges(&self, record: &GraphRecord) -> Vec<Instances> {
        let all = record.all_of(self.node);
        match self.scope {
            Scope::UnsucceededAnd(_) => all.iter().map(Instances::one).collect(),
            Scope::Unsucceeded | Scope::All => record.equal_ranges(&all).collect(),
        }
    }
}

impl Scope {
    pub(crate) fn includes(&self, index: u32, instance: &Instance) -> bool {
        match self {
            Self::Unsucceeded => !instance.is_done(),
            Self::UnsucceededAnd(indexes) => !instance.is_done() || indexes.contains(&index),
            Self::All => true,
        }
    }
}

impl Instance {
    /// Whether an attempt of an irrevocable tool may have taken effect.
    pub(crate) fn may_have_taken_effect(&self) -> bool {
        let is_harmless = |ending| {
            matches!(
                ending,
                Ending::Rejected(_)
                    | Ending::Returned
                    | Ending::Failed(FailureKind::Temporary | FailureKind::NotStarted)
            )
        };
        // A cancelled attempt without an operator's decision never started. Cancelling a started one would have
        // required a decision.
        let recent = (self.closed.iter()).all(|closed| {
            closed.decided.is_none() && (is_harmless(closed.ending) || closed.ending == Ending::Cancelled)
        });
        let older = self.older.iter().flat_map(|older| older.endings()).all(|(ending, _)| is_harmless(ending));
        !(recent && older)
    }
}
