//! Connections to queens. Each address has one task, which keeps a session open and reconnects when it closes.

mod connector;
mod dialer;
mod profile;
mod pump;
mod reachability;
mod relay;
mod socket;
mod watchdog;

use antfarm_model::ProtocolLevel;
use antfarm_protocol::MAX_MESSAGES;
use antfarm_protocol::session::{ToForager, ToQueen};
use tokio::sync::mpsc;

use crate::cluster_identity::ClusterIdentity;
use crate::config::QueenAddress;

pub(crate) use connector::{Connector, Context};
pub(crate) use dialer::Dialer;
pub(crate) use profile::profile;

/// The capacity of a session's send queue. A hello and all unconfirmed reports fill at most about a quarter of it. A
/// full queue closes the session.
pub(crate) const OUTGOING_MESSAGES: usize = 4 * MAX_MESSAGES;

/// The capacity of a session's queue of droppable messages. Most are replies to log reads, and a queen has at most this
/// many reads pending.
const OUTGOING_DROPPABLE: usize = 64;

/// The queues from the event loop to a session. Dropping them ends the session.
#[derive(Debug)]
pub(crate) struct Outgoing {
    /// Hellos, heartbeats and reports. Messages that are queued together are sent together.
    pub(crate) messages: mpsc::Sender<ToQueen>,
    /// Messages that a forager or a queen repeats if necessary. They are sent only while `messages` is empty.
    pub(crate) droppable: mpsc::Sender<ToQueen>,
    /// The negotiated protocol level.
    pub(crate) level: ProtocolLevel,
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
        messages: Vec<ToForager>,
    },
    /// A session has closed.
    Closed {
        /// The closed session.
        session: SessionNo,
    },
}
