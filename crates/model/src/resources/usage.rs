//! What a program used, and how its forager limits that.

use serde::{Deserialize, Serialize};

/// What all processes of one attempt used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ResourceUsage {
    /// User and system CPU time.
    pub cpu_ms: u64,
    /// The time from the program's start to its end.
    pub run_ms: u64,
    /// The most memory in use at one time.
    pub peak_memory_bytes: u64,
    /// Whether the program was killed at its memory limit.
    pub out_of_memory: bool,
}

/// How a forager keeps programs within their requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Enforcement {
    /// The forager only counts requests.
    None,
    /// The keeper samples the memory of each process tree, and kills it at the limit.
    Watch,
    /// The kernel limits memory and CPU time, through a cgroup for each attempt.
    Cgroup,
}

impl Enforcement {
    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Watch => "watch",
            Self::Cgroup => "cgroup",
        }
    }
}
