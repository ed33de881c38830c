//! What a cluster remembers of its restore from a backup, or of its recovery.
//!
//! A restore has two steps. [`State::into_restored`] runs offline, and gives the same state on every queen. The first leader
//! then commits an [`Activation`], which holds what only one queen can choose: the time and the unique id.

mod graph;

use antfarm_model::{Elapsed, Fence, ForagerNo, GraphNo, LogIndex, Span, WallTime};
use antfarm_planted::{Bug, planted};
use serde::{Deserialize, Serialize};

use crate::instance::InstanceState;
use crate::instances::{AttemptId, InstanceId};
use crate::lease::LeaseTerms;
use crate::levels::Rule;
use crate::shape::ToolUse;
use crate::state::State;
pub use graph::RestorePause;
pub(crate) use graph::{RestoredGraph, RestoredRecord};

/// The latest restore of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Restore {
    pub(crate) seed: [u64; 2],
    /// The first half of the unique id, which a restore keeps. Zero if the original cluster had no id.
    pub(crate) family: u64,
    /// The highest epoch or fence that is known to be in use.
    pub(crate) floor: u64,
    pub(crate) activated: Option<Activated>,
    /// `None` if version 0.1.1 made the restore.
    pub(crate) predecessor: Option<Predecessor>,
}

/// What a restored cluster knows about the cluster that it replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Predecessor {
    /// Attempts from this fence on were assigned after the backup.
    pub first_lost: Fence,
    /// No attempt with a lower fence was open in the backup.
    pub oldest_open: Fence,
    /// The time of the last entry in the backup.
    pub written_at: WallTime,
    /// The longest lease that it is known or assumed to have granted, without the drift allowance.
    pub lease: Span,
    /// When the new cluster was activated. The predecessor granted no lease after that.
    pub(crate) replaced_at: Elapsed,
}

/// A command of a restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreCommand {
    /// Like `ResumeGraph`, for a graph with deadlines that passed during the restore's pause.
    Resume {
        /// The graph.
        graph: GraphNo,
        /// What becomes of those deadlines.
        deadlines: PassedDeadlines,
    },
    /// A forager had a lease of this length from the previous cluster, so others may have had one too.
    PreviousLease {
        /// The length.
        ttl: Span,
    },
}

/// What becomes of the deadlines that passed while a restored graph with conditional nodes was paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PassedDeadlines {
    /// Their nodes expire, and the conditional nodes run.
    Expire,
    /// They no longer apply. Later deadlines do.
    Waive,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Activated {
    /// Epochs, fences and graph numbers count from here.
    pub(crate) base: u64,
    pub(crate) index: LogIndex,
    /// When the last lease of the previous cluster ends.
    pub(crate) leases_end: Elapsed,
}

/// The inputs of [`State::into_restored`], which must be equal on all queens of one restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestorePlan {
    /// Identifies the restore until the cluster has its unique id.
    pub seed: [u64; 2],
    /// Epochs and fences will exceed this, whatever the clocks read. At most [`RestorePlan::MAX_FENCE_ABOVE`].
    pub fence_above: u64,
}

impl RestorePlan {
    /// Leaves room below the largest signed 64-bit integer, which is what SQL stores.
    pub const MAX_FENCE_ABOVE: u64 = 1 << 62;
}

/// The first command of a restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activation {
    /// The time according to a majority of the voters.
    pub now: WallTime,
    /// The second half of the unique id.
    pub random: u64,
    /// How long a lease of the previous cluster can last, if the state has no settings.
    pub lease_wait: Span,
}

impl Activation {
    /// The forager of a closed attempt that stands for whatever the previous cluster ran after the backup.
    pub const UNKNOWN_FORAGER: ForagerNo = ForagerNo(u32::MAX);
}

impl State {
    /// Identifies the latest restore; `None` if the cluster was never restored.
    pub fn restore_seed(&self) -> Option<[u64; 2]> {
        self.core.restore.map(|restore| restore.seed)
    }

    /// Whether the state was restored and no leader has committed an [`Activation`] yet.
    pub fn awaits_activation(&self) -> bool {
        self.core.restore.is_some_and(|restore| restore.activated.is_none())
    }

    /// The number above which all epochs and fences since the latest restore lie.
    pub fn restore_base(&self) -> Option<u64> {
        self.activated().map(|activated| activated.base)
    }

    /// When the restored cluster started, or a later time if the plan's `fence_above` has raised the base.
    pub(crate) fn restored_at(&self) -> Option<WallTime> {
        self.restore_base().map(|base| WallTime(base / 1_000))
    }

    /// Whether a fence was issued before the latest restore.
    pub fn precedes_restore(&self, fence: Fence) -> bool {
        self.restore_base().is_some_and(|base| fence.0 < base)
    }

    /// What is known about the cluster that the latest restore replaced.
    pub fn predecessor(&self) -> Option<Predecessor> {
        self.core.restore?.predecessor
    }

    /// When the last lease of the previous cluster ends, not counting disconnect graces.
    pub fn previous_leases_end(&self) -> Option<Elapsed> {
        self.activated().map(|activated| activated.leases_end)
    }

    /// Whether the attempt is a previous cluster's and its tool is irrevocable; `None` if the state lacks its node.
    pub fn is_previous_irrevocable(&self, attempt: &AttemptId) -> Option<bool> {
        if !self.precedes_restore(attempt.fence) {
            return Some(false);
        }
        let (shape, node) = (self.graph(attempt.instance.graph)?.shape(), attempt.instance.node);
        shape.node(node).map(|_| shape.is_irrevocable(node))
    }

    /// Whether a result of a closed attempt can still count, because its instance waits for a decision about it.
    pub fn accepts_late_result(&self, attempt: &AttemptId) -> bool {
        let is_same_item = || self.graph(attempt.instance.graph).is_some_and(|graph| graph.had_same_item(attempt));
        self.awaits_decision_about(attempt) && (is_same_item() || planted(Bug::ReportSettlesUnknownList))
    }

    /// Whether the instance at the attempt's index needs a decision about it. All attempts before a restore count as one.
    pub(crate) fn awaits_decision_about(&self, attempt: &AttemptId) -> bool {
        let is_about =
            |fence| fence == attempt.fence || [fence, attempt.fence].map(|it| self.precedes_restore(it)) == [true; 2];
        self.instance(attempt.instance).is_some_and(|(_, instance)| {
            instance.state == InstanceState::NeedsDecision
                && instance.closed.last().is_some_and(|last| is_about(last.fence))
        })
    }

    /// How long an instance must still wait, because the previous cluster may be running it and it must not overlap.
    pub(crate) fn restore_wait(&self, id: InstanceId, now: Elapsed) -> Option<Span> {
        self.activated()?;
        let tool = self.graph(id.graph)?.shape().tool(id.node);
        if tool.effects.may_overlap() {
            return None;
        }
        self.previous_cluster_wait(self.longest_grace(tool), now)
    }

    /// Graphs that were submitted after the backup have the tool's current grace, which may be longer than this graph's.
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
