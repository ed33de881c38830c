//! The record of a cluster's latest restore from a backup or recovery from lost disks.
//!
//! A restore has two steps. [`State::into_restored`](crate::State::into_restored) runs offline, and gives the same
//! state on every queen. The first leader then commits an [`Activation`](crate::Activation) with the non-deterministic
//! inputs: the time and the unique id.

mod graph;

use antfarm_model::{Elapsed, Fence, ForagerNo, LogIndex, Span, WallTime};
pub use graph::RestorePause;
pub(crate) use graph::{Continuation, RestoredRecord};

/// The latest restore of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Restore {
    pub(crate) seed: [u64; 2],
    /// The first half of the unique id, which a restore keeps. Zero if the original cluster had no id.
    pub(crate) family: u64,
    /// The highest epoch or fence that is known to be in use.
    pub(crate) floor: u64,
    pub(crate) activated: Option<Activated>,
    /// What is known about the replaced cluster; `None` if version 0.1.1 made the restore.
    pub(crate) predecessor: Option<Predecessor>,
}

/// Facts about the cluster that a restored cluster replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Predecessor {
    /// The first fence that the backup lacks: attempts from this fence on were assigned after the backup.
    pub first_lost: Fence,
    /// The lowest fence of any attempt that was open in the backup, or `first_lost` if none was open.
    pub oldest_open: Fence,
    /// The time of the last entry in the backup.
    pub written_at: WallTime,
    /// The longest lease that the replaced cluster is known or assumed to have granted, without the drift allowance.
    pub lease: Span,
    /// When the new cluster was activated. The replaced cluster is assumed to have granted no lease after this time.
    pub(crate) replaced_at: Elapsed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Activated {
    /// The number from which epochs, fences and graph numbers restart.
    pub(crate) base: u64,
    pub(crate) index: LogIndex,
    /// When the last lease of the previous cluster ends.
    pub(crate) leases_end: Elapsed,
}

/// The inputs of [`State::into_restored`](crate::State::into_restored), which must be equal on all queens of one restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestorePlan {
    /// Identifies the restore until the cluster has its unique id.
    pub seed: [u64; 2],
    /// Epochs and fences will exceed this number, regardless of the clocks. At most [`RestorePlan::MAX_FENCE_ABOVE`].
    pub fence_above: u64,
}

impl Restore {
    /// See [`Activation::UNKNOWN_FORAGER`](crate::Activation::UNKNOWN_FORAGER).
    pub(crate) const UNKNOWN_FORAGER: ForagerNo = ForagerNo(u32::MAX);
}

impl RestorePlan {
    /// The maximum of `fence_above`. It leaves room below the largest signed 64-bit integer, so that fences fit in SQL
    /// columns.
    pub const MAX_FENCE_ABOVE: u64 = 1 << 62;
}
