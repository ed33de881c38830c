//! Running tools: built-in ones in this process, programs under the keeper.

mod arguments;
mod built_in;
mod exit;
mod job;
mod log;
mod program;
mod run;
mod secret;
mod stack_trace;
mod stop;
mod tools;
#[cfg(test)]
mod trial;

use std::sync::Arc;

use antfarm_protocol::{AttemptRef, FailureKind, Outcome};
use tokio::sync::{mpsc, oneshot};

pub(crate) use built_in::BUILT_IN;
pub(crate) use exit::{ExitRules, end_of};
pub(crate) use job::{Job, ResultLimit, Surroundings};
pub(crate) use log::Log;
pub(crate) use run::Run;
pub(crate) use secret::read_secret;
pub(crate) use stop::{Stop, StopCause, StopSignal};
pub(crate) use tools::{Program, Tool, Tools};

use crate::logs::{Request, Slice, Snapshot};
use crate::process::ProcessMark;

/// What happens while an attempt runs.
#[derive(Debug)]
pub(crate) enum Happening {
    /// Its program runs.
    Process(ProcessMark),
    /// It has ended, and nothing of it runs any more.
    Ended {
        /// How.
        end: End,
        /// What a program wrote to its standard error.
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

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum End {
    /// By itself.
    Itself(Outcome),
    /// Because it was stopped. A program may have exited of its own accord all the same, and this is what it said then.
    Stopped {
        /// Why.
        cause: StopCause,
        /// What it came to, if it was not a signal that ended it.
        own: Option<Outcome>,
    },
}

/// Where the foreman hears of it.
pub(crate) type Happenings = mpsc::Sender<(AttemptRef, Happening)>;

/// Starts a run in the background. Exactly one [`Happening::Ended`] follows, unless the process ends first: then that of a
/// program is told to the next process.
pub(crate) fn start(tool: Tool, job: Job, surroundings: &Arc<Surroundings>, happenings: Happenings) -> Run {
    let attempt = job.assign.attempt;
    match tool {
        Tool::Program(program) => match program::prepare(&program, &job, surroundings.result_bytes.bytes()) {
            Ok((start, options)) => {
                surroundings.keeper.start(start, options, job.grace);
                Run::kept(attempt, surroundings.keeper.clone())
            }
            Err(error) => {
                let end = End::Itself(exit::failure(FailureKind::NotStarted, error.to_string()));
                surroundings.env.spawn(async move {
                    let _ = happenings.send((attempt, Happening::Ended { end, log: None, masked: false })).await; // the foreman may be gone
                });
                Run::built_in(oneshot::channel().0)
            }
        },
        Tool::BuiltIn(tool) => {
            let (stop, stopped) = oneshot::channel();
            let around = Arc::clone(surroundings);
            surroundings.env.spawn(async move {
                let end = built_in::run(tool, &job, &around, StopSignal::new(stopped)).await;
                // Without a foreman nobody wants to know.
                let _ = happenings.send((attempt, Happening::Ended { end, log: None, masked: false })).await;
            });
            Run::built_in(stop)
        }
    }
}
