//! Runs tools: built-in ones in this process, and programs under the keeper.

mod arguments;
mod built_in;
mod exit;
#[cfg(test)]
mod harness;
mod job;
mod log;
mod program;
mod run;
mod secret;
mod stack_trace;
mod stop;
mod tools;

use std::sync::Arc;

use antfarm_protocol::{AttemptRef, FailureKind, Outcome};
use tokio::sync::{mpsc, oneshot};

pub(crate) use built_in::BUILT_IN;
pub(crate) use exit::{ExitRules, end_of};
pub(crate) use job::{Context, Job, ResultLimit};
pub(crate) use log::Log;
pub(crate) use run::Run;
pub(crate) use secret::read_secret;
pub(crate) use stop::{Stop, StopCause, StopSignal};
pub(crate) use tools::{Program, Tool, Tools};

use crate::logs::{Request, Slice, Snapshot};
use crate::process::ProcessMark;

/// An event about an attempt, sent to the event loop.
#[derive(Debug)]
pub(crate) enum AttemptEvent {
    /// The attempt's program has started.
    Process(ProcessMark),
    /// The attempt has ended, and none of its processes remains.
    Ended {
        end: End,
        /// The program's log.
        log: Option<Arc<Log>>,
        /// Whether masking changed its standard output.
        masked: bool,
    },
    /// The keeper's reply to a log request; `None` if it does not have the attempt.
    Log { request: Request, slice: Option<Slice> },
    /// The log store's reply to a log request.
    StoredLog { request: Request, slice: Option<Slice> },
    /// The log so far, to be stored in case the keeper dies.
    Checkpoint(Snapshot),
}

/// How an attempt's execution ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum End {
    /// It ended without being stopped.
    Finished(Outcome),
    /// It was stopped.
    Stopped {
        cause: StopCause,
        /// The outcome, if the program still exited with a status instead of being killed by a signal.
        own: Option<Outcome>,
    },
}

/// The channel that carries attempt events to the event loop.
pub(crate) type AttemptEvents = mpsc::Sender<(AttemptRef, AttemptEvent)>;

/// Starts an attempt in the background. Exactly one [`AttemptEvent::Ended`] follows. If the forager exits first, the
/// keeper reports a program's end to the next forager process.
pub(crate) fn start(tool: Tool, job: Job, context: &Arc<Context>, events: AttemptEvents) -> Run {
    let attempt = job.assign.attempt;
    match tool {
        Tool::Program(program) => match program::prepare(&program, &job, context.result_bytes.bytes()) {
            Ok((start, options)) => {
                context.keeper.start(start, options, job.grace);
                Run::program(attempt, context.keeper.clone())
            }
            Err(error) => {
                let end = End::Finished(exit::failure(FailureKind::NotStarted, error.to_string()));
                context.env.spawn(async move {
                    // The event loop may have exited.
                    let _ = events.send((attempt, AttemptEvent::Ended { end, log: None, masked: false })).await;
                });
                Run::built_in(oneshot::channel().0)
            }
        },
        Tool::BuiltIn(tool) => {
            let (stop, stopped) = oneshot::channel();
            let task_context = Arc::clone(context);
            context.env.spawn(async move {
                let end = built_in::run(tool, &job, &task_context, StopSignal::new(stopped)).await;
                // The event loop may have exited.
                let _ = events.send((attempt, AttemptEvent::Ended { end, log: None, masked: false })).await;
            });
            Run::built_in(stop)
        }
    }
}
