//! A forager's status, for tests and displays.

use antfarm_model::{Epoch, Incarnation};
use antfarm_storage::QueueLength;

use crate::calls::Calls;
use crate::config::QueenAddress;

/// A snapshot of a forager, taken at the end of an iteration of its event loop.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Status {
    /// The highest epoch seen so far, or 0.
    pub epoch_seen: Epoch,
    /// The forager's incarnation, once a leader has assigned one.
    pub incarnation: Option<Incarnation>,
    /// The address of the current leader.
    pub leader: Option<QueenAddress>,
    /// Open sessions with queens.
    pub sessions: usize,
    /// The number of running attempts.
    pub running: usize,
    /// The number of queued attempts that have not started.
    pub unstarted: usize,
    /// The number of ended attempts that the leader has not confirmed.
    pub unconfirmed: usize,
    /// The number of messages that were ignored because of a stale epoch or another incarnation.
    pub stale_messages: u64,
    /// The tool calls since the forager started.
    pub calls: Calls,
    /// Whether the forager has stopped accepting work.
    pub draining: bool,
    /// Queue lengths, in order: session events and attempt events at the start of the iteration, the longest send queue
    /// to a queen, attempts that are running, queued or unconfirmed, and bytes of unconfirmed reports.
    pub queues: [QueueLength; 5],
}
