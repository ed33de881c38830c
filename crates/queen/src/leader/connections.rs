//! Buffers outgoing messages for each open forager connection, on leaders and followers alike.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use antfarm_model::ProtocolLevel;
use antfarm_protocol::session::{Profile, ToForager};
use antfarm_protocol::{
    AttemptRef, HistoryChunk, HistoryRead, LogRead, LogRequest, LongestLease, MAX_ATTEMPTS, Prefetch,
};
use antfarm_scheduler::Capability;
use tokio::sync::oneshot;

use super::large_arguments::SessionArguments;
use super::send_window::SendWindow;
use crate::sessions::{Batch, ForagerHistory, ForagerLog, SessionId, SessionSender, Transfer};

/// Maximum number of pending log requests per connection. The same limit applies to history requests.
const MAX_LOG_REQUESTS: usize = 64;

/// All open connections. Idle ones add no cost to [`send`](Self::send).
#[derive(Default)]
pub(super) struct Connections {
    all: BTreeMap<SessionId, Connection>,
    /// Connections that may have unsent messages.
    dirty: Vec<SessionId>,
}

impl Connections {
    pub(super) fn open(&mut self, id: SessionId, sender: SessionSender, level: ProtocolLevel) {
        let connection = Connection {
            id,
            sender,
            level,
            profile: Profile::default(),
            prefetch: None,
            unsent: Vec::new(),
            arguments: SessionArguments::default(),
            window: SendWindow::new(),
            transfer: None,
            log_requests: BTreeMap::new(),
            history_requests: BTreeMap::new(),
            longest_lease: None,
            next_request: 0,
        };
        self.all.insert(id, connection);
    }

    pub(super) fn close(&mut self, id: SessionId) {
        self.all.remove(&id);
    }

    pub(super) fn get_mut(&mut self, id: SessionId) -> Option<&mut Connection> {
        if self.dirty.last() != Some(&id) {
            self.dirty.push(id);
        }
        self.all.get_mut(&id)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Connection> {
        self.dirty.extend(self.all.keys());
        self.all.values_mut()
    }

    /// Sends all queued messages. Returns the sessions whose channel is full.
    pub(super) fn send(&mut self) -> Vec<SessionId> {
        let mut dirty = std::mem::take(&mut self.dirty);
        dirty.sort_unstable();
        dirty.dedup();
        dirty.retain(|id| self.all.get_mut(id).is_some_and(|connection| !connection.send()));
        dirty
    }

    /// Drops all queued messages except log requests, which do not depend on leadership and have a client waiting.
    pub(super) fn discard_unsent(&mut self) {
        for connection in self.all.values_mut() {
            connection.unsent.retain(|message| matches!(message, ToForager::ReadLog(_) | ToForager::ReadLogTail(_)));
        }
    }
}

pub(super) struct Connection {
    id: SessionId,
    sender: SessionSender,
    level: ProtocolLevel,
    pub(super) profile: Profile,
    /// The forager's latest prefetch offer, kept until the leader proposes it.
    pub(super) prefetch: Option<Prefetch>,
    unsent: Vec<ToForager>,
    pub(super) arguments: SessionArguments,
    pub(super) window: SendWindow,
    transfer: Option<Arc<Transfer>>,
    log_requests: BTreeMap<u64, oneshot::Sender<ForagerLog>>,
    history_requests: BTreeMap<u64, oneshot::Sender<ForagerHistory>>,
    /// The longest lease that the forager reported, kept until a leader processes the report.
    pub(super) longest_lease: Option<LongestLease>,
    next_request: u64,
}

impl Connection {
    pub(super) fn id(&self) -> SessionId {
        self.id
    }

    pub(super) fn supports(&self, capability: Capability) -> bool {
        capability.is_offered_at(self.level)
    }

    pub(super) fn level(&self) -> ProtocolLevel {
        self.level
    }

    /// Queues a message. Consecutive confirmations are merged.
    pub(super) fn queue(&mut self, message: impl Into<ToForager>) {
        let message = message.into();
        if let (ToForager::Confirmed(more), Some(ToForager::Confirmed(last))) = (&message, self.unsent.last_mut())
            && last.epoch == more.epoch
            && last.attempts.len() + more.attempts.len() <= MAX_ATTEMPTS
        {
            last.attempts.extend_from_slice(&more.attempts);
            return;
        }
        self.unsent.push(message);
    }

    /// Queues a transfer of large arguments behind all unsent messages. The returned `Weak` stays alive until the
    /// transfer has ended.
    pub(super) fn start_transfer(&mut self, transfer: Transfer) -> Weak<Transfer> {
        Arc::downgrade(self.transfer.insert(Arc::new(transfer)))
    }

    /// Requests an attempt's log from the forager. Drops `reply_to` if too many requests are open.
    pub(super) fn request_log(&mut self, attempt: AttemptRef, offset: u64, reply_to: oneshot::Sender<ForagerLog>) {
        self.log_requests.retain(|_, reply_to| !reply_to.is_closed());
        if self.log_requests.len() >= MAX_LOG_REQUESTS {
            return;
        }
        let request = self.next_request;
        self.next_request += 1;
        self.log_requests.insert(request, reply_to);
        if self.supports(Capability::LogOffsets) {
            self.queue(LogRead { request, attempt, offset });
        } else {
            self.queue(LogRequest { request, attempt });
        }
    }

    pub(super) fn on_log(&mut self, request: u64, log: ForagerLog) {
        if let Some(reply_to) = self.log_requests.remove(&request) {
            let _ = reply_to.send(log); // the client may be gone
        }
    }

    /// Requests a chunk of the forager's history. Drops `reply_to` if too many requests are open.
    pub(super) fn request_history(&mut self, read: HistoryRead, reply_to: oneshot::Sender<ForagerHistory>) {
        self.history_requests.retain(|_, reply_to| !reply_to.is_closed());
        if self.history_requests.len() < MAX_LOG_REQUESTS {
            self.history_requests.insert(self.next_request, reply_to);
            self.queue(HistoryRead { request: self.next_request, ..read });
            self.next_request += 1;
        }
    }

    pub(super) fn on_history(&mut self, chunk: HistoryChunk) {
        if let Some(reply_to) = self.history_requests.remove(&chunk.request) {
            let _ = reply_to.send(ForagerHistory::Chunk(chunk)); // the client may be gone
        }
    }

    fn send(&mut self) -> bool {
        self.sender.send(Batch {
            messages: std::mem::take(&mut self.unsent),
            transfer: self.transfer.take(),
            room: self.window.take(),
        })
    }
}
