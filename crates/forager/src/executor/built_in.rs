//! The built-in tools, for tests, drills and benchmarks.

mod append;
mod spin;

use std::sync::Arc;
use std::time::Duration;

use antfarm_protocol::session::{Ending, Failure};
use antfarm_protocol::{FailureKind, JsonText};
use serde::Deserialize;
use tokio::sync::oneshot;

use crate::attempt::{End, StopCause};
use crate::executor::{Context, Job};

/// A tool that runs inside the forager process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BuiltIn {
    /// Appends a start line to a ledger, sleeps, and appends an end line.
    Append,
    /// Returns its arguments as the result.
    Echo,
    /// Always fails.
    Fail,
    /// Succeeds immediately.
    Noop,
    /// Sleeps for `ms` milliseconds.
    Sleep,
    /// Uses the CPU for `ms` milliseconds.
    Spin,
}

#[derive(Deserialize)]
struct Milliseconds {
    ms: u64,
}

#[derive(Deserialize)]
struct FailArgs {
    #[serde(default)]
    message: Option<String>,
}

impl BuiltIn {
    pub(crate) fn named(name: &str) -> Option<Self> {
        match name {
            "append" => Some(Self::Append),
            "echo" => Some(Self::Echo),
            "fail" => Some(Self::Fail),
            "noop" => Some(Self::Noop),
            "sleep" => Some(Self::Sleep),
            "spin" => Some(Self::Spin),
            _ => None,
        }
    }

    /// Returns the outcome of a tool that finishes instantly, and so needs no task and no start record in the journal.
    pub(crate) fn instant_outcome(self, args: &JsonText, result_bytes: usize) -> Option<Ending> {
        match self {
            Self::Noop => Some(succeeded()),
            Self::Echo if args.as_str().len() > result_bytes => Some(too_large(result_bytes)),
            Self::Echo => Some(Ending::success(args.clone())),
            Self::Fail => Some(fail(args)),
            Self::Append | Self::Sleep | Self::Spin => None,
        }
    }
}

/// Runs a built-in tool until it finishes or is stopped. Dropping the sender of `stop` interrupts the tool.
pub(crate) async fn run(tool: BuiltIn, job: &Job, context: &Context, stop: oneshot::Receiver<StopCause>) -> End {
    let args = job.assign.task.command.args();
    let work = async {
        match tool {
            BuiltIn::Append => append::append(job, context).await.err().unwrap_or_else(succeeded),
            BuiltIn::Sleep => {
                with_args(args, |Milliseconds { ms }| tokio::time::sleep(Duration::from_millis(ms))).await
            }
            BuiltIn::Spin => {
                with_args(args, |Milliseconds { ms }| spin::spin(&context.env, Duration::from_millis(ms))).await
            }
            BuiltIn::Noop | BuiltIn::Echo | BuiltIn::Fail => {
                tool.instant_outcome(args, context.result_bytes.bytes()).unwrap_or_else(succeeded)
            }
        }
    };
    tokio::select! {
        biased;
        outcome = work => End::Finished(outcome),
        cause = stop => End::Stopped { cause: cause.unwrap_or(StopCause::Interrupted), own: None },
    }
}

async fn with_args<T: for<'a> Deserialize<'a>, F: Future<Output = ()>>(
    args: &JsonText,
    work: impl FnOnce(T) -> F,
) -> Ending {
    match read::<T>(args) {
        Ok(read) => {
            work(read).await;
            succeeded()
        }
        Err(failed) => failed,
    }
}

fn read<T: for<'a> Deserialize<'a>>(args: &JsonText) -> Result<T, Ending> {
    serde_json::from_str(args.as_str())
        .map_err(|error| failed(FailureKind::NotStarted, format!("invalid arguments for the tool: {error}")))
}

fn fail(args: &JsonText) -> Ending {
    // Arguments without a valid `message`, including `null`, select the default message.
    let message = read::<FailArgs>(args).ok().and_then(|failure| failure.message);
    let message: String =
        message.unwrap_or_else(|| "it was asked to fail".into()).chars().take(MESSAGE_CHARACTERS).collect();
    failed(FailureKind::Exit, message)
}

/// The maximum length of the `fail` tool's failure message.
const MESSAGE_CHARACTERS: usize = 1_024;

fn succeeded() -> Ending {
    Ending::success(JsonText::null())
}

fn failed(kind: FailureKind, message: impl Into<Arc<str>>) -> Ending {
    Ending::Failed(Failure { kind, message: message.into(), permanent: false })
}

fn too_large(limit: usize) -> Ending {
    let message = format!(
        "the result is larger than {limit} bytes: store it elsewhere and return its location, or raise limits.result_bytes"
    );
    failed(FailureKind::ResultTooLarge, message)
}

#[cfg(test)]
mod tests;
