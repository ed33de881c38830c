//! The keeper's record of an attempt that is running, or has ended and is not acknowledged yet.

use std::time::Duration;

use antfarm_model::Span;
use antfarm_protocol::AttemptRef;
use tokio::sync::watch;

use super::logs::Checkpoint;
use crate::attempt::{Allocation, ExitReport, ExitRules, Log, Start, StartOptions, StopCause};
use crate::cgroup::AttemptGroup;
use crate::keeper::Deadlines;
use crate::keeper::protocol::InventoryEntry;
use crate::process::ProcessMark;

pub(super) struct Attempt {
    mark: u64,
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
    schedule: watch::Sender<StopSchedule>,
}

/// The deadlines of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StopSchedule {
    /// The deadlines that the lease imposes. They never expire unless the attempt is guarded.
    lease: Deadlines,
    /// The deadlines from stop requests.
    stop: Deadlines,
    /// The cause of the first stop request.
    cause: Option<StopCause>,
}

impl StopSchedule {
    pub(super) fn deadlines(self) -> Deadlines {
        self.lease.earliest(self.stop)
    }

    /// Whether the attempt may keep running: no stop was requested and no deadline has passed.
    pub(super) fn allows(self, boot_time: Duration) -> bool {
        self.cause.is_none() && boot_time < self.deadlines().stop_at
    }

    /// Why the attempt was stopped. If no stop was requested, the cause is an expired lease.
    pub(super) fn cause(self) -> StopCause {
        self.cause.unwrap_or(StopCause::Interrupted)
    }
}

impl Attempt {
    pub(super) fn new(
        start: &Start,
        options: &StartOptions,
        grace: Span,
        lease: Deadlines,
        received_at: Duration,
    ) -> Self {
        let lease = if start.guarded { lease.extended(grace.to_std()) } else { Deadlines::NEVER };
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
            schedule: watch::Sender::new(StopSchedule { lease, stop: Deadlines::NEVER, cause: None }),
        }
    }

    /// Sets the limits of the attempt's cgroup again, which a restart of the forager's unit has removed.
    pub(super) fn restore_limits(&self) {
        if let Some(allocation) = &self.allocation
            && let Some(Err(error)) = AttemptGroup::of(allocation, self.mark).map(|group| group.limit(allocation))
        {
            tracing::warn!(%error, "cannot restore the limits of a cgroup; its memory is still watched");
        }
    }

    pub(super) fn watch_deadlines(&self) -> watch::Receiver<StopSchedule> {
        self.schedule.subscribe()
    }

    pub(super) fn is_running(&self) -> bool {
        self.ended.is_none()
    }

    /// Whether the forager has requested a stop, and so is waiting for the report.
    pub(super) fn is_stop_requested(&self) -> bool {
        self.schedule.borrow().cause.is_some()
    }

    #[cfg(test)]
    pub(super) fn deadlines(&self) -> Deadlines {
        self.schedule.borrow().deadlines()
    }

    pub(super) fn set_lease(&mut self, lease: Deadlines) {
        self.schedule.send_modify(|schedule| schedule.lease = lease.extended(self.grace.to_std()));
    }

    pub(super) fn stop(&mut self, deadlines: Deadlines, cause: StopCause) {
        self.schedule.send_modify(|schedule| {
            schedule.stop = schedule.stop.earliest(deadlines);
            schedule.cause.get_or_insert(cause);
        });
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
