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
    /// The last attempt of the previous chunk.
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
    /// At most [`HistoryChunk::MAX_ATTEMPTS`].
    pub attempts: Vec<PastAttempt>,
    /// Whether more attempts follow.
    pub more: bool,
}

impl HistoryChunk {
    /// The most attempts in one chunk.
    pub const MAX_ATTEMPTS: usize = 512;
}

/// An attempt that a forager started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastAttempt {
    /// The attempt.
    pub attempt: AttemptRef,
    /// The attempt's effect class.
    pub effects: EffectClass,
    /// `None` if a forager process that kept no history started the attempt.
    pub start: Option<PastStart>,
    /// `None` while the attempt runs.
    pub end: Option<PastEnd>,
}

/// What an attempt's assignment contained.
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
    /// The most bytes of arguments that are kept.
    pub const MAX_ARGS_BYTES: usize = 256;

    /// Identifies arguments of any size, in 32 hexadecimal digits.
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
    /// The JSON result of an irrevocable attempt, if masking left it unchanged and it has at most
    /// [`PastEnd::MAX_RESULT_BYTES`].
    pub result: Option<Arc<str>>,
}

impl PastEnd {
    /// The size of the largest result that is kept.
    pub const MAX_RESULT_BYTES: usize = 1_024;
}

/// The kinds of [`PastEnd`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PastOutcome {
    /// The attempt produced a result.
    Succeeded,
    /// The program reported an error or did not start.
    Failed,
    /// A leader cancelled the attempt.
    Cancelled,
    /// A signal ended the attempt, or its forager's process, lease or host ended.
    Interrupted,
    /// A power cut lost the record of its end, or the program exited with status 0 and its result was refused.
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
