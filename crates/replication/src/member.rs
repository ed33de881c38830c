//! A member's record in the Raft configuration.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::raft_id::RaftId;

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

/// Everything that a configuration holds about a member. All but the addresses needs feature level 3.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct RaftMember {
    pub(crate) raft: String,
    pub(crate) http: String,
    /// Whether this learner may take a dead voter's place. Has no meaning for a voter.
    pub(crate) is_spare: bool,
    /// The member whose place as a voter this learner is taking. Has no meaning for a voter.
    pub(crate) replaces: Option<RaftId>,
    /// After a repair, the only disk that may get this Raft id.
    pub(crate) disk: Option<u64>,
}

impl RaftMember {
    pub(crate) fn addresses(&self) -> Member {
        Member { raft: self.raft.clone(), http: self.http.clone() }
    }

    pub(crate) fn moved_to(&self, addresses: &Member) -> Self {
        Self { raft: addresses.raft.clone(), http: addresses.http.clone(), ..*self }
    }
}

impl From<&Member> for RaftMember {
    fn from(addresses: &Member) -> Self {
        Self::default().moved_to(addresses)
    }
}
