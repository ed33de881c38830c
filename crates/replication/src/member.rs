//! The network addresses of a cluster member.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The addresses of a member, as stored in the Raft configuration.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Member {
    /// The address at which peers reach the member (`host:port`).
    pub raft: String,
    /// The address at which clients and foragers reach the member (`host:port`).
    pub http: String,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.raft)
    }
}
