//! The pool's record of one worker.

use std::sync::Arc;
use std::time::Duration;

use antfarm_protocol::AttemptRef;
use tokio::sync::mpsc;

use crate::keeper::Deadlines;
use crate::keeper::sentry::START_REPORT_DELAY;
use crate::keeper::server::call::{Call, WorkerKind};
use crate::keeper::server::stop::Stopper;
use crate::process::ProcessMark;

#[expect(clippy::struct_excessive_bools, reason = "they change independently")]
pub(super) struct Worker {
    pub(super) kind: Arc<WorkerKind>,
    pub(super) stopper: Stopper,
    /// The number that names the worker's cgroup.
    pub(super) mark: u64,
    pub(super) process: Option<ProcessMark>,
    pub(super) is_ready: bool,
    /// Whether the request of `call` was queued for the ready worker. Known only if the call reports its start at once.
    pub(super) is_request_queued: bool,
    /// Whether the reply to `call` has attachments.
    pub(super) has_attached: bool,
    /// When the worker last became busy or idle.
    pub(super) since: Duration,
    /// `None` once the worker is retired. It then exits after its current attempt.
    inbox: Option<mpsc::Sender<Arc<Call>>>,
    call: Option<Arc<Call>>,
    /// Whether the forager knows the process that runs `call`.
    is_process_reported: bool,
    finished: u64,
}

impl Worker {
    /// Returns a worker that is busy with `first`, and the receiver of its later calls.
    pub(super) fn new(first: &Arc<Call>, lease: Deadlines, now: Duration) -> (Self, mpsc::Receiver<Arc<Call>>) {
        let (inbox, calls) = mpsc::channel(1);
        let worker = Self {
            kind: Arc::clone(&first.kind),
            stopper: Stopper::new(first.kind.grace, lease),
            mark: first.mark,
            process: None,
            is_ready: false,
            is_request_queued: false,
            has_attached: false,
            since: now,
            inbox: Some(inbox),
            call: Some(Arc::clone(first)),
            is_process_reported: false,
            finished: 0,
        };
        (worker, calls)
    }

    pub(super) fn attempt(&self) -> Option<AttemptRef> {
        self.call.as_ref().map(|call| call.attempt)
    }

    pub(super) fn into_call(self) -> Option<Arc<Call>> {
        self.call
    }

    /// Whether the worker can take an attempt.
    pub(super) fn is_idle(&self, now: Duration) -> bool {
        self.call.is_none() && self.inbox.is_some() && self.stopper.schedule().allows(now)
    }

    /// Whether the worker has no attempt, and is about to exit.
    pub(super) fn is_leaving(&self, now: Duration) -> bool {
        self.call.is_none() && !self.is_idle(now)
    }

    pub(super) fn begin(&mut self, call: &Arc<Call>, now: Duration) {
        // If the worker has just died, its exit returns the call to the queue.
        let _ = self.inbox.as_ref().map(|inbox| inbox.try_send(Arc::clone(call)));
        (self.call, self.since, self.is_process_reported) = (Some(Arc::clone(call)), now, false);
        (self.is_request_queued, self.has_attached) = (false, false);
    }

    /// Ends the current attempt, and returns it.
    pub(super) fn finish(&mut self, max_attempts: u64, now: Duration) -> Option<AttemptRef> {
        (self.finished, self.since) = (self.finished + 1, now);
        if self.finished >= max_attempts {
            self.retire();
        }
        self.call.take().map(|call| call.attempt)
    }

    pub(super) fn retire(&mut self) {
        self.inbox = None;
    }

    /// Returns the worker's process once for each attempt that asks for it, or is long enough to be worth the report.
    pub(super) fn take_process_report(&mut self, now: Duration) -> Option<(AttemptRef, ProcessMark)> {
        let call = self.call.as_ref().filter(|_| !self.is_process_reported)?;
        let is_due = if call.reports_start { self.is_request_queued } else { now >= self.since + START_REPORT_DELAY };
        let report = self.attempt().zip(self.process).filter(|_| is_due || self.has_attached);
        self.is_process_reported |= report.is_some();
        report
    }
}
