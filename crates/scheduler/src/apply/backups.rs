//! Applies a [`BackupCommand`].

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Step;
use crate::command::BackupCommand;
use crate::state::{BackupRecord, Reply};

impl Step<'_> {
    /// `Begin` is O(graphs + schedules + datasets).
    pub(super) fn backup(&mut self, command: BackupCommand) -> Reply {
        let core = &mut self.state.core;
        match command {
            BackupCommand::Begin { taken_at } => {
                let open = || core.graphs.values().filter(|graph| graph.finished_at.is_none());
                let of_schedules = core.schedules.records.iter().map(|(_, record)| record.bundle);
                let bundles: BTreeSet<_> = open().map(|graph| graph.shape.bundle()).chain(of_schedules).collect();
                let datasets = bundles.into_iter().flat_map(|bundle| core.files.datasets_of(bundle));
                let pinned: BTreeSet<_> = datasets
                    .filter_map(|digest| Some(core.files.datasets.get(digest)?.number))
                    .chain(open().filter(|graph| graph.shape.has_outputs()).map(|graph| graph.no))
                    .collect();
                core.files.backups.pending = Some(Arc::new(BackupRecord {
                    index: core.applied.index,
                    taken_at,
                    graphs: core.graphs.len() as u64,
                    open_graphs: open().count() as u64,
                    pinned: pinned.into_iter().collect(),
                }));
            }
            BackupCommand::Keep { index } => core.files.backups.keep(index),
            BackupCommand::Forget { before } => core.files.backups.forget_before(before),
        }
        Reply::Done
    }
}
