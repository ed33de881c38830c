//! An attempt of a persistent tool, and the kind of worker that may run it.

use std::path::PathBuf;
use std::sync::Arc;

use antfarm_model::{Name, Span};
use antfarm_protocol::AttemptRef;
use tokio::sync::watch;

use super::attempt::Attempt;
use crate::attempt::{Allocation, Log, Start, StartOptions, WorkerCall};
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
    pub(super) has_rate: bool,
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
    pub(super) program: WorkerProgram,
}

/// How a worker is started. It does not derive `Debug`, because it holds secrets.
#[derive(Default, PartialEq, Eq)]
pub(super) struct WorkerProgram {
    pub(super) command: Vec<String>,
    pub(super) environment: Vec<(String, String)>,
    pub(super) secret_variables: Vec<String>,
    pub(super) cwd: Option<PathBuf>,
}

impl Call {
    pub(super) fn new(start: Start, options: StartOptions, details: WorkerCall, entry: &Attempt) -> Self {
        let Start { attempt, mark, command, environment, input: args, output_bytes: result_bytes, .. } = start;
        let StartOptions { cwd, secret_variables, on_masked, allocation, has_rate, .. } = options;
        let kind = Arc::new(WorkerKind {
            grace: entry.stopper.grace(),
            bundle: details.bundle.as_ref().map(|bundle| bundle.digest),
            allocation,
            tool: details.tool.clone(),
            program: WorkerProgram { command, environment, secret_variables, cwd },
        });
        Self { attempt, mark, kind, args, result_bytes, on_masked, has_rate, details, log: entry.log.clone() }
    }

    /// The start of a new worker for this attempt.
    pub(super) fn worker_start(&self) -> (Start, StartOptions) {
        let WorkerKind { grace, allocation, program, .. } = &*self.kind;
        let start = Start {
            attempt: self.attempt,
            mark: self.mark,
            guarded: grace.is_some(),
            command: program.command.clone(),
            environment: program.environment.clone(),
            input: String::new(),
            output_bytes: 0,
        };
        let (cwd, secret_variables) = (program.cwd.clone(), program.secret_variables.clone());
        let (allocation, has_rate) = (allocation.clone(), self.has_rate);
        (start, StartOptions { cwd, secret_variables, allocation, has_rate, ..StartOptions::default() })
    }
}

impl WorkerKind {
    /// Whether `other` is the same declared tool with another configuration or secret.
    pub(super) fn replaces(&self, other: &Self) -> bool {
        self.tool.is_some() && self.tool == other.tool && self.program != other.program
    }
}
