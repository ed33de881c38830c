//! Decides when a program, which runs one attempt or is a worker, must stop.

use std::time::Duration;

use antfarm_model::Span;
use tokio::sync::watch;

use crate::attempt::StopCause;
use crate::keeper::Deadlines;

/// Changes a program's [`StopSchedule`]. Clones share it.
#[derive(Clone)]
pub(super) struct Stopper {
    schedule: watch::Sender<StopSchedule>,
    /// How long the program may outlive the lease. `None` if it is not guarded.
    grace: Option<Span>,
}

/// The deadlines of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StopSchedule {
    /// The deadlines that the lease imposes. They never expire unless the program is guarded.
    lease: Deadlines,
    /// The deadlines from stop requests, and from a worker's retirement.
    stop: Deadlines,
    /// The cause of the first stop request.
    cause: Option<StopCause>,
}

impl Stopper {
    pub(super) fn new(grace: Option<Span>, lease: Deadlines) -> Self {
        let lease = grace.map_or(Deadlines::NEVER, |grace| lease.extended(grace.to_std()));
        Self { schedule: watch::Sender::new(StopSchedule { lease, stop: Deadlines::NEVER, cause: None }), grace }
    }

    pub(super) fn grace(&self) -> Option<Span> {
        self.grace
    }

    pub(super) fn schedule(&self) -> StopSchedule {
        *self.schedule.borrow()
    }

    pub(super) fn watch(&self) -> watch::Receiver<StopSchedule> {
        self.schedule.subscribe()
    }

    pub(super) fn set_lease(&self, lease: Deadlines) {
        if let Some(grace) = self.grace {
            self.schedule.send_modify(|schedule| schedule.lease = lease.extended(grace.to_std()));
        }
    }

    pub(super) fn stop(&self, deadlines: Deadlines, cause: StopCause) {
        self.schedule.send_modify(|schedule| {
            schedule.stop = schedule.stop.earliest(deadlines);
            schedule.cause.get_or_insert(cause);
        });
    }

    /// Ends a worker without changing the outcome of its attempt.
    pub(super) fn retire(&self, deadlines: Deadlines) {
        self.schedule.send_modify(|schedule| schedule.stop = schedule.stop.earliest(deadlines));
    }
}

impl StopSchedule {
    pub(super) fn deadlines(self) -> Deadlines {
        self.lease.earliest(self.stop)
    }

    /// Whether the program may keep running: it was neither stopped nor retired, and its lease holds.
    pub(super) fn allows(self, boot_time: Duration) -> bool {
        self.stop == Deadlines::NEVER && self.interruption(boot_time).is_none()
    }

    pub(super) fn has_lease(self, boot_time: Duration) -> bool {
        boot_time < self.lease.stop_at
    }

    /// The cause, if a stop was requested or the lease has expired.
    pub(super) fn interruption(self, boot_time: Duration) -> Option<StopCause> {
        (self.is_stop_requested() || !self.has_lease(boot_time)).then(|| self.cause())
    }

    /// Whether the forager has requested a stop, and so is waiting for the report.
    pub(super) fn is_stop_requested(self) -> bool {
        self.cause.is_some()
    }

    /// Why the attempt was stopped. If no stop was requested, the cause is an expired lease.
    pub(super) fn cause(self) -> StopCause {
        self.cause.unwrap_or(StopCause::Interrupted)
    }
}
