//! Responses about logs.

use serde::{Deserialize, Serialize};

use crate::LogState;

/// A part of an attempt's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = LogChunk))]
#[non_exhaustive]
pub struct LogChunkView {
    /// Whether the log can still grow, or why it cannot be read.
    #[cfg_attr(test, schema(value_type = LogState))]
    pub state: String,
    /// The number of bytes between the requested offset and `text` that the forager did not keep.
    pub omitted_bytes: u64,
    /// The text, with invalid UTF-8 replaced.
    pub text: String,
    /// The `offset` for the next request.
    pub next_offset: u64,
    /// Whether more text is already available at `next_offset`.
    pub more: bool,
    /// Why the log cannot be read, if `state` is `missing` or `unreachable`.
    pub detail: Option<String>,
}

impl LogChunkView {
    /// Maximum number of chunks to read from one log. This is enough for all that a forager retains, and bounds the
    /// read of a log that keeps growing.
    pub const MAX_PER_LOG: usize = 24;

    /// A chunk without text.
    pub fn empty(state: LogState, offset: u64, detail: Option<String>) -> Self {
        Self { state: state.into(), omitted_bytes: 0, text: String::new(), next_offset: offset, more: false, detail }
    }

    /// The `state` field as an enum.
    pub fn state(&self) -> LogState {
        LogState::from_name(&self.state)
    }

    /// The text, preceded by a line that counts the omitted bytes if there are any.
    pub fn marked_text(&self) -> String {
        match self.omitted_bytes {
            0 => self.text.clone(),
            bytes => format!("\n[antfarm: {bytes} bytes omitted]\n{}", self.text),
        }
    }
}
