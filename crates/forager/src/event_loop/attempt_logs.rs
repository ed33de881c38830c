//! Stores the logs of attempts, serves them to queens, and decides when the keeper may discard an ended attempt.

use antfarm_model::{Name, Namespace};
use antfarm_protocol::{AttemptRef, LogBytes};
use antfarm_store::Store;

use super::sessions::Sessions;
use super::table::{AttemptTable, Running};
use crate::attempt::{Log, LogRequest, Slice};
use crate::keeper::KeeperClient;
use crate::logs::{Destination, LogStore, Stage};

/// Gives access to attempt logs. The keeper has the logs of running attempts, and the log store has all others.
pub(crate) struct AttemptLogs {
    store: LogStore,
    keeper: KeeperClient,
    /// Attempts that the keeper may discard once the journal is written.
    releasable: Vec<AttemptRef>,
    /// The object store, and the namespace whose marker it was last seen to have.
    verified: Option<(Store, Namespace)>,
}

impl AttemptLogs {
    pub(crate) fn new(store: LogStore, keeper: KeeperClient) -> Self {
        Self { store, keeper, releasable: Vec::new(), verified: None }
    }

    /// Records that `store` is the object store of the cluster with this namespace.
    pub(super) fn set_store(&mut self, store: Store, namespace: Namespace) {
        self.verified = Some((store, namespace));
    }

    /// Uploads logs while the verified namespace is that of the cluster that the forager is bound to. A restored cluster
    /// has another one, and attempts with fences below `restore_base` do not belong to it.
    pub(super) fn follow_cluster(&mut self, uid: Option<&Name>, restore_base: u64, table: &AttemptTable) {
        let Some((store, namespace)) = &self.verified else { return };
        if uid.and_then(|uid| uid.as_str().parse().ok()) != Some(*namespace) {
            self.store.stop_uploads();
        } else if self.store.upload_namespace() != Some(*namespace) {
            let running = table.running().map(|(attempt, _)| *attempt).collect();
            self.store
                .start_uploads(Destination { store: store.clone(), namespace: *namespace, restore_base }, running);
        }
    }

    pub(super) fn checkpoint(&self, attempt: AttemptRef, log: Log) {
        self.store.save(attempt, log, Stage::Running);
    }

    /// Stores the final log of an attempt.
    pub(super) fn ended(&mut self, attempt: AttemptRef, log: Log, is_success: bool, is_program: bool) {
        let is_empty = log.kept_bytes() == 0;
        // Only a failed program with a log must stay with the keeper until the log is on disk, so that a forager crash
        // cannot lose the log. Other programs can be released sooner.
        if is_program && (is_success || is_empty) {
            self.releasable.push(attempt);
        }
        if !is_empty {
            self.store.save(attempt, log, if is_success { Stage::Succeeded } else { Stage::Failed });
        }
    }

    /// Lets the keeper discard ended attempts, except failed attempts whose logs are still being written. The outcomes
    /// must already be in the journal.
    pub(super) fn release_ended(&mut self) {
        self.releasable.append(&mut self.store.take_releasable());
        if !self.releasable.is_empty() {
            self.keeper.forget(std::mem::take(&mut self.releasable));
        }
    }

    /// Handles `task.log_request` and `task.log_read`, which any queen may send.
    pub(super) fn read(&self, attempt: AttemptRef, request: LogRequest, table: &AttemptTable, sessions: &mut Sessions) {
        if table.find(&attempt).is_some_and(Running::is_program) {
            self.keeper.read_log(attempt, request);
        } else {
            self.read_stored(attempt, request, sessions);
        }
    }

    pub(super) fn read_stored(&self, attempt: AttemptRef, request: LogRequest, sessions: &mut Sessions) {
        if let Some(slice) = self.store.read(attempt, request) {
            reply(request, Some(slice), false, sessions);
        }
    }

    /// Writes the remaining logs, and returns the attempts that the keeper may now discard. A handover leaves the uploads
    /// to the next forager process, because leases are not renewed in between.
    pub(super) async fn close(mut self, is_handover: bool, hurry: impl Future<Output = ()>) -> Vec<AttemptRef> {
        if is_handover {
            self.store.stop_uploads();
        }
        self.store.finish(hurry).await
    }
}

/// Answers a log request. The session converts the reply to its protocol level.
pub(super) fn reply(request: LogRequest, slice: Option<Slice>, running: bool, sessions: &mut Sessions) {
    let LogRequest { session, number: request, offset } = request;
    if let Some(offset) = offset {
        let missing = || LogBytes { request, next: offset, ..LogBytes::default() };
        let chunk = slice.map_or_else(missing, |slice| slice.into_chunk(request, offset, running));
        return sessions.reply(session, chunk);
    }
    let text = slice.as_ref().map(|slice| String::from_utf8_lossy(&slice.bytes));
    let reply = antfarm_protocol::Log { request, found: text.is_some(), text: text.unwrap_or_default().into() };
    sessions.send(session, reply);
}
