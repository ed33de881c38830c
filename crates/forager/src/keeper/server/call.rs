//! An attempt of a persistent tool, and the kind of worker that may run it.

use std::mem::take;
use std::path::Path;
use std::sync::Arc;

use antfarm_model::{GraphNo, Name, Span};
use antfarm_protocol::AttemptRef;
use tokio::sync::watch;

use super::attempt::Attempt;
use crate::attempt::{Allocation, Ended, Exit, Log, Start, WorkerCall, WorkerEnd};
use crate::config::OnMasked;

/// An attempt that runs in a worker.
pub(super) struct Call {
    pub(super) attempt: AttemptRef,
    pub(super) mark: u64,
    pub(super) kind: Arc<WorkerKind>,
    /// The arguments, as JSON.
    pub(super) args: String,
    pub(super) result_bytes: u64,
    pub(super) on_masked: OnMasked,
    pub(super) reports_start: bool,
    pub(super) details: WorkerCall,
    pub(super) log: watch::Sender<Log>,
}

/// What attempts must have in common to share a worker.
#[derive(Default, PartialEq, Eq)]
pub(super) struct WorkerKind {
    /// The disconnect grace of a guarded worker, and `None` for any other.
    pub(super) grace: Option<Span>,
    pub(super) bundle: Option<[u8; 32]>,
    pub(super) allocation: Option<Box<Allocation>>,
    pub(super) tool: Option<Name>,
    pub(super) only_for: Option<GraphNo>,
    /// The rest of the start, without the fields of one attempt. A new field of `Start` thus separates workers, unless
    /// [`Call::new`] takes it out.
    pub(super) program: Start,
}

impl Call {
    pub(super) fn new(mut start: Start, details: WorkerCall, entry: &Attempt) -> Self {
        let Start { attempt, mark, output_bytes: result_bytes, on_masked, reports_start, .. } = start;
        let (args, allocation) = (take(&mut start.input), start.allocation.take());
        let blank = Start::default();
        let program = Start {
            attempt: blank.attempt,
            mark: blank.mark,
            guarded: blank.guarded,
            grace: blank.grace,
            on_masked: blank.on_masked,
            output_bytes: blank.output_bytes,
            rules: blank.rules,
            slot_wait: blank.slot_wait,
            reports_start: blank.reports_start,
            ..start
        };
        let (grace, bundle) = (entry.stopper.grace(), details.bundle.as_ref().map(|bundle| bundle.digest));
        let (tool, only_for) = (details.tool.clone(), details.only_for);
        let kind = Arc::new(WorkerKind { grace, bundle, allocation, tool, only_for, program });
        Self { attempt, mark, kind, args, result_bytes, on_masked, reports_start, details, log: entry.log.clone() }
    }

    /// The directory that must have the attempt's files, if the result of this end names any.
    pub(super) fn attachments_of(&self, end: &Ended) -> Option<&Path> {
        let is_result = end.exit == Exit::Worker(WorkerEnd::Result) && !end.too_large;
        let is_named = || std::str::from_utf8(&end.output).is_ok_and(|json| self.attempt.attacher().is_named_in(json));
        self.details.attach_in.as_deref().filter(|_| is_result && is_named())
    }

    /// The start of a new worker for this attempt.
    pub(super) fn worker_start(&self) -> Box<Start> {
        let Self { attempt, mark, reports_start, .. } = *self;
        let (guarded, allocation) = (self.kind.grace.is_some(), self.kind.allocation.clone());
        Box::new(Start { attempt, mark, guarded, allocation, reports_start, ..self.kind.program.clone() })
    }
}

impl WorkerKind {
    /// Whether `other` is the same declared tool with another configuration or secret, or the same script with an
    /// earlier value of its secrets.
    pub(super) fn replaces(&self, other: &Self) -> bool {
        let (new, old) = (&self.program, &other.program);
        let is_same_script = (&new.command, &new.secret_variables) == (&old.command, &old.secret_variables);
        self.tool == other.tool
            && if self.tool.is_some() { new != old } else { is_same_script && new.environment != old.environment }
    }
}
