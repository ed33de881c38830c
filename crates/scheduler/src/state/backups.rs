//! The automatic backups that the cluster keeps, and the graphs whose files they need.

use std::sync::Arc;

use antfarm_model::{GraphNo, LogIndex, WallTime};

/// The automatic backups of this cluster. A restored cluster starts without any.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct Backups {
    /// The backups that were read back and loaded, oldest first.
    pub kept: Vec<Arc<BackupRecord>>,
    /// The backup that began last, unless it is in `kept`. No other can still get there.
    pub pending: Option<Arc<BackupRecord>>,
}

/// One automatic backup.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct BackupRecord {
    /// The entry that began the backup, which names it.
    pub index: LogIndex,
    /// When it began, by the leader's clock.
    pub taken_at: WallTime,
    /// The number of graphs in the state.
    pub graphs: u64,
    /// The number of those that had not finished.
    pub open_graphs: u64,
    /// The open graphs that declare outputs, and the datasets of open graphs and of schedules, in order. Those that a
    /// newer kept backup pins are left out, because it is forgotten later.
    pub pinned: Vec<GraphNo>,
}

impl Backups {
    /// Whether a backup needs the graph's files. A later backup never needs files that the state does not need now, so
    /// `false` permits their deletion on the evidence of any replica.
    pub fn pins(&self, graph: GraphNo) -> bool {
        self.all().any(|backup| backup.pins(graph))
    }

    /// The graphs that [`Self::pins`] accepts. One can appear twice.
    pub fn pinned(&self) -> impl Iterator<Item = GraphNo> {
        self.all().flat_map(|backup| backup.pinned.iter().copied())
    }

    /// Whether neither this state nor a later one keeps a backup. If there is a kept backup, this is false for the newest.
    pub fn is_obsolete(&self, index: LogIndex) -> bool {
        self.all().any(|backup| backup.index > index) && self.all().all(|backup| backup.index != index)
    }

    pub(crate) fn keep(&mut self, index: LogIndex) {
        let Some(new) = self.pending.take_if(|pending| pending.index == index) else { return };
        for older in &mut self.kept {
            Arc::make_mut(older).pinned.retain(|graph| !new.pins(*graph));
        }
        self.kept.retain(|older| older.index < index);
        self.kept.push(new);
    }

    pub(crate) fn forget_before(&mut self, index: LogIndex) {
        let newest = self.kept.last().map_or(index, |newest| newest.index);
        self.kept.retain(|backup| backup.index >= index.min(newest));
    }

    pub(crate) fn is_ordered(&self) -> bool {
        self.all().is_sorted_by_key(|backup| backup.index) && self.all().all(|backup| backup.pinned.is_sorted())
    }

    /// Memory use in bytes. O(backups).
    pub(crate) fn bytes(&self) -> usize {
        self.all().map(|backup| size_of::<BackupRecord>() + size_of_val(&*backup.pinned)).sum()
    }

    fn all(&self) -> impl Iterator<Item = &Arc<BackupRecord>> {
        self.kept.iter().chain(&self.pending)
    }
}

impl BackupRecord {
    /// Whether the graph is in `pinned`.
    pub fn pins(&self, graph: GraphNo) -> bool {
        self.pinned.binary_search(&graph).is_ok()
    }
}
