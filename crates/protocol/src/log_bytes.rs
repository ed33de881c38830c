//! `task.log_bytes`: a chunk of a log with its exact bytes.

use serde::{Deserialize, Serialize};

/// The reply to a [`LogRead`](crate::LogRead) from protocol level 3 on. Unlike [`LogChunk`](crate::LogChunk), it keeps
/// bytes that are not UTF-8.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogBytes {
    /// The id of the request that this answers.
    pub request: u64,
    /// Whether the forager has a log of the attempt.
    pub found: bool,
    /// Whether the log can still grow.
    pub running: bool,
    /// The number of bytes between the requested offset and `data` that were not kept.
    pub omitted: u64,
    /// At most [`LARGEST_LOG_BYTES`](crate::LARGEST_LOG_BYTES) of the log.
    #[serde(with = "crate::files::base64_text")]
    pub data: Vec<u8>,
    /// The offset after `data`.
    pub next: u64,
    /// Whether a request for `next` would return more bytes now.
    pub more: bool,
}
