//! Size limits on external input.

use serde::{Deserialize, Serialize};

/// Size limits. Input that exceeds one is refused with an error that names the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// The text of a graph, in bytes.
    pub graph_bytes: u64,
    /// The number of nodes in a graph. A graph may have ten times as many instances.
    pub nodes: u32,
    /// A Raft entry, in bytes.
    pub entry_bytes: u32,
    /// A result, in bytes of JSON.
    pub result_bytes: u32,
    /// A frame between processes, in bytes.
    pub frame_bytes: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            graph_bytes: 32 << 20,
            nodes: 1_000_000,
            entry_bytes: 1 << 20,
            result_bytes: 64 << 10,
            frame_bytes: 4 << 20,
        }
    }
}

impl Limits {
    /// The most instances that a graph may have in total.
    pub fn instances(&self) -> u64 {
        u64::from(self.nodes) * 10
    }
}
