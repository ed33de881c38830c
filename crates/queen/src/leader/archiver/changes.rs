//! Archives the changes that were made with tokens.

use antfarm_api::views::TokenChangeView;
use antfarm_model::Series;
use antfarm_scheduler::{ArchiveCommand, State, TokenChange};
use antfarm_store::Entry;

use super::{Stall, Task};

const ACTIVITY: &str = "archive the changes made with tokens";

/// A batch ends with the log entry that has this many changes before it.
const MAX_CHANGES: usize = 4_096;

impl Task {
    pub(super) async fn run_changes(&self) {
        self.inherit(Series::Changes, ACTIVITY).await;
        loop {
            self.pause(ACTIVITY, self.archive_changes().await).await;
        }
    }

    /// Returns whether more changes are likely to be pending.
    async fn archive_changes(&self) -> Result<bool, Stall> {
        let changes = self.context.read(oldest_pending);
        let Some(through) = changes.last().map(|last| last.index) else { return Ok(false) };
        let (archive, namespace) = self.open(Series::Changes).await?;
        let newest = archive.newest().await?;
        // A backup can hold changes that the previous cluster went on to archive.
        let archived = newest.entries.first().and_then(Entry::summary).map_or(0, |last: TokenChangeView| last.index);
        let mut batch = archive.begin(namespace, self.context.clock.now().elapsed);
        for TokenChange { index, at, by, action, subject } in changes.iter().filter(|it| it.index.0 > archived) {
            let (action, subject) = (action.to_string(), subject.to_string());
            batch.add(&TokenChangeView { index: index.0, at: at.to_string(), by: by.to_string(), action, subject });
        }
        let head = batch.finish(newest).await.map_err(Stall::from);
        let written = head.map(|head| ArchiveCommand::Changes { replaces: archive.head, head, through });
        Ok(self.commit(Series::Changes, batch, written).await? && changes.len() > MAX_CHANGES)
    }
}

fn oldest_pending(state: &State) -> Vec<TokenChange> {
    if !state.archive().is_on() {
        return Vec::new();
    }
    let last = state.pending_changes().nth(MAX_CHANGES).map(|change| change.index);
    state.pending_changes().take_while(|change| last.is_none_or(|last| change.index <= last)).cloned().collect()
}
