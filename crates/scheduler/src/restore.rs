//! What a cluster remembers of its restore from a backup, or of its recovery.
//!
//! A restore has two steps. [`State::into_restored`] runs offline, and gives the same state on every queen. The first leader
//! then commits an [`Activation`], which holds what only one queen can choose: the time and the unique id.

use antfarm_model::{Elapsed, Fence, ForagerNo, LogIndex, Span, WallTime};
use serde::{Deserialize, Serialize};

use crate::instances::InstanceId;
use crate::lease::LeaseTerms;
use crate::state::State;

/// The latest restore of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Restore {
    pub(crate) seed: [u64; 2],
    /// The first half of the unique id, which a restore keeps. Zero if the original cluster had no id.
    pub(crate) family: u64,
    /// The highest epoch or fence that is known to be in use.
    pub(crate) floor: u64,
    pub(crate) activated: Option<Activated>,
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

    /// How long an instance must still wait, because the previous cluster may be running it and it must not overlap.
    pub(crate) fn restore_wait(&self, id: InstanceId, now: Elapsed) -> Option<Span> {
        let leases_end = self.activated()?.leases_end;
        if self.graph(id.graph)?.shape().tool(id.node).effects.may_overlap() {
            return None;
        }
        let drift_percent = self.settings().map_or(0, |settings| settings.policy.drift_percent);
        let grace = LeaseTerms { ttl: self.disconnect_grace(id).unwrap_or_default(), drift_percent };
        let until = leases_end.plus(grace.patience());
        (now <= until).then(|| until.since(now))
    }

    pub(crate) fn activated(&self) -> Option<Activated> {
        self.core.restore?.activated
    }
}
