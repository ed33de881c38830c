//! Archives the changes that were made with tokens.

use std::collections::BTreeSet;

use antfarm_api::views::TokenChangeView;
use antfarm_model::{LogIndex, Series};
use antfarm_scheduler::{ArchiveCommand, State, TokenChange};
use antfarm_store::{Archive, Entry};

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
        let is_from_backup = |state: &State| state.restore_base() >= Some(state.fence(changes[0].index).0);
        let archived = if self.context.read(is_from_backup) {
            archived_since(&archive, changes[0].index).await?
        } else {
            BTreeSet::new()
        };
        let mut batch = archive.begin(namespace, self.context.clock.now().elapsed);
        let is_new = |change: &&TokenChange| !archived.contains(&(change.index.0, change.at.to_string()));
        for TokenChange { index, at, by, action, subject } in changes.iter().filter(is_new) {
            let (action, subject) = (action.to_string(), subject.to_string());
            batch.add(&TokenChangeView { index: index.0, at: at.to_string(), by: by.to_string(), action, subject });
        }
        let head = batch.finish(newest).await.map_err(Stall::from);
        let written = head.map(|head| ArchiveCommand::Changes { replaces: archive.head, head, through });
        Ok(self.commit(Series::Changes, batch, written).await? && changes.len() > MAX_CHANGES)
    }
}

/// The log index and the time of each archived change from `first` on. A backup can hold changes that an earlier
/// cluster went on to archive. The index alone does not tell, because two restores of one backup use the same ones.
async fn archived_since(archive: &Archive, first: LogIndex) -> Result<BTreeSet<(u64, String)>, Stall> {
    let (mut found, mut after) = (BTreeSet::new(), None);
    loop {
        let listed = archive.list(after, MAX_CHANGES, Entry::summary::<TokenChangeView>).await.map_err(Stall::from);
        let (changes, next) = if let Err(Stall::Lost(_)) = listed { return Ok(found) } else { listed? };
        after = next.filter(|_| changes.iter().all(|change| change.index >= first.0));
        found.extend(changes.into_iter().map(|change| (change.index, change.at)));
        if after.is_none() {
            return Ok(found);
        }
    }
}

fn oldest_pending(state: &State) -> Vec<TokenChange> {
    if !state.archive().is_on() {
        return Vec::new();
    }
    let last = state.pending_changes().nth(MAX_CHANGES).map(|change| change.index);
    state.pending_changes().take_while(|change| last.is_none_or(|last| change.index <= last)).cloned().collect()
}
