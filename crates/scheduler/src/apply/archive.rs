//! Applies an [`ArchiveCommand`].

use antfarm_model::{BatchId, Series};

use super::{Answer, Step};
use crate::command::{ArchiveCommand, Refusal};
use crate::state::Reply;

impl Step<'_> {
    pub(super) fn archive(&mut self, command: &ArchiveCommand) -> Answer {
        let (now, root) = (self.elapsed(), &mut self.state.core.files.archive.root);
        match command {
            ArchiveCommand::SetRetention(retention) => root.retention = Some(*retention),
            &ArchiveCommand::SetFailedRetention { configured, default } => {
                (root.failed_retention, root.default_failed_retention) = (configured, default);
            }
            ArchiveCommand::Expire(horizon) => root.horizon = root.horizon.max(now.min(*horizon)),
            ArchiveCommand::ExpireOutputs => {
                self.state.core.files.archive.root.outputs_horizon = self.state.outputs_horizon_at(now);
            }
            ArchiveCommand::Graphs { replaces, head, archived } => {
                for &(graph, run) in archived {
                    let record = self.graph(graph)?;
                    let is_idle = record.finished_at.is_some() && self.state.open_attempts(graph).next().is_none();
                    if record.run != run || !is_idle {
                        return Err(Refusal::GraphActive);
                    }
                }
                self.move_head(Series::Graphs, *replaces, *head)?;
                let policy = self.state.settings().map_or_default(|settings| settings.policy);
                for &(graph, _) in archived {
                    let _ = self.remove_graph(graph, policy.dedupe_window); // fails only for a graph listed twice
                }
            }
            ArchiveCommand::Changes { replaces, head, through } => {
                self.move_head(Series::Changes, *replaces, *head)?;
                let pending = &mut self.state.core.files.archive.pending;
                let covered = pending.iter().take_while(|(_, change)| change.index <= *through);
                for number in covered.map(|(number, _)| *number).collect::<Vec<_>>() {
                    pending.remove(&number);
                }
            }
        }
        Ok(Reply::Done)
    }

    fn move_head(&mut self, series: Series, replaces: Option<BatchId>, head: Option<BatchId>) -> Result<(), Refusal> {
        let root = &mut self.state.core.files.archive.root;
        // A head that expired during the write counts as unchanged.
        if root.head(series) != replaces.filter(|seen| seen.at >= root.horizon) {
            return Err(Refusal::StoreChanged);
        }
        root.heads[series as usize] = head;
        Ok(())
    }
}
