//! Queries about the archive, and what waits to be written to it.

use antfarm_model::{Elapsed, GraphNo, Span};

use super::State;
use crate::state::{ArchiveRoot, TokenChange};

impl State {
    /// The archive's setting and entry points.
    #[doc(hidden)]
    pub fn archive(&self) -> ArchiveRoot {
        self.core.files.archive.root
    }

    /// The changes made with tokens that are not archived yet, oldest first.
    #[doc(hidden)]
    pub fn pending_changes(&self) -> impl Iterator<Item = &TokenChange> {
        self.core.files.archive.pending.iter().map(|(_, change)| change)
    }

    /// The number of [`pending_changes`](Self::pending_changes).
    #[doc(hidden)]
    pub fn pending_change_count(&self) -> usize {
        self.core.files.archive.pending.len()
    }

    /// The finished graphs without open attempts, each with the time of its end, oldest first.
    #[doc(hidden)]
    pub fn removable_graphs(&self) -> impl Iterator<Item = (Elapsed, GraphNo)> {
        let all = self.index.finished.by_due_time(Span(0), Span(0));
        all.filter(|(_, graph)| self.is_idle(*graph))
    }
}
