//! The id under which Raft knows a member: its member id and its generation.
//!
//! A queen that replaces its lost disk keeps its member id and gets the next generation. To Raft it is then a new
//! member, so no configuration or vote that names the old disk applies to it.

use std::fmt;

use antfarm_model::MemberId;
use serde::{Deserialize, Serialize};

/// The upper 16 bits of an id with a generation. No configuration file can name such an id, because TOML's integers
/// are signed.
const TAG: u64 = 0xfa4d;

/// In generation 0, the member id itself. Later, `[TAG u16][generation u16][member id u32]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RaftId(pub(crate) u64);

impl RaftId {
    /// The id that a member has until it is first repaired.
    pub(crate) fn first(member: MemberId) -> Self {
        Self(member.0)
    }

    pub(crate) fn member(self) -> MemberId {
        MemberId(if self.generation() == 0 { self.0 } else { self.0 & u64::from(u32::MAX) })
    }

    pub(crate) fn generation(self) -> u16 {
        u16::try_from((self.0 >> 32) ^ (TAG << 16)).unwrap_or(0) // fits only if the tag cancels out
    }

    /// The member's id in the next generation. `None` if the member id or the generation does not fit.
    pub(crate) fn next(self) -> Option<Self> {
        let (member, generation) = (u32::try_from(self.member().0).ok()?, self.generation().checked_add(1)?);
        Some(Self(TAG << 48 | u64::from(generation) << 32 | u64::from(member)))
    }
}

/// Prints `3` for member 3 in generation 0, and `3.1` in generation 1.
impl fmt::Display for RaftId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.generation() {
            0 => write!(f, "{}", self.0),
            generation => write!(f, "{}.{generation}", self.member()),
        }
    }
}

/// The member id and the generation in an id from a stored vote, for tools that inspect a replica.
#[doc(hidden)]
pub fn split_raft_id(id: u64) -> (MemberId, u16) {
    (RaftId(id).member(), RaftId(id).generation())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_generation_of_a_member_has_its_own_id() {
        for member in [1, u32::MAX.into()].map(MemberId) {
            let ids = std::iter::successors(Some(RaftId::first(member)), |id| id.next());
            assert!(ids.map(|id| split_raft_id(id.0)).eq((0..=u16::MAX).map(|generation| (member, generation))));
        }
        assert_eq!(RaftId(3).next().map(|id| (id.0, id.to_string())), Some((0xfa4d_0001_0000_0003, "3.1".into())));
    }

    #[test]
    fn a_member_id_above_32_bits_stays_in_generation_0() {
        for id in [1 << 32, u64::MAX >> 1, u64::MAX] {
            assert_eq!((split_raft_id(id), RaftId(id).next()), ((MemberId(id), 0), None));
        }
    }
}
