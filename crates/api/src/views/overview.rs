//! Responses about the cluster that are cheap enough to poll. Times are milliseconds since the Unix epoch.

use serde::{Deserialize, Serialize};

use super::{Alarm, ByClass, Redundancy};
use crate::{DrillState, Role, TokenRole};

/// The responding queen's cached view of the cluster. Unlike the cluster status, it needs no requests to other members
/// and no state digest.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Overview))]
#[non_exhaustive]
pub struct ClusterOverview {
    /// The cluster's name.
    pub cluster_id: String,
    /// The responding member.
    pub member: u64,
    /// The leader's id, if this queen has had recent contact with the leader or is itself a leader with a quorum.
    pub leader: Option<u64>,
    /// The epoch of the last applied entry. Failed elections do not raise it.
    pub epoch: u64,
    /// This queen's wall clock.
    pub wall_ms: u64,
    /// All members.
    pub members: Vec<MemberOverview>,
    /// The alarms of this queen and of all members that it reaches.
    pub alarms: Vec<Alarm>,
    /// Ready instances per cost class.
    #[cfg_attr(test, schema(inline))]
    pub ready: ByClass<u64>,
    /// Number of open attempts.
    pub open_attempts: u64,
    /// Number of foragers that are ready.
    pub ready_foragers: u64,
    /// Number of registered foragers that are neither stopped nor revoked.
    pub foragers: u64,
    /// The duration of a forager's lease.
    pub lease_ttl_ms: u64,
    /// The name of the request's token; null if authentication is off.
    pub token: Option<String>,
    /// The caller's role; `operate` if authentication is off.
    pub role: TokenRole,
    /// Absent if the responding queen is older than 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<Redundancy>,
    /// How long a leader may currently be silent before the responding queen reports it as failed; absent before 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silence_limit_ms: Option<u64>,
}

/// A member's status as of the latest poll, about a second ago.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberOverview {
    /// The member id.
    pub id: u64,
    /// The Raft role.
    pub role: Role,
    /// The base URL of the member's API.
    pub url: String,
    /// Whether the member responded. If not, `lag_entries`, `disk_free_bytes` and `version` are null.
    pub reachable: bool,
    /// The number of committed entries that the member had not applied.
    pub lag_entries: Option<u64>,
    /// Free space on the member's data disk.
    pub disk_free_bytes: Option<u64>,
    /// The member's Antfarm version.
    pub version: Option<String>,
}

/// Recent leaders, drills and throughput, each oldest first. Queens keep them in memory and copy them from each other.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct History {
    /// The latest 100 leaders.
    pub leaders: Vec<LeaderRecord>,
    /// The latest 20 drills.
    pub drills: Vec<DrillRecord>,
    /// One sample per second in which the cluster's state changed, limited to the latest 300 samples.
    pub samples: Vec<Sample>,
}

/// A period in which one leader had a quorum. An epoch has several records if its leader lost and regained the quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LeaderRecord {
    /// The leader's epoch.
    pub epoch: u64,
    /// The member that led.
    pub member: u64,
    /// When any queen first observed this leader.
    pub since_ms: u64,
    /// When any queen last observed this leader. Queens check once a second.
    pub until_ms: u64,
}

/// One drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DrillRecord {
    /// The drill id.
    pub id: String,
    /// A description of the drill's plan.
    pub plan: String,
    /// The current state.
    pub state: DrillState,
    /// The drill's start time, or its end time if no queen has a record of the start.
    pub started_ms: u64,
    /// The drill's end time; null while it runs.
    pub ended_ms: Option<u64>,
}

/// Throughput and queue lengths during one second.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Sample {
    /// The start of the second.
    pub at_ms: u64,
    /// The index of the last log entry that this sample includes.
    pub index: u64,
    /// Instances that succeeded.
    pub succeeded: u64,
    /// Instances that failed or expired.
    pub failed: u64,
    /// Ready instances per cost class at the end of the second.
    #[cfg_attr(test, schema(inline))]
    pub ready: ByClass<u64>,
}
