//! The unique id that distinguishes clusters with the same name.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A cluster's unique id. It is set once, in the entry that raises the cluster to feature level 2.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterUid {
    /// 128 random bits, displayed as 32 hexadecimal digits.
    pub bits: [u64; 2],
    /// Whether the id was set during bootstrap, before the first write. If so, every forager that has served the
    /// cluster has seen the id.
    pub from_bootstrap: bool,
}

impl fmt::Display for ClusterUid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.bits[0], self.bits[1])
    }
}
