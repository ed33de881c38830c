//! The redundancy of a cluster, which is part of its status and its overview.

use serde::{Deserialize, Serialize};

/// How many more failures the cluster can survive, as the responding queen sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Redundancy {
    /// How many of the responding voters may fail at once; null if no majority responds.
    #[cfg_attr(test, schema(required))]
    pub failure_tolerance: Option<u64>,
    /// The number of responding spares.
    pub spares: u64,
    /// How long a voter must be dead before a spare replaces it: this queen's `repair.spare_after`.
    pub spare_after_ms: u64,
    /// Whether this queen has `repair.enabled`, and the cluster's feature level allows repairs.
    pub self_repair: bool,
    /// Each member's part in repairs.
    pub members: Vec<MemberRedundancy>,
}

/// A member's part in repairs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberRedundancy {
    /// The member id.
    pub id: u64,
    /// How often the member has replaced its disk.
    pub generation: u16,
    /// Whether the member responds to this queen over Raft, with this cluster's data.
    pub connected: bool,
    /// Whether the member is a learner that may take a dead voter's place.
    pub spare: bool,
    /// During a repair, the voter whose place this learner is taking. After a lost disk, that is its own id.
    pub replaces: Option<u64>,
}
