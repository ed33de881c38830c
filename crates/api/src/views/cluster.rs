//! Responses about the cluster and its members.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Alarm, ByClass, Checkpoint, Resources};
use crate::Role;

/// Cluster status as seen by the responding queen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ClusterStatus {
    /// Members and progress.
    #[serde(flatten)]
    pub cluster: ClusterView,
    /// The cluster's unique id; null at feature level 1. `cluster_id` is its name.
    #[serde(default)]
    pub cluster_uid: Option<String>,
    /// All epochs and fences since the latest restore or recovery lie above this number; null if there was none.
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
}

/// The build that a member runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberVersion {
    /// The member id.
    pub id: u64,
    /// Its Antfarm version.
    pub version: String,
    /// The highest feature level that it supports.
    pub max_feature_level: u16,
}

/// The members and progress of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Cluster))]
pub struct ClusterView {
    /// The cluster id.
    pub cluster_id: String,
    /// The leader, if one is reachable.
    pub leader: Option<u64>,
    /// This queen's term.
    pub term: u64,
    /// All members.
    pub members: Vec<MemberView>,
    /// Last log index it knows to be committed.
    pub commit_index: u64,
    /// Last log index it applied.
    pub applied_index: u64,
    /// Digest of its state at `applied_index`.
    pub state_digest: String,
    /// Ready instances per cost class.
    #[cfg_attr(test, schema(inline))]
    pub ready: ByClass<u64>,
    /// Number of open attempts.
    pub open_attempts: u64,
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
    /// Whether it votes.
    pub voter: bool,
    /// Address for clients and foragers.
    pub http: String,
    /// Address for other queens.
    pub raft: String,
    /// Its term, if reachable.
    pub term: Option<u64>,
    /// Its last log index, if known.
    pub last_log_index: Option<u64>,
    /// Its last applied index, if reachable.
    pub applied_index: Option<u64>,
    /// Whether it responded.
    pub reachable: bool,
    /// Milliseconds by which its wall clock is ahead of the responding queen's.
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
    /// Last index in its log.
    pub last_log_index: u64,
    /// Last log index it knows to be committed.
    pub commit_index: u64,
    /// Last log index it applied.
    pub applied_index: u64,
    /// Its wall clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// Its Antfarm version.
    #[serde(default = "first_version")]
    pub version: String,
    /// The highest feature level that it supports.
    #[serde(default = "first_level")]
    pub max_feature_level: u16,
    /// The alarms that it has raised itself.
    #[serde(default)]
    pub alarms: Vec<Alarm>,
    /// The cluster-wide settings in its configuration file, by key.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// Its memory and disk.
    #[serde(default)]
    pub resources: Resources,
    /// Recent digests of its state, oldest first.
    #[serde(default)]
    pub checkpoints: Vec<Checkpoint>,
}

/// Only 0.1.0 omits its version and level.
fn first_version() -> String {
    "0.1.0".to_owned()
}

fn first_level() -> u16 {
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
    /// Whether it votes.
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
    /// The feature level now.
    pub feature_level: u16,
    /// The level before this request.
    pub previous_feature_level: u16,
}

/// The position for a new `Idempotency-Key`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PositionView {
    /// A decimal number for the key `antfarm.POSITION.TEXT`. Null below feature level 3, where keys are ignored.
    #[cfg_attr(test, schema(required))]
    pub position: Option<String>,
}
