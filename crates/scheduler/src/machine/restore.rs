//! Queries about the latest restore and the cluster that it replaced.

use antfarm_model::{Elapsed, Fence, GraphNo, Span, WallTime};
use antfarm_planted::{Bug, planted};

use super::State;
use crate::levels::Rule;
use crate::state::{Activated, AttemptId, InstanceId, InstanceState, LeaseTerms, Predecessor, ToolUse};

impl State {
    /// The random seed that identifies the latest restore; `None` if the cluster was never restored.
    pub fn restore_seed(&self) -> Option<[u64; 2]> {
        self.core.restore.map(|restore| restore.seed)
    }

    /// Whether the state was restored and no leader has committed an [`Activation`](crate::Activation) yet.
    pub fn awaits_activation(&self) -> bool {
        self.core.restore.is_some_and(|restore| restore.activated.is_none())
    }

    /// The number from which the latest restore restarted epochs and fences. All those issued since then exceed it.
    pub fn restore_base(&self) -> Option<u64> {
        self.activated().map(|activated| activated.base)
    }

    /// The activation time of the restored cluster, derived from `restore_base`. It is later than the real time if the
    /// plan's `fence_above` raised the base.
    #[doc(hidden)]
    pub fn restored_at(&self) -> Option<WallTime> {
        self.restore_base().map(|base| WallTime(base / 1_000))
    }

    /// Whether a graph was submitted before the latest restore.
    pub(crate) fn is_from_backup(&self, graph: GraphNo) -> bool {
        self.restore_base().is_some_and(|base| graph.0 < base)
    }

    /// Whether a fence was issued before the latest restore.
    pub fn precedes_restore(&self, fence: Fence) -> bool {
        self.restore_base().is_some_and(|base| fence.0 < base)
    }

    /// What is known about the cluster that the latest restore replaced.
    #[doc(hidden)]
    pub fn predecessor(&self) -> Option<Predecessor> {
        self.core.restore?.predecessor
    }

    /// When the last lease of the previous cluster ends, not counting disconnect graces.
    #[doc(hidden)]
    pub fn previous_leases_end(&self) -> Option<Elapsed> {
        self.activated().map(|activated| activated.leases_end)
    }

    /// Whether the attempt belongs to a previous cluster and its tool is irrevocable; `None` if the attempt's node is
    /// unknown.
    #[doc(hidden)]
    pub fn is_previous_irrevocable(&self, attempt: &AttemptId) -> Option<bool> {
        if !self.precedes_restore(attempt.fence) {
            return Some(false);
        }
        let (graph, node) = (self.graph(attempt.instance.graph)?, attempt.instance.node);
        // The previous cluster may have given the number of a child's node to another one.
        let is_known =
            graph.shape.node(node).is_some() && (graph.shape.owner(node).is_none() || graph.had_same_item(attempt));
        // A revision after the backup may have given any number to an irrevocable node.
        let may_be_revised = self.follows(Rule::Revisions) && !graph.has_record_of(attempt);
        is_known.then(|| graph.shape.is_irrevocable(node)).filter(|is_irrevocable| *is_irrevocable || !may_be_revised)
    }

    /// Whether a late result of a closed attempt would be accepted, because the instance still needs a decision about
    /// that attempt.
    pub fn accepts_late_result(&self, attempt: &AttemptId) -> bool {
        let is_same_item = || self.graph(attempt.instance.graph).is_some_and(|graph| graph.had_same_item(attempt));
        self.awaits_decision_about(attempt) && (is_same_item() || planted(Bug::ReportSettlesUnknownList))
    }

    /// Whether the attempt's instance needs a decision about this attempt. Attempts from before a restore are not
    /// distinguished from each other.
    pub(crate) fn awaits_decision_about(&self, attempt: &AttemptId) -> bool {
        let is_about =
            |fence| fence == attempt.fence || [fence, attempt.fence].map(|it| self.precedes_restore(it)) == [true; 2];
        self.instance(attempt.instance).is_some_and(|(_, instance)| {
            instance.state == InstanceState::NeedsDecision
                && instance.closed.last().is_some_and(|last| is_about(last.fence))
        })
    }

    /// How long an instance must still wait after a restore, so that it does not overlap an attempt that the previous
    /// cluster may be running.
    pub(crate) fn restore_wait(&self, id: InstanceId, now: Elapsed) -> Option<Span> {
        self.activated()?;
        let tool = self.graph(id.graph)?.shape().tool(id.node);
        if tool.effects.may_overlap() {
            return None;
        }
        self.previous_cluster_wait(self.longest_grace(tool), now)
    }

    /// The disconnect grace that the previous cluster may have used for a tool: the longer of the graph's copy and the
    /// tool's current value. Graphs submitted after the backup may have used the current value.
    pub(crate) fn longest_grace(&self, used: &ToolUse) -> Span {
        let tool = self.core.tools.get(&used.tool).filter(|_| self.follows(Rule::RestoreAwaitsToolGrace));
        used.disconnect_grace.max(tool.and_then(|tool| tool.disconnect_grace)).unwrap_or_default()
    }

    /// How long the previous cluster's leases, extended by this disconnect grace, may still last.
    pub(crate) fn previous_cluster_wait(&self, grace: Span, now: Elapsed) -> Option<Span> {
        let drift_percent = self.settings().map_or(0, |settings| settings.policy.drift_percent);
        let until = self.activated()?.leases_end.plus(LeaseTerms { ttl: grace, drift_percent }.patience());
        (now <= until).then(|| until.since(now))
    }

    pub(crate) fn activated(&self) -> Option<Activated> {
        self.core.restore?.activated
    }
}
