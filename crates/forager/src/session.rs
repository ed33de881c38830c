//! Connections to queens: one line for each address, which always has a session or tries to open one.

mod labels;
mod large_arguments;
mod line;
mod pump;
mod reachability;
mod socket;
mod watchdog;

use antfarm_protocol::{Extension, ForagerMessage, MAX_MESSAGES, MaskedResult, Outcome, QueenMessage, TaskResult};
use tokio::sync::mpsc;

use crate::cluster_identity::ClusterIdentity;
use crate::config::QueenAddress;

pub(crate) use labels::announce;
pub(crate) use line::{Line, Surroundings};
pub(crate) use socket::secure;

/// Messages that wait to be sent. A session that falls further behind is closed. A whole presentation fits in four times.
pub(crate) const OUTGOING_MESSAGES: usize = 4 * MAX_MESSAGES;

/// Extensions that wait to be sent. Most are replies to log reads, of which a queen has at most this many open.
const OUTGOING_EXTENSIONS: usize = 64;

/// The queues from the foreman to a session. Dropping them ends the session.
#[derive(Debug)]
pub(crate) struct Outgoing {
    /// Messages that are queued together become one frame.
    pub(crate) messages: mpsc::Sender<Queued>,
    /// Sent while no message waits.
    pub(crate) extensions: mpsc::Sender<Extension>,
}

/// A message that waits to be sent.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) message: ForagerMessage,
    /// Whether it is a result that masking changed.
    pub(crate) masked: bool,
}

impl Queued {
    /// The extension that replaces the message in a session whose level allows it.
    fn as_extension(&self) -> Option<Extension> {
        let ForagerMessage::Result(TaskResult { attempt, outcome: Outcome::Succeeded { result } }) = &self.message
        else {
            return None;
        };
        self.masked.then(|| Extension::MaskedResult(MaskedResult { attempt: *attempt, result: result.clone() }))
    }
}

/// One connection; never used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionNo(pub(crate) u64);

/// What a session tells the foreman.
#[derive(Debug)]
pub(crate) enum Event {
    /// It is there. What is sent together becomes one frame; dropping the sender ends it.
    Opened {
        /// Which.
        session: SessionNo,
        /// With whom.
        address: QueenAddress,
        /// The queen's cluster, from the handshake.
        cluster: ClusterIdentity,
        /// To talk to it.
        outgoing: Outgoing,
    },
    /// A queen said something.
    Received {
        /// Which.
        session: SessionNo,
        /// What, in order.
        messages: Vec<QueenMessage>,
    },
    /// A queen sent a message above level 1.
    Extension { session: SessionNo, extension: Extension },
    /// It is gone.
    Closed {
        /// Which.
        session: SessionNo,
    },
}
