//! What the cluster replicates about its archive: where it begins, and the changes that wait to be written.

use std::sync::Arc;

use antfarm_model::{BatchId, Elapsed, LogIndex, Name, Namespace, Series, Span, WallTime};

use super::{ClusterUid, Policy};
use crate::collections::{SharedMap, of_text};

/// Empty below feature level 3.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Archive {
    pub(crate) root: ArchiveRoot,
    /// The changes that are not archived yet, by sequence number.
    pub(crate) pending: SharedMap<u64, TokenChange>,
}

/// The archive's entry points, and the retention settings that [`Policy`] lacks. Its size does not depend on what is
/// archived.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ArchiveRoot {
    /// `retention.archive`; `None` until a leader with a store has set it.
    pub retention: Option<Span>,
    /// Everything that was archived before this time has expired.
    pub horizon: Elapsed,
    /// The cluster that this one was restored from, which may have archived more after the backup.
    pub predecessor: Option<Namespace>,
    /// The number of changes that were not recorded because too many were pending.
    pub dropped_changes: u64,
    /// `retention.failed`, if the queens' files set it. It also applies while the archive is off.
    pub failed_retention: Option<Span>,
    /// What an unset `retention.failed` means. Only a cluster that was created at feature level 4 or later has it.
    pub default_failed_retention: Option<Span>,
    /// Which finished graphs have lost their outputs while they wait for the archive.
    pub outputs_horizon: OutputsHorizon,
    pub(crate) next_change: u64,
    pub(crate) heads: [Option<BatchId>; Series::ALL.len()],
}

/// A graph that ended before the time for its outcome has expired outputs. The times never decrease.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct OutputsHorizon {
    pub(crate) ordinary: Elapsed,
    /// For the graphs that failed or expired.
    pub(crate) failed: Elapsed,
}

/// A change that a client made with a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenChange {
    /// The log entry that made the change.
    pub index: LogIndex,
    /// The time of that entry.
    pub at: WallTime,
    /// The token's name.
    pub by: Name,
    /// What was done, such as `graph_cancelled`.
    pub action: Arc<str>,
    /// The name of what was changed; empty for the cluster as a whole.
    pub subject: Arc<str>,
}

impl Archive {
    /// Keeps the heads, so that the restored cluster reads and extends the history of the one that it replaces.
    pub(crate) fn restore(&mut self, replaced: Option<ClusterUid>) {
        if let Some(replaced) = replaced.filter(|_| self.root.retention.is_some()) {
            self.root.predecessor = Some(Namespace(replaced.bits));
        }
    }

    /// Memory use in bytes. O(pending changes).
    pub(crate) fn bytes(&self) -> usize {
        let texts = self.pending.iter().flat_map(|(_, it)| [it.by.as_str(), &it.action, &it.subject]);
        self.pending.bytes() + texts.map(of_text).sum::<usize>()
    }
}

impl ArchiveRoot {
    /// Whether retention archives graphs before it removes them.
    pub fn is_on(&self) -> bool {
        self.retention.is_some_and(|retention| retention > Span(0))
    }

    /// How long a failed or expired graph is kept, if other graphs are kept for `finished`.
    ///
    /// The default does not apply below the default of `retention.finished`: whoever shortens that wants graphs gone.
    pub fn retention_of_failed(&self, finished: Span) -> Span {
        let default = self.default_failed_retention.filter(|_| finished >= Policy::default().retention);
        self.failed_retention.or(default).map_or(finished, |failed| failed.max(finished))
    }

    /// The newest batch of a series; `None` if it has none that has not expired.
    pub fn head(&self, series: Series) -> Option<BatchId> {
        self.heads[series as usize].filter(|head| head.at >= self.horizon)
    }
}

impl TokenChange {
    /// Maximum number of pending changes. Submissions may take only half, so that they cannot displace rarer changes.
    pub const MAX_PENDING: usize = 65_536;
}
