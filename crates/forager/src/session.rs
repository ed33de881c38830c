//! Connections to queens. Each address has one task, which keeps a session open and reconnects when it closes.

mod connector;
mod dialer;
mod labels;
mod large_arguments;
mod pump;
mod reachability;
mod relay;
mod socket;
mod watchdog;

use antfarm_model::{Outputs, ProtocolLevel};
use antfarm_protocol::{
    AttemptUsage, Extension, FilesResult, ForagerMessage, MAX_MESSAGES, MaskedResult, Outcome, QueenMessage, TaskResult,
};
use tokio::sync::mpsc;

use crate::cluster_identity::ClusterIdentity;
use crate::config::QueenAddress;

pub(crate) use connector::{Connector, Context};
pub(crate) use dialer::Dialer;
pub(crate) use labels::labels_message;

/// The capacity of a session's send queue. A hello and all unconfirmed reports fill at most about a quarter of it. A
/// full queue closes the session.
pub(crate) const OUTGOING_MESSAGES: usize = 4 * MAX_MESSAGES;

/// The capacity of a session's queue of extension messages. Most are replies to log reads, and a queen has at most this
/// many reads pending.
const OUTGOING_EXTENSIONS: usize = 64;

/// The queues from the event loop to a session. Dropping them ends the session.
#[derive(Debug)]
pub(crate) struct Outgoing {
    /// The queue of protocol level 1 messages. Messages that are queued together are sent in one frame.
    pub(crate) messages: mpsc::Sender<Queued>,
    /// Extension messages, which are sent only while `messages` is empty.
    pub(crate) extensions: mpsc::Sender<Extension>,
    /// The negotiated protocol level.
    pub(crate) level: ProtocolLevel,
}

/// A message that waits to be sent.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) message: ForagerMessage,
    /// Whether the message is a result in which a secret was masked.
    pub(crate) masked: bool,
    /// The stored files, if the message is a result with any.
    pub(crate) outputs: Option<Box<Outputs>>,
    /// What the program used, if the message is the end of its attempt.
    pub(crate) usage: Option<Box<AttemptUsage>>,
}

impl From<ForagerMessage> for Queued {
    fn from(message: ForagerMessage) -> Self {
        Self { message, masked: false, outputs: None, usage: None }
    }
}

impl Queued {
    /// If the message is a result with outputs or a masked secret, returns the message that replaces it at protocol
    /// level 3.
    fn as_extension(&self) -> Option<Extension> {
        let ForagerMessage::Result(TaskResult { attempt, outcome: Outcome::Succeeded { result } }) = &self.message
        else {
            return None;
        };
        if let Some(outputs) = self.outputs.as_deref().copied() {
            let stored = FilesResult { attempt: *attempt, result: result.clone(), masked: self.masked, outputs };
            return Some(Extension::FilesResult(Box::new(stored)));
        }
        self.masked.then(|| Extension::MaskedResult(MaskedResult { attempt: *attempt, result: result.clone() }))
    }
}

/// Identifies one connection. Numbers are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionNo(pub(crate) u64);

/// An event that a session sends to the event loop.
#[derive(Debug)]
pub(crate) enum Event {
    /// A session has opened.
    Opened {
        session: SessionNo,
        address: QueenAddress,
        /// The queen's cluster, from the handshake.
        cluster: ClusterIdentity,
        /// The send queues. Dropping them ends the session.
        outgoing: Outgoing,
    },
    /// A queen sent messages.
    Received {
        session: SessionNo,
        /// The messages, in order.
        messages: Vec<QueenMessage>,
    },
    /// A queen sent a message that was added in protocol level 2 or later.
    Extension { session: SessionNo, extension: Extension },
    /// A session has closed.
    Closed {
        /// The closed session.
        session: SessionNo,
    },
}
