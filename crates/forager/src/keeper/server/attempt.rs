//! The keeper's record of an attempt that is running, or has ended and is not acknowledged yet.

use std::time::Duration;

use antfarm_model::Span;
use antfarm_protocol::AttemptRef;
use tokio::sync::watch;

use super::logs::Checkpoint;
use super::stop::Stopper;
use crate::attempt::{Allocation, ExitReport, ExitRules, Log, Start, StartOptions};
use crate::cgroup::AttemptGroup;
use crate::keeper::Deadlines;
use crate::keeper::protocol::InventoryEntry;
use crate::process::ProcessMark;

pub(super) struct Attempt {
    pub(super) mark: u64,
    pub(super) guarded: bool,
    /// The disconnect grace: how long the attempt may outlive the lease.
    pub(super) grace: Span,
    /// How to interpret the program's exit. Kept for the next forager that attaches.
    pub(super) rules: ExitRules,
    /// The attempt's resources. Also kept for the next forager.
    pub(super) allocation: Option<Box<Allocation>>,
    /// When the keeper received the attempt, on the monotonic clock.
    pub(super) received_at: Duration,
    pub(super) program: Option<ProcessMark>,
    /// The program's log, shared with the task that reads the program's pipes.
    pub(super) log: watch::Sender<Log>,
    pub(super) checkpoint: Checkpoint,
    pub(super) ended: Option<ExitReport>,
    pub(super) stopper: Stopper,
}

impl Attempt {
    pub(super) fn new(
        start: &Start,
        options: &StartOptions,
        grace: Span,
        lease: Deadlines,
        received_at: Duration,
    ) -> Self {
        Self {
            mark: start.mark,
            guarded: start.guarded,
            grace,
            rules: options.rules.clone(),
            allocation: options.allocation.clone(),
            received_at,
            program: None,
            log: watch::Sender::default(),
            checkpoint: Checkpoint::new(received_at),
            ended: None,
            stopper: Stopper::new(start.guarded.then_some(grace), lease),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.ended.is_none()
    }

    #[cfg(test)]
    pub(super) fn deadlines(&self) -> Deadlines {
        self.stopper.schedule().deadlines()
    }

    pub(super) fn inventory_entry(&self, attempt: AttemptRef) -> InventoryEntry {
        InventoryEntry {
            attempt,
            mark: self.mark,
            guarded: self.guarded,
            program: self.program,
            has_ended: self.ended.is_some(),
        }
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
