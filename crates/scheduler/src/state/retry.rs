//! Plans which instances a retry of a finished graph runs again.

use antfarm_model::{NodeNo, When};

use super::graph::GraphRecord;
use super::instance::{Ending, Instance, InstanceState};
use super::kinds::FailureKind;

/// The instances of a node that a retry resets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Unsucceeded,
    All,
}

/// The flags that a node inherits from its dependencies while a retry is planned.
#[derive(Debug, Clone, Copy, Default)]
struct Inherited {
    unvisited: u32,
    /// The node is downstream of the retry's `from` node.
    requested: bool,
    /// A result that the node used is discarded, or an upstream `when` handler runs again.
    outdated: bool,
    /// An upstream node runs again.
    follows_rerun: bool,
}

impl GraphRecord {
    /// Which instances of each node a retry resets, in dependency order. O(nodes + edges + ranges of identical
    /// instances).
    pub(crate) fn retry_plan(&self, from: Option<NodeNo>) -> Vec<(NodeNo, Scope)> {
        let shape = self.shape();
        let fresh = |node| Inherited { unvisited: shape.dependency_count(node), ..Inherited::default() };
        let nodes = || (0..).map(NodeNo).take(shape.node_count());
        let mut inherited: Vec<Inherited> = nodes().map(fresh).collect();
        let mut free: Vec<NodeNo> = nodes().filter(|node| shape.dependency_count(*node) == 0).collect();
        let mut plan = Vec::with_capacity(shape.node_count());
        while let Some(node) = free.pop() {
            let Inherited { requested, outdated, follows_rerun, .. } = inherited[node.0 as usize];
            let requested = requested || from == Some(node);
            let all = requested || outdated || (follows_rerun && shape.when(node) != When::Success);
            // Treat a skipped handler as done: re-evaluating its `when` condition is no reason to rerun downstream
            // handlers.
            let is_done = |one: &Instance| {
                one.state == InstanceState::Succeeded || (one.state == InstanceState::Skipped && shape.is_handler(node))
            };
            let reruns = all || follows_rerun || !self.distinct_instances(node).all(is_done);
            for successor in shape.successors(node) {
                let next = &mut inherited[successor.node.0 as usize];
                next.requested |= requested;
                next.outdated |= all && (successor.needs_result || shape.is_handler(successor.node));
                next.follows_rerun |= reruns;
                next.unvisited -= 1;
                if next.unvisited == 0 {
                    free.push(successor.node);
                }
            }
            plan.push((node, if all { Scope::All } else { Scope::Unsucceeded }));
        }
        plan
    }

    /// The first instance of each range of identical instances.
    pub(crate) fn distinct_instances(&self, node: NodeNo) -> impl Iterator<Item = &Instance> {
        self.equal_ranges(&self.all_of(node)).filter_map(move |run| self.instance(node, run.start))
    }
}

impl Scope {
    pub(crate) fn includes(self, instance: &Instance) -> bool {
        self == Self::All || instance.state != InstanceState::Succeeded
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
