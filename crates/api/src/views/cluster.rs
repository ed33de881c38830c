//! Responses about the cluster and its members.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Alarm, ByClass, Checkpoint, Redundancy, Resources};
use crate::Role;

/// Cluster status as seen by the responding queen.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Cluster {
    /// The cluster id.
    pub cluster_id: String,
    /// The leader, if one is reachable.
    pub leader: Option<u64>,
    /// This queen's term.
    pub term: u64,
    /// All members.
    pub members: Vec<MemberView>,
    /// The highest log index that this queen knows to be committed.
    pub commit_index: u64,
    /// The highest log index that this queen has applied.
    pub applied_index: u64,
    /// Digest of this queen's state at `applied_index`.
    pub state_digest: String,
    /// Ready instances per cost class.
    #[cfg_attr(test, schema(inline))]
    pub ready: ByClass<u64>,
    /// Number of open attempts.
    pub open_attempts: u64,
    /// The cluster's unique id; null at feature level 1. The cluster's name is in `cluster_id`.
    #[serde(default)]
    pub cluster_uid: Option<String>,
    /// The number from which epochs and fences continue after the latest restore or recovery; all later ones are
    /// greater. Null if the cluster was never restored or recovered.
    #[serde(default)]
    pub restore_base: Option<u64>,
    /// The cluster's feature level.
    #[serde(default = "first_level")]
    pub feature_level: u16,
    /// The version of each reachable member. Empty if the responding queen runs 0.1.0.
    #[serde(default)]
    pub versions: Vec<MemberVersion>,
    /// The alarms of the responding queen and of all members that it reaches.
    #[serde(default)]
    pub alarms: Vec<Alarm>,
    /// The cluster-wide settings in force, by configuration key.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// Absent if the responding queen is older than 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<Redundancy>,
}

/// The build that a member runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberVersion {
    /// The member id.
    pub id: u64,
    /// The member's Antfarm version.
    pub version: String,
    /// The highest feature level that the member supports.
    pub max_feature_level: u16,
}

/// A cluster member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberView {
    /// The member id.
    pub id: u64,
    /// The Raft role.
    #[cfg_attr(test, schema(value_type = Role))]
    pub role: String,
    /// Whether the member is a voter.
    pub voter: bool,
    /// Address for clients and foragers.
    pub http: String,
    /// Address for other queens.
    pub raft: String,
    /// The member's Raft term; null if it is unreachable.
    pub term: Option<u64>,
    /// The member's last log index, if known.
    pub last_log_index: Option<u64>,
    /// The member's last applied index; null if it is unreachable.
    pub applied_index: Option<u64>,
    /// Whether the member responded to the status request.
    pub reachable: bool,
    /// Milliseconds by which the member's wall clock is ahead of the responding queen's.
    pub clock_skew_ms: Option<i64>,
}

impl MemberView {
    /// The `role` field as an enum.
    pub fn role(&self) -> Role {
        Role::from_name(&self.role)
    }
}

/// A queen's own status, returned for `scope=member`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LocalStatus {
    /// The member id.
    pub id: u64,
    /// The leader, if known.
    pub leader: Option<u64>,
    /// The current term.
    pub term: u64,
    /// The last index in this queen's log.
    pub last_log_index: u64,
    /// The highest log index that this queen knows to be committed.
    pub commit_index: u64,
    /// The highest log index that this queen has applied.
    pub applied_index: u64,
    /// This queen's wall clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// This queen's Antfarm version.
    #[serde(default = "first_version")]
    pub version: String,
    /// The highest feature level that this queen supports.
    #[serde(default = "first_level")]
    pub max_feature_level: u16,
    /// The alarms that this queen has raised, excluding those of other members.
    #[serde(default)]
    pub alarms: Vec<Alarm>,
    /// The cluster-wide settings in this queen's configuration file, by key.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// This queen's memory and disk resources.
    #[serde(default)]
    pub resources: Resources,
    /// Recent digests of this queen's state, oldest first.
    #[serde(default)]
    pub checkpoints: Vec<Checkpoint>,
}

/// The default for a status without `version`, which only 0.1.0 omits.
fn first_version() -> String {
    "0.1.0".to_owned()
}

pub(crate) fn first_level() -> u16 {
    antfarm_model::FeatureLevel::V1.0
}

/// The leadership fields of a [`LocalStatus`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct LeaderView {
    /// The leader, if known.
    pub leader: Option<u64>,
    /// The current term.
    pub term: u64,
}

/// A member after a membership change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ChangedMember {
    /// The member id.
    pub id: u64,
    /// Whether the member is a voter.
    pub voter: bool,
    /// Address for clients and foragers.
    pub http: String,
    /// Address for other queens.
    pub raft: String,
}

/// The outcome of a leadership transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Transferred {
    /// The new leader.
    pub leader: u64,
}

/// The outcome of a cluster upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Upgraded {
    /// The feature level after this request.
    pub feature_level: u16,
    /// The feature level before this request.
    pub previous_feature_level: u16,
}

/// The log position from which a client builds a new `Idempotency-Key`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PositionView {
    /// A decimal number for the key `antfarm.POSITION.TEXT`. Null below feature level 3, where keys are ignored.
    #[cfg_attr(test, schema(required))]
    pub position: Option<String>,
}
