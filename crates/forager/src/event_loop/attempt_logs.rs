//! Stores the logs of attempts, serves them to queens, and decides when the keeper may discard an ended attempt.

use antfarm_protocol::{AttemptRef, Extension, LogChunk};

use super::sessions::Sessions;
use super::table::{AttemptTable, Running};
use crate::attempt::{Log, LogRequest, Slice};
use crate::keeper::KeeperClient;
use crate::logs::{LogStore, Stage};

/// Gives access to attempt logs. The keeper has the logs of running attempts, and the log store has all others.
pub(crate) struct AttemptLogs {
    store: LogStore,
    keeper: KeeperClient,
    /// Attempts that the keeper may discard once the journal is written.
    releasable: Vec<AttemptRef>,
}

impl AttemptLogs {
    pub(crate) fn new(store: LogStore, keeper: KeeperClient) -> Self {
        Self { store, keeper, releasable: Vec::new() }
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

    /// Writes the remaining logs, and returns the attempts that the keeper may now discard.
    pub(super) async fn close(self) -> Vec<AttemptRef> {
        self.store.close().await
    }
}

/// Answers a log request with the message type that the request's protocol level expects.
pub(super) fn reply(request: LogRequest, slice: Option<Slice>, running: bool, sessions: &mut Sessions) {
    let LogRequest { session, number: request, offset } = request;
    if let Some(offset) = offset {
        let missing = || LogChunk { request, next: offset, ..LogChunk::default() };
        let chunk = slice.map_or_else(missing, |slice| slice.into_chunk(request, offset, running));
        return sessions.reply(session, Extension::LogChunk(chunk));
    }
    let text = slice.as_ref().map(|slice| String::from_utf8_lossy(&slice.bytes));
    let reply = antfarm_protocol::Log { request, found: text.is_some(), text: text.unwrap_or_default().into() };
    sessions.send(session, reply.into());
}
