//! Decides when the forager gets a snapshot (checkpoint) of a running program's log.

use std::time::Duration;

use super::attempt::Attempt;
use crate::keeper::protocol::KeeperEvent;

/// The minimum time before an attempt's first log checkpoint, and between two checkpoints.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(2);

/// Limits the write rate of checkpoints. Each rewrites the whole log, so larger logs are checkpointed less often.
const CHECKPOINT_BYTES_PER_SECOND: usize = 32 << 10;

/// Tracks the log size at the last snapshot sent to the forager, and when the next snapshot is allowed.
pub(super) struct Checkpoint {
    total: u64,
    /// The earliest time for the next checkpoint, on the monotonic clock.
    next_at: Duration,
}

impl Checkpoint {
    pub(super) fn new(received_at: Duration) -> Self {
        Self { total: 0, next_at: received_at + CHECKPOINT_INTERVAL }
    }
}

impl Attempt {
    /// Returns a snapshot of the log for the forager, if a snapshot is due and the log has grown.
    pub(super) fn take_checkpoint(&mut self, now: Duration) -> Option<KeeperEvent> {
        let log = self.log.borrow();
        if !self.is_running() || now < self.checkpoint.next_at || log.total() == self.checkpoint.total {
            return None;
        }
        let pause = Duration::from_secs((log.kept_bytes() / CHECKPOINT_BYTES_PER_SECOND) as u64);
        self.checkpoint = Checkpoint { total: log.total(), next_at: now + pause.max(CHECKPOINT_INTERVAL) };
        Some(KeeperEvent::LogCheckpoint { attempt: self.listed.attempt, log: log.clone() })
    }
}
