//! Size limits on external input.

use serde::{Deserialize, Serialize};

/// Size limits. Input that exceeds one is refused with an error that names the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// The maximum size of a graph document, in bytes.
    pub graph_bytes: u64,
    /// The maximum number of nodes in a graph. A graph may have ten times as many instances.
    pub nodes: u32,
    /// The maximum size of a Raft log entry, in bytes.
    pub entry_bytes: u32,
    /// The maximum size of a result, in bytes of JSON.
    pub result_bytes: u32,
    /// The maximum size of a network frame between processes, in bytes.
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
    /// The maximum total number of instances in a graph.
    pub fn instances(&self) -> u64 {
        u64::from(self.nodes) * 10
    }
}
