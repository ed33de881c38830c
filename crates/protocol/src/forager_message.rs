//! Messages from a forager to a queen.

mod hello;
mod task_result;

use std::sync::Arc;

use antfarm_model::Epoch;
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;
use crate::bounds::{LARGEST_LOG_BYTES, LARGEST_TEXT_BYTES, MAX_ATTEMPTS, MAX_NAMES};
use crate::error::Bounded;
use crate::outcome::Outcome;

pub use hello::{ClassSlots, Hello};
pub use task_result::TaskResult;

/// A message from a forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type")]
pub enum ForagerMessage {
    /// Identifies the forager and lists its attempts.
    #[serde(rename = "forager.hello")]
    Hello(Hello),
    /// Shows that the forager is alive.
    #[serde(rename = "forager.heartbeat")]
    Heartbeat(Heartbeat),
    /// Reports that attempts have started.
    #[serde(rename = "task.accept")]
    Accept(Accept),
    /// Refuses an attempt.
    #[serde(rename = "task.reject")]
    Reject(Reject),
    /// Reports an attempt's outcome.
    #[serde(rename = "task.result")]
    Result(TaskResult),
    /// Reports that a cancelled attempt is not running.
    #[serde(rename = "task.cancelled")]
    Cancelled(Cancelled),
    /// Returns attempts that were never started.
    #[serde(rename = "task.returned")]
    Returned(Returned),
    /// Carries the end of an attempt's log.
    #[serde(rename = "task.log")]
    Log(Log),
}

/// Shows that the forager is alive, and requests a lease. A granted lease starts at the time when the heartbeat was
/// sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The highest epoch that the forager has seen, or 0.
    pub epoch_seen: Epoch,
    /// Increases by one with each heartbeat of a session. The acknowledgement repeats it.
    pub sequence: u64,
    /// The forager's load.
    pub load: Load,
    /// A [`RunningDigest`](crate::RunningDigest) of the running attempts.
    pub running_digest: u64,
}

/// A forager's load, for display and for placement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Load {
    /// The number of running attempts.
    pub running: u32,
    /// The machine's load average over a minute, times 100; 0 where it is not known.
    pub load_average_percent: u32,
}

/// Reports that attempts have started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accept {
    /// The started attempts.
    pub attempts: Vec<AttemptRef>,
}

/// Reports that the forager has not started an attempt and never will.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reject {
    /// The rejected attempt.
    pub attempt: AttemptRef,
    /// The reason for the rejection.
    pub reason: RejectReason,
}

/// Why a forager will not run an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RejectReason {
    /// All slots are taken.
    NoSlot,
    /// The forager does not have the tool.
    UnknownTool,
    /// The forager has stopped accepting work.
    Draining,
    /// The deadline has passed, by the forager's clock.
    DeadlinePassed,
    /// The forager has seen a higher epoch.
    StaleEpoch,
}

/// Reports that an attempt was cancelled and has no running process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cancelled {
    /// The cancelled attempt.
    pub attempt: AttemptRef,
    /// Whether the attempt had started.
    pub started: bool,
}

/// Gives attempts back to the leader. The forager has not started them and never will.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Returned {
    /// The returned attempts.
    pub attempts: Vec<AttemptRef>,
}

/// The answer to a [`LogRequest`](crate::LogRequest).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// The id of the request that this answers.
    pub request: u64,
    /// Whether the forager has a log of the attempt.
    pub found: bool,
    /// The end of the log. Empty if none was found.
    pub text: Arc<str>,
}

impl ForagerMessage {
    /// The value of the JSON `type` field.
    pub const fn type_name(&self) -> &'static str {
        match self {
            Self::Hello(_) => "forager.hello",
            Self::Heartbeat(_) => "forager.heartbeat",
            Self::Accept(_) => "task.accept",
            Self::Reject(_) => "task.reject",
            Self::Result(_) => "task.result",
            Self::Cancelled(_) => "task.cancelled",
            Self::Returned(_) => "task.returned",
            Self::Log(_) => "task.log",
        }
    }

    pub(crate) fn check(&self) -> Result<(), Bounded> {
        match self {
            Self::Hello(hello) => {
                Bounded::check("tools of a hello", hello.tools.len(), MAX_NAMES)?;
                Bounded::check("running attempts of a hello", hello.running.len(), MAX_ATTEMPTS)?;
                Bounded::check("unstarted attempts of a hello", hello.unstarted.len(), MAX_ATTEMPTS)?;
                Bounded::check("ended attempts of a hello", hello.ended.len(), MAX_ATTEMPTS)
            }
            Self::Accept(Accept { attempts }) | Self::Returned(Returned { attempts }) => {
                Bounded::check("attempts", attempts.len(), MAX_ATTEMPTS)
            }
            Self::Result(TaskResult { outcome: Outcome::Failed { message, .. }, .. }) => {
                Bounded::check("bytes of a failure", message.len(), LARGEST_TEXT_BYTES)
            }
            Self::Log(log) => Bounded::check("bytes of a log", log.text.len(), 3 * LARGEST_LOG_BYTES),
            Self::Heartbeat(_) | Self::Reject(_) | Self::Result(_) | Self::Cancelled(_) => Ok(()),
        }
    }
}
