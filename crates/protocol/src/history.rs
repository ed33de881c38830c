//! The protocol level 3 messages with which a restored cluster learns which attempts a forager ran before the restore.

use std::sync::Arc;

use antfarm_model::{EffectClass, Epoch, Fence, Name};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;

/// Requests the next chunk of a forager's history, which is ordered by fence and then by instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRead {
    /// The request id, repeated in the reply.
    pub request: u64,
    /// The lowest fence to list. Running attempts are listed even if their fence is lower.
    pub from: Fence,
    /// Only attempts with a lower fence are listed.
    pub before: Fence,
    /// The pagination cursor: the last attempt of the previous chunk.
    pub after: Option<AttemptRef>,
}

/// The reply to a [`HistoryRead`]. Times are the forager's, in milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryChunk {
    /// The id of the request that this answers.
    pub request: u64,
    /// The history has every irrevocable attempt that ended after this time.
    pub irrevocable_since: u64,
    /// The history has every attempt of the other effect classes that ended after this time.
    pub others_since: u64,
    /// The listed attempts, at most [`HistoryChunk::MAX_ATTEMPTS`] of them.
    pub attempts: Vec<PastAttempt>,
    /// Whether more attempts follow.
    pub more: bool,
}

impl HistoryChunk {
    /// The maximum number of attempts in one chunk.
    pub const MAX_ATTEMPTS: usize = 512;
}

/// An attempt that a forager started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastAttempt {
    /// The attempt's id.
    pub attempt: AttemptRef,
    /// The attempt's effect class.
    pub effects: EffectClass,
    /// The attempt's start time and assignment. `None` if it was started by a forager version that kept no history.
    pub start: Option<PastStart>,
    /// The attempt's end time and outcome. `None` while the attempt runs.
    pub end: Option<PastEnd>,
}

/// When an attempt started, and the details of its assignment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastStart {
    /// When the attempt started, in milliseconds since 1970.
    pub at: u64,
    /// The graph's id.
    pub graph: Name,
    /// The node's id.
    pub node: Name,
    /// Whether the node is an array.
    pub array: bool,
    /// For an irrevocable attempt, the first [`PastStart::MAX_ARGS_BYTES`] of its arguments.
    pub args: Option<Arc<str>>,
    /// For an irrevocable attempt, the [`PastStart::digest`] of its arguments.
    pub args_digest: Option<String>,
}

impl PastStart {
    /// The maximum number of bytes of an attempt's arguments that the history keeps.
    pub const MAX_ARGS_BYTES: usize = 256;

    /// Returns a digest of the arguments, as 32 hexadecimal digits.
    pub fn digest(args: &str) -> String {
        format!("{:032x}", u128::from_be_bytes(antfarm_model::item_digest(args)))
    }
}

/// How an attempt ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastEnd {
    /// When the attempt ended, in milliseconds since 1970.
    pub at: u64,
    /// The attempt's outcome.
    pub outcome: PastOutcome,
    /// The JSON result of an irrevocable attempt, if no secret was masked in it and it has at most
    /// [`PastEnd::MAX_RESULT_BYTES`].
    pub result: Option<Arc<str>>,
}

impl PastEnd {
    /// The maximum size of a result that the history keeps.
    pub const MAX_RESULT_BYTES: usize = 1_024;
}

/// The outcome of an attempt in a forager's history, as recorded in [`PastEnd`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PastOutcome {
    /// The attempt produced a result.
    Succeeded,
    /// The program reported an error or did not start.
    Failed,
    /// A leader cancelled the attempt.
    Cancelled,
    /// A signal killed the program, or the attempt was stopped by a forager exit, an expired lease or a machine
    /// failure.
    Interrupted,
    /// The outcome is unknown: a power cut lost the record of the attempt's end, or the program exited with status 0
    /// but its result was invalid or too large.
    Unknown,
}

/// The longest lease that a forager was recently granted. The forager sends it when a session opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LongestLease {
    /// The epoch of the leader that granted the lease.
    pub epoch: Epoch,
    /// The lease's duration.
    pub lease_ms: u64,
}
