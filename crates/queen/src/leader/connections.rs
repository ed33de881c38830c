//! Buffers outgoing messages for each open forager connection, on leaders and followers alike.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::FeatureLevel;
use antfarm_protocol::{AttemptRef, Extension, Log, LogRequest, MAX_ATTEMPTS, QueenMessage};
use tokio::sync::oneshot;

use crate::sessions::{Batch, SessionId, SessionSender};

/// Most unanswered log requests per connection.
const MAX_LOG_REQUESTS: usize = 64;

/// All open connections. Idle ones add no cost to [`send`](Self::send).
#[derive(Default)]
pub(super) struct Connections {
    all: BTreeMap<SessionId, Connection>,
    /// Connections that may have unsent messages.
    touched: Vec<SessionId>,
}

impl Connections {
    pub(super) fn open(&mut self, id: SessionId, sender: SessionSender, level: FeatureLevel) {
        let connection = Connection {
            id,
            sender,
            level,
            extensions: Vec::new(),
            unsent: Vec::new(),
            log_requests: BTreeMap::new(),
            next_request: 0,
        };
        self.all.insert(id, connection);
    }

    pub(super) fn close(&mut self, id: SessionId) {
        self.all.remove(&id);
    }

    pub(super) fn get_mut(&mut self, id: SessionId) -> Option<&mut Connection> {
        if self.touched.last() != Some(&id) {
            self.touched.push(id);
        }
        self.all.get_mut(&id)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Connection> {
        self.touched.extend(self.all.keys());
        self.all.values_mut()
    }

    /// Sends all queued messages. Returns the sessions whose channel is full or closed.
    pub(super) fn send(&mut self) -> Vec<SessionId> {
        let mut touched = std::mem::take(&mut self.touched);
        touched.sort_unstable();
        touched.dedup();
        touched.retain(|id| self.all.get_mut(id).is_some_and(|connection| !connection.send()));
        touched
    }

    /// Drops all queued messages except log requests, which need no authority and have a client waiting.
    pub(super) fn discard_unsent(&mut self) {
        for connection in self.all.values_mut() {
            connection.extensions.clear();
            connection.unsent.retain(|message| matches!(message, QueenMessage::LogRequest(_)));
        }
    }
}

pub(super) struct Connection {
    id: SessionId,
    sender: SessionSender,
    level: FeatureLevel,
    extensions: Vec<Extension>,
    unsent: Vec<QueenMessage>,
    log_requests: BTreeMap<u64, oneshot::Sender<Option<Arc<str>>>>,
    next_request: u64,
}

impl Connection {
    pub(super) fn id(&self) -> SessionId {
        self.id
    }

    pub(super) fn level(&self) -> FeatureLevel {
        self.level
    }

    /// Queues an extension ahead of all unsent messages, if the session's level allows it.
    pub(super) fn offer(&mut self, extension: Extension) {
        if extension.level() <= self.level {
            self.extensions.push(extension);
        }
    }

    /// Queues a message. Consecutive confirmations are merged.
    pub(super) fn queue(&mut self, message: impl Into<QueenMessage>) {
        let message = message.into();
        if let (QueenMessage::Confirmed(more), Some(QueenMessage::Confirmed(last))) = (&message, self.unsent.last_mut())
            && last.epoch == more.epoch
            && last.attempts.len() + more.attempts.len() <= MAX_ATTEMPTS
        {
            last.attempts.extend_from_slice(&more.attempts);
            return;
        }
        self.unsent.push(message);
    }

    /// Requests an attempt's log from the forager. Drops `answer` if too many requests are open.
    pub(super) fn request_log(&mut self, attempt: AttemptRef, answer: oneshot::Sender<Option<Arc<str>>>) {
        self.log_requests.retain(|_, answer| !answer.is_closed());
        if self.log_requests.len() >= MAX_LOG_REQUESTS {
            return;
        }
        let request = self.next_request;
        self.next_request += 1;
        self.log_requests.insert(request, answer);
        self.unsent.push(LogRequest { request, attempt }.into());
    }

    pub(super) fn on_log(&mut self, log: &Log) {
        if let Some(answer) = self.log_requests.remove(&log.request) {
            let _ = answer.send(log.found.then(|| Arc::clone(&log.text))); // the client may be gone
        }
    }

    fn send(&mut self) -> bool {
        self.sender.send(Batch {
            extensions: std::mem::take(&mut self.extensions),
            messages: std::mem::take(&mut self.unsent),
        })
    }
}
