//! The level 3 messages with which a restored cluster learns what a forager did for its predecessor.

use std::sync::Arc;

use antfarm_model::{EffectClass, Epoch, Fence, Name};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;

/// Requests the next chunk of a forager's history, which is ordered by fence and then by instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRead {
    /// Repeated in the reply.
    pub request: u64,
    /// The lowest fence of interest, except that running attempts are always listed.
    pub from: Fence,
    /// Only attempts with a lower fence are listed.
    pub before: Fence,
    /// The last attempt of the previous chunk.
    pub after: Option<AttemptRef>,
}

/// The reply to a [`HistoryRead`]. Times are the forager's, in milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryChunk {
    /// The number of the request.
    pub request: u64,
    /// The history has every irrevocable attempt that ended after this time.
    pub irrevocable_since: u64,
    /// The same for the other effect classes.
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
    /// Its effect class.
    pub effects: EffectClass,
    /// `None` if a process without a history started it.
    pub start: Option<PastStart>,
    /// `None` while it runs.
    pub end: Option<PastEnd>,
}

/// What an attempt's assignment contained.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastStart {
    /// When it started.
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
    /// When.
    pub at: u64,
    /// How.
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
    /// With a result.
    Succeeded,
    /// The program reported an error or did not start.
    Failed,
    /// A leader stopped it.
    Cancelled,
    /// By a signal, or with its forager's process, lease or host.
    Interrupted,
    /// A power cut lost the record of its end, or the program exited with status 0 and its result was refused.
    Unknown,
}

/// The longest recent lease of a forager. It is sent when a session opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LongestLease {
    /// The epoch of the leader that granted it.
    pub epoch: Epoch,
    /// Its length.
    pub lease_ms: u64,
}
