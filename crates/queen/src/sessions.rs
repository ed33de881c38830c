//! Forager sessions: one WebSocket each, on leaders and followers alike.
//!
//! The leader task receives from all sessions through one bounded channel, and replies through one bounded channel per
//! session. Only lease renewals and reads of bundles bypass the leader task.

mod bundles;
mod cluster_headers;
mod permitted_name;
mod presence;
mod renewal;
mod socket;
mod transfer;
mod version;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_model::{ForagerNo, ProtocolLevel};
use antfarm_planted::{Bug, planted};
use antfarm_protocol::session::{AttemptEnd, ToForager, ToQueen};
use antfarm_protocol::{HistoryChunk, HistoryRead, LogBytes};
use antfarm_replication::QueueLength;
use antfarm_scheduler::AttemptId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

pub(crate) use permitted_name::PermittedName;
pub(crate) use presence::Announcements;
use presence::Presence;
pub(crate) use renewal::Permit;
use renewal::Renewals;
pub(crate) use socket::upgrade;
pub(crate) use transfer::Transfer;

/// Maximum number of events queued for the leader task. Sessions stop reading while the queue is full.
pub(crate) const MAX_QUEUED_EVENTS: usize = 4_096;

/// Maximum number of batches queued for one session. A session that exceeds this is closed.
const MAX_UNSENT: usize = 1_024;

/// How long a forager may take to reply to a log request.
const LOG_TIMEOUT: Duration = Duration::from_secs(4);

/// How long a forager may take to reply to a history request.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(2);

/// Identifies a session. Ids are never reused within a queen's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionId(u64);

/// An event that a forager session or an HTTP handler sends to the leader task.
pub(crate) enum SessionEvent {
    /// A forager connected.
    Opened(SessionId, SessionSender, ProtocolLevel),
    /// The forager sent messages. The permit counts them against the queue's size until they are handled.
    Received(SessionId, Vec<ToQueen>, OwnedSemaphorePermit),
    /// The connection is gone.
    Closed(SessionId),
    /// A client requested an attempt's log from this offset on.
    LogRequested(ForagerNo, AttemptId, u64, oneshot::Sender<ForagerLog>),
    /// A client requested a part of a forager's history. The leader task sets the request's number.
    HistoryRequested(ForagerNo, HistoryRead, oneshot::Sender<ForagerHistory>),
    /// A success from before a restore was checked. The flag says whether it belongs to the instance that it names.
    Identified(SessionId, Box<AttemptEnd>, bool),
}

/// The reply to a history request.
#[derive(Debug)]
pub(crate) enum ForagerHistory {
    Chunk(HistoryChunk),
    /// The running attempts of a forager below protocol level 3, which keeps no history.
    OnlyRunning(Vec<AttemptId>),
}

/// Outgoing messages for one session.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) messages: Vec<ToForager>,
    /// A transfer of large arguments. It starts after `messages` and replaces any unfinished transfer. Later batches do
    /// not wait for it.
    pub(crate) transfer: Option<Arc<Transfer>>,
    /// Counts the arguments in `messages` until they are written.
    pub(crate) room: Option<OwnedSemaphorePermit>,
}

/// The sending end of one session's outgoing queue. Dropping it closes the session.
#[derive(Debug, Clone)]
pub(crate) struct SessionSender(mpsc::Sender<Batch>);

impl SessionSender {
    /// Queues messages. Returns false if the session's channel is full. A closed channel is not an error here, because
    /// the session reports its closing separately.
    pub(crate) fn send(&self, batch: Batch) -> bool {
        (batch.messages.is_empty() && batch.transfer.is_none())
            || !matches!(self.0.try_send(batch), Err(mpsc::error::TrySendError::Full(_)))
    }
}

/// A forager's reply to a log request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ForagerLog {
    Chunk(LogBytes),
    /// The last 64 KiB of the log, if there is one. Sent at protocol level 1, which has no offsets.
    Tail(Option<Arc<str>>),
}

/// A cheap handle to all sessions.
#[derive(Clone)]
pub(crate) struct Sessions {
    pub(crate) renewals: Arc<Renewals>,
    pub(crate) presence: Arc<Presence>,
    events: mpsc::Sender<SessionEvent>,
    /// Limit on the total size of the queued messages.
    max_kib: usize,
    free_kib: Arc<Semaphore>,
    next: Arc<std::sync::atomic::AtomicU64>,
    /// The channels of the open sessions, for reporting their lengths.
    senders: Arc<Mutex<Vec<mpsc::WeakSender<Batch>>>>,
}

