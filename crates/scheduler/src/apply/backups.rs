//! Applies a [`BackupCommand`].

use std::sync::Arc;

use super::Step;
use crate::command::BackupCommand;
use crate::state::{BackupRecord, Reply};

impl Step<'_> {
    /// `Begin` is O(graphs).
    pub(super) fn backup(&mut self, command: BackupCommand) -> Reply {
        let core = &mut self.state.core;
        match command {
            BackupCommand::Begin { taken_at } => {
                let open = || core.graphs.values().filter(|graph| graph.finished_at.is_none());
                core.files.backups.pending = Some(Arc::new(BackupRecord {
                    index: core.applied.index,
                    taken_at,
                    graphs: core.graphs.len() as u64,
                    open_graphs: open().count() as u64,
                    pinned: open().filter(|graph| graph.shape.has_outputs()).map(|graph| graph.no).collect(),
                }));
            }
            BackupCommand::Keep { index } => core.files.backups.keep(index),
            BackupCommand::Forget { before } => core.files.backups.forget_before(before),
        }
        Reply::Done
    }
}
