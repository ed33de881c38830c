//! Passes received snapshots to openraft one at a time.
//!
//! When openraft accepts a snapshot, it discards the log ids that the snapshot covers. If that snapshot then waits
//! behind another installation, openraft can try to apply the discarded entries, and panics
//! (`docs/decisions/0001-openraft.md`).

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;

use openraft::Raft;
use openraft::raft::SnapshotResponse;
use tokio::sync::{Semaphore, oneshot};

use crate::snapshot::RaftSnapshot;
use crate::state_machine::StateMachine;
use crate::tasks::Tasks;
use crate::types::{Types, Vote};

pub(crate) struct Installer {
    raft: Raft<Types, StateMachine>,
    tasks: Tasks,
    install_lock: Arc<Semaphore>,
}

impl Installer {
    pub(crate) fn new(raft: Raft<Types, StateMachine>, tasks: Tasks) -> Self {
        Self { raft, tasks, install_lock: Arc::new(Semaphore::new(1)) }
    }

    /// Waits until earlier snapshots are installed, then installs `snapshot`.
    pub(super) async fn install(&self, vote: Vote, snapshot: RaftSnapshot) -> io::Result<SnapshotResponse<Types>> {
        let install_lock = self.install_lock.clone().acquire_owned().await.map_err(io::Error::other)?;
        let (raft, (sender, response)) = (self.raft.clone(), oneshot::channel());
        // A broken connection drops this future while openraft continues, so a separate task holds the permit.
        self.tasks.spawn(async move {
            let _ = sender.send(raft.install_full_snapshot(vote, snapshot).await);
            drop(install_lock);
        });
        response.await.map_err(io::Error::other)?.map_err(io::Error::other)
    }
}
