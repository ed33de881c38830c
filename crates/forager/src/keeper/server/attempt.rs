//! The keeper's record of an attempt that is running, or has ended and is not acknowledged yet.

use std::time::Duration;

use tokio::sync::watch;

use super::logs::Checkpoint;
use super::stop::Stopper;
use crate::attempt::{Allocation, Ended, Log, Start};
use crate::cgroup::AttemptGroup;
use crate::keeper::Deadlines;
use crate::keeper::protocol::{InventoryEntry, KeeperEvent};

pub(super) struct Attempt {
    /// What the next forager learns about the attempt.
    pub(super) listed: InventoryEntry,
    /// When the keeper received the attempt, on the monotonic clock.
    pub(super) received_at: Duration,
    /// The program's log, shared with the task that reads the program's pipes.
    pub(super) log: watch::Sender<Log>,
    pub(super) checkpoint: Checkpoint,
    pub(super) ended: Option<Ended>,
    pub(super) stopper: Stopper,
}

impl Attempt {
    pub(super) fn new(start: &Start, lease: Deadlines, received_at: Duration) -> Self {
        Self {
            listed: InventoryEntry::of(start),
            received_at,
            log: watch::Sender::default(),
            checkpoint: Checkpoint::new(received_at),
            ended: None,
            stopper: Stopper::new(start.guarded.then_some(start.grace), lease),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.ended.is_none()
    }

    #[cfg(test)]
    pub(super) fn deadlines(&self) -> Deadlines {
        self.stopper.schedule().deadlines()
    }

    /// Records the end, which frees the attempt's resources.
    pub(super) fn end(&mut self, ended: Ended) {
        (self.ended, self.listed.has_ended, self.listed.allocation) = (Some(ended), true, None);
    }

    /// The event that reports the attempt's end, with its whole log. `None` while it is running.
    pub(super) fn end_event(&self) -> Option<KeeperEvent> {
        let ended = self.ended.clone()?;
        let log = self.log.borrow().clone();
        Some(KeeperEvent::Ended { attempt: self.listed.attempt, ended: Ended { log, ..ended } })
    }
}

/// Sets the limits of a program's cgroup again, which a restart of the forager's unit has removed.
pub(super) fn restore_limits(allocation: Option<&Allocation>, mark: u64) {
    if let Some(allocation) = allocation
        && let Some(Err(error)) = AttemptGroup::of(allocation, mark).map(|group| group.limit(allocation))
    {
        tracing::warn!(%error, "cannot restore the limits of a cgroup; its memory is still watched");
    }
}