impl Sessions {
    /// Returns the handle and the receiver of all session events.
    pub(crate) fn new(max_bytes: usize) -> (Self, mpsc::Receiver<SessionEvent>) {
        let (events, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
        let max_kib = max_bytes >> 10;
        let free_kib = Arc::new(Semaphore::new(max_kib));
        let (renewals, presence) = Default::default();
        (
            Self { renewals, presence, events, max_kib, free_kib, next: Arc::default(), senders: Arc::default() },
            receiver,
        )
    }

    /// The lengths of the incoming queue and of the longest outgoing one.
    pub(crate) fn queues(&self) -> [QueueLength; 3] {
        let senders = self.senders.lock().unwrap_or_else(PoisonError::into_inner);
        let longest = senders.iter().filter_map(mpsc::WeakSender::upgrade).map(|sender| queue_length(&sender)).max();
        let kib = self.max_kib.saturating_sub(self.free_kib.available_permits());
        [
            QueueLength { name: "forager messages", length: queue_length(&self.events), limit: MAX_QUEUED_EVENTS },
            QueueLength { name: "KiB of forager messages", length: kib, limit: self.max_kib },
            QueueLength { name: "batches to a forager", length: longest.unwrap_or(0), limit: MAX_UNSENT },
        ]
    }

    /// Reads an attempt's log from `offset` on. Returns `None` if the forager is not connected or does not reply.
    pub(crate) async fn forager_log(&self, forager: ForagerNo, attempt: AttemptId, offset: u64) -> Option<ForagerLog> {
        let (reply_to, log) = oneshot::channel();
        self.events.send(SessionEvent::LogRequested(forager, attempt, offset, reply_to)).await.ok()?;
        tokio::time::timeout(LOG_TIMEOUT, log).await.ok()?.ok()
    }

    /// Reads a chunk of a forager's history. Returns `None` if the forager is not connected or does not reply.
    pub(crate) async fn forager_history(&self, forager: ForagerNo, read: HistoryRead) -> Option<ForagerHistory> {
        let (reply_to, history) = oneshot::channel();
        self.events.send(SessionEvent::HistoryRequested(forager, read, reply_to)).await.ok()?;
        tokio::time::timeout(HISTORY_TIMEOUT, history).await.ok()?.ok()
    }

    /// Hands a report back to the leader task, with the outcome of its check.
    pub(crate) async fn identified(&self, id: SessionId, end: AttemptEnd, is_same: bool) {
        let _ = self.events.send(SessionEvent::Identified(id, Box::new(end), is_same)).await; // the task may have ended
    }

    /// Queues the messages from a frame of size `bytes`, waiting for room. Returns false if the leader task has ended.
    async fn deliver(&self, id: SessionId, messages: Vec<ToQueen>, bytes: usize) -> bool {
        let bytes = bytes.max(size_of_val(messages.as_slice())); // decoding can grow a frame
        let kib = bytes.div_ceil(1 << 10).min(self.max_kib);
        let permit = self.free_kib.clone().acquire_many_owned(u32::try_from(kib).unwrap_or(u32::MAX)).await;
        self.events.send(SessionEvent::Received(id, messages, permit.expect("it is never closed"))).await.is_ok()
    }

    fn open(&self) -> (SessionId, SessionSender, mpsc::Receiver<Batch>) {
        let id = SessionId(self.next.fetch_add(1, std::sync::atomic::Ordering::Relaxed));
        let bound = if planted(Bug::UnboundedOutbox) { Semaphore::MAX_PERMITS } else { MAX_UNSENT };
        let (sender, receiver) = mpsc::channel(bound);
        let mut senders = self.senders.lock().unwrap_or_else(PoisonError::into_inner);
        senders.retain(|sender| sender.strong_count() > 0);
        senders.push(sender.downgrade());
        (id, SessionSender(sender), receiver)
    }
}

/// The number of items in a channel.
pub(crate) fn queue_length<T>(queue: &mpsc::Sender<T>) -> usize {
    queue.max_capacity() - queue.capacity()
}
