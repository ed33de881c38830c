//! The kinds of failures, rejections and verdicts that an attempt's record holds.

use serde::{Deserialize, Serialize};

/// A [`Verdict`](crate::Verdict) without its fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VerdictKind {
    /// Run the instance again.
    Retry,
    /// Mark the instance as succeeded.
    Succeed,
    /// Mark the instance as failed.
    Fail,
}

impl VerdictKind {
    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Retry => "retry",
            Self::Succeed => "succeed",
            Self::Fail => "fail",
        }
    }
}

/// Why a forager rejects an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RejectReason {
    /// All of the forager's slots are taken.
    NoSlot,
    /// The forager does not have the tool.
    UnknownTool,
    /// The forager is draining and accepts no new work.
    Draining,
    /// The deadline has passed by the forager's clock.
    DeadlinePassed,
    /// The forager has seen a higher epoch.
    StaleEpoch,
}

impl RejectReason {
    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NoSlot => "no_slot",
            Self::UnknownTool => "unknown_tool",
            Self::Draining => "draining",
            Self::DeadlinePassed => "deadline_passed",
            Self::StaleEpoch => "stale_epoch",
        }
    }
}

/// How an attempt failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// The program exited with a failure status.
    Exit,
    /// The program exited with status 75, which asks for a retry.
    Temporary,
    /// The external system that the program writes to refused the fencing token (exit code 76).
    Fenced,
    /// The program was killed by a signal from outside Antfarm.
    Signal,
    /// The program could not be started.
    NotStarted,
    /// The program's output is not a valid result.
    BadResult,
    /// The program's output exceeds the result size limit.
    ResultTooLarge,
}
