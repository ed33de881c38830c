//! How an attempt ended, as its forager reports it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::json_text::JsonText;

/// How an attempt ended. A cancellation is reported by [`Cancelled`](crate::Cancelled) instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The attempt produced a result.
    Succeeded {
        /// The tool's result, as JSON.
        result: JsonText,
    },
    /// The attempt failed without being stopped.
    Failed {
        /// The kind of failure.
        kind: FailureKind,
        /// A description of the failure, such as the end of standard error.
        message: Arc<str>,
    },
    /// The attempt was stopped by a forager exit, an expired lease or a machine failure. How much of its work was done
    /// is unknown.
    Interrupted,
}

/// Why an attempt failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// The program exited with a failure status.
    Exit,
    /// The program exited with status 75, so a retry may succeed.
    Temporary,
    /// The external system that the program writes to rejected the fencing token (exit code 76).
    Fenced,
    /// The program was killed by a signal that its forager did not send.
    Signal,
    /// The program could not be started.
    NotStarted,
    /// The program's output is not a valid result.
    BadResult,
    /// The program's output exceeds the result size limit.
    ResultTooLarge,
}
