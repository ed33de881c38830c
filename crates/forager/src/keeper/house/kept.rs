//! The keeper's record of an attempt that is running, or has ended and is not acknowledged yet.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::Span;
use antfarm_protocol::AttemptRef;
use tokio::sync::watch;

use super::logs::Checkpoint;
use crate::executor::{ExitRules, Log, StopCause};
use crate::keeper::Due;
use crate::keeper::wire::{Ended, Held, Start};
use crate::process::ProcessMark;

pub(super) struct Kept {
    mark: u64,
    pub(super) guarded: bool,
    /// The disconnect grace: how long the attempt may outlive the lease.
    pub(super) grace: Span,
    /// Kept for the next forager that attaches.
    pub(super) rules: ExitRules,
    /// When the keeper received the attempt, on the monotonic clock.
    pub(super) began: Duration,
    pub(super) program: Option<ProcessMark>,
    pub(super) log: Arc<Log>,
    pub(super) checkpoint: Checkpoint,
    pub(super) ended: Option<Ended>,
    until: watch::Sender<Until>,
}

/// The deadlines of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Until {
    /// The deadlines from the lease. Only a guarded attempt has any.
    lease: Due,
    /// The deadlines from stop requests.
    stop: Due,
    /// The cause of the first stop request.
    cause: Option<StopCause>,
}

impl Until {
    pub(super) fn due(self) -> Due {
        self.lease.and(self.stop)
    }

    /// Whether no stop was requested and none is due.
    pub(super) fn allows(self, boot_time: Duration) -> bool {
        self.cause.is_none() && boot_time < self.due().stop_at
    }

    /// Why the attempt was stopped. Without a stop request, the lease expired.
    pub(super) fn cause(self) -> StopCause {
        self.cause.unwrap_or(StopCause::Interrupted)
    }
}

impl Kept {
    /// Creates the record of a new attempt, and a receiver for its deadlines.
    pub(super) fn new(
        start: &Start,
        rules: ExitRules,
        grace: Span,
        lease: Due,
        began: Duration,
    ) -> (Self, watch::Receiver<Until>) {
        let lease = if start.guarded { lease.extended(grace.to_std()) } else { Due::NEVER };
        let (until, due) = watch::channel(Until { lease, stop: Due::NEVER, cause: None });
        let (mark, guarded) = (start.mark, start.guarded);
        (
            Self {
                mark,
                guarded,
                grace,
                rules,
                began,
                program: None,
                log: Arc::default(),
                checkpoint: Checkpoint::new(began),
                ended: None,
                until,
            },
            due,
        )
    }

    pub(super) fn runs(&self) -> bool {
        self.ended.is_none()
    }

    /// Whether the forager has requested a stop, and so is waiting for the report.
    pub(super) fn is_asked_to_end(&self) -> bool {
        self.until.borrow().cause.is_some()
    }

    #[cfg(test)]
    pub(super) fn due(&self) -> Due {
        self.until.borrow().due()
    }

    pub(super) fn lease_until(&mut self, lease: Due) {
        self.until.send_modify(|until| until.lease = lease.extended(self.grace.to_std()));
    }

    pub(super) fn stop(&mut self, due: Due, cause: StopCause) {
        self.until.send_modify(|until| {
            until.stop = until.stop.and(due);
            until.cause.get_or_insert(cause);
        });
    }

    pub(super) fn held(&self, attempt: AttemptRef) -> Held {
        Held { attempt, mark: self.mark, guarded: self.guarded, program: self.program, has_ended: self.ended.is_some() }
    }
}
