//! Plans which instances a retry of a finished graph runs again.

use antfarm_model::{FeatureLevel, NodeNo, When};

use super::graph::GraphRecord;
use super::instance::{Ending, Instance, InstanceState};
use super::kinds::FailureKind;
use super::{ConditionState, Stage};
use crate::levels::Rule;

/// The instances of a node that a retry resets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Unsucceeded,
    /// Also this instance, because the retry starts at a node of its child.
    UnsucceededAnd(u32),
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
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlannedNode {
    pub(crate) node: NodeNo,
    pub(crate) scope: Scope,
    /// The instances that are kept release their successors only once the node could start again.
    pub(crate) is_held: bool,
}

/// The flags that a node inherits from its dependencies while a retry is planned.
#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct Inherited {
    unvisited: u32,
    /// The node is downstream of the retry's `from` node.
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
}

struct Planner<'a> {
    record: &'a GraphRecord,
    from: Option<NodeNo>,
    /// Whether the cluster follows [`Rule::RetryGuards`].
    obeys_guards: bool,
    plan: RetryPlan,
}

impl Planner<'_> {
    /// Plans the submitted nodes, or those of one child.
    fn plan_nodes(&mut self, nodes: &[NodeNo], requested: bool) {
        let Self { record, from, obeys_guards, .. } = *self;
        let (shape, row) = (record.shape(), |node: NodeNo| (node.0 - nodes[0].0) as usize);
        let fresh =
            |node: &NodeNo| Inherited { unvisited: shape.dependency_count(*node), requested, ..Inherited::default() };
        let mut inherited: Vec<Inherited> = nodes.iter().map(fresh).collect();
        let mut free: Vec<NodeNo> = nodes.iter().copied().filter(|node| shape.dependency_count(*node) == 0).collect();
        while let Some(node) = free.pop() {
            let own = inherited[row(node)];
            let requested = own.requested || from == Some(node);
            let has_result = record.distinct_instances(node).any(Instance::is_done);
            let all = requested || self.is_outdated(node, own, has_result);
            let around_from = from.and_then(|from| shape.owners(from).find(|child| child.origin.node == node));
            let bypassed = own.bypassed || record.is_declined(node) || (!all && record.lacks_success(node));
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
            let reruns = all || own.follows_rerun || !is_complete || passed_failure;
            for successor in shape.successors(node) {
                let next = &mut inherited[row(successor.node)];
                next.requested |= requested || around_from.is_some();
                next.outdated |= all && (successor.needs_result || shape.is_handler(successor.node));
                next.follows_rerun |= reruns;
                next.follows_discard |= own.follows_discard || (all && has_result);
                let awaited = successor.awaited_index().and_then(|index| record.instance(node, index));
                next.waits |= all || is_held || !awaited.map_or(is_complete, is_done);
                let is_filtered = obeys_guards && awaited.is_some_and(|one| one.stage == Stage::Filtered);
                next.bypassed |= (bypassed || is_filtered) && !successor.conditional;
                next.unvisited -= 1;
                if next.unvisited == 0 {
                    free.push(successor.node);
                }
            }
            let partly = around_from.map_or(Scope::Unsucceeded, |child| Scope::UnsucceededAnd(child.origin.index));
            let scope = if all { Scope::All } else { partly };
            self.plan.nodes.push(PlannedNode { node, scope, is_held });
            if shape.options(node).sub_graph().is_some() {
                self.plan_children(node, scope, all || own.waits || is_held);
            }
        }
    }

    /// Whether what runs again before the node invalidates its results, its `when` or an answer. An early answer that
    /// was not used has seen no result that is yet to come, so only a discarded result invalidates it.
    fn is_outdated(&self, node: NodeNo, own: Inherited, has_result: bool) -> bool {
        let shape = self.record.shape();
        let options = shape.options(node);
        let asks_again =
            || (own.follows_discard && options.approval().is_some()) || (own.waits && has_result && options.may_ask());
        own.outdated || (own.follows_rerun && shape.when(node) != When::Success) || (self.obeys_guards && asks_again())
    }

    /// A child that continues does so at once, so it `restarts` if its parent has to wait for a dependency.
    fn plan_children(&mut self, node: NodeNo, scope: Scope, restarts: bool) {
        let record = self.record;
        let is_reset = |index: &u32| record.instance(node, *index).is_some_and(|one| scope.includes(*index, one));
        for child in
            (0..record.instance_count(node)).filter(is_reset).filter_map(|index| record.shape.child_of(node, index))
        {
            if restarts { &mut self.plan.discarded } else { &mut self.plan.resumed }.push(child.no);
            self.plan_nodes(&child.nodes().collect::<Vec<_>>(), restarts);
        }
    }
}

impl GraphRecord {
    /// Plans a retry. O(nodes + edges + ranges of identical instances).
    pub(crate) fn retry_plan(&self, from: Option<NodeNo>, level: FeatureLevel) -> RetryPlan {
        let obeys_guards = Rule::RetryGuards.applies_at(level);
        let mut planner = Planner { record: self, from, obeys_guards, plan: RetryPlan::default() };
        let submitted: Vec<NodeNo> = (0..).map(NodeNo).take(self.shape.submitted_count()).collect();
        planner.plan_nodes(&submitted, false);
        planner.plan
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

impl Scope {
    pub(crate) fn includes(self, index: u32, instance: &Instance) -> bool {
        self == Self::All || self == Self::UnsucceededAnd(index) || !instance.is_done()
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
