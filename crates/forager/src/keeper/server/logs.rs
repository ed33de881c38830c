//! Builds the keeper messages that carry program logs: periodic snapshots (checkpoints) while a program runs and, once
//! it has ended, the part of its log before the last 64 KiB.

use std::time::Duration;

use antfarm_protocol::AttemptRef;

use super::attempt::Attempt;
use crate::keeper::protocol::KeeperEvent;
use crate::keeper_level::KeeperLevel;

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
    pub(super) fn take_checkpoint(&mut self, attempt: AttemptRef, now: Duration) -> Option<KeeperEvent> {
        let log = self.log.borrow();
        if !self.is_running() || now < self.checkpoint.next_at || log.total() == self.checkpoint.total {
            return None;
        }
        let pause = Duration::from_secs((log.kept_bytes() / CHECKPOINT_BYTES_PER_SECOND) as u64);
        self.checkpoint = Checkpoint { total: log.total(), next_at: now + pause.max(CHECKPOINT_INTERVAL) };
        Some(KeeperEvent::LogCheckpoint { attempt, log: log.clone() })
    }

    /// The messages that report the attempt's end. Empty while it is running.
    pub(super) fn exit_events(
        &self,
        attempt: AttemptRef,
        level: KeeperLevel,
    ) -> impl Iterator<Item = KeeperEvent> + use<> {
        let has_start = !self.is_running() && level.sends_whole_logs();
        let start = has_start.then(|| self.log.borrow().before_end()).flatten().map(KeeperEvent::LogStart);
        let mut ended = self.ended.clone();
        if let Some(ended) = ended.as_mut().filter(|_| !level.supports_workers()) {
            ended.exit = ended.exit.clone().for_older_forager();
        }
        let end = ended.map(|ended| match ended.masked {
            Some(on_masked) if level.reports_masking() => KeeperEvent::EndedMasked { attempt, ended, on_masked },
            Some(_) | None => KeeperEvent::Ended { attempt, ended },
        });
        let measurement =
            self.ended.as_ref().and_then(|ended| ended.measurement).filter(|_| level.supports_resources());
        start.into_iter().chain(measurement.map(KeeperEvent::Measured)).chain(end)
    }
}
