//! Alarms, and the measurements that queens exchange to raise them.

use serde::{Deserialize, Serialize};

use crate::AlarmName;

/// A condition that needs an operator's attention. It clears by itself when the condition ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Alarm {
    /// The kind of condition.
    #[cfg_attr(test, schema(value_type = AlarmName))]
    pub name: String,
    /// The affected member, or null for the whole cluster.
    pub member: Option<u64>,
    /// Whether the cluster has lost service or redundancy. Other alarms are warnings.
    pub critical: bool,
    /// What is wrong and what to do.
    pub message: String,
}

impl Alarm {
    /// The `name` field as an enum.
    pub fn name(&self) -> AlarmName {
        AlarmName::from_name(&self.name)
    }
}

/// The memory and disk available to one queen.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Resources {
    /// The queen's effective `limits.state_bytes`, if it has a limit.
    pub state_limit_bytes: Option<u64>,
    /// Free space on the queen's data disk, plus the space used by a partly written snapshot. Null if unknown.
    pub disk_free_bytes: Option<u64>,
    /// The queen's effective `storage.min_free`.
    pub min_free_bytes: u64,
    /// The size of the queen's latest snapshot.
    pub snapshot_bytes: u64,
}

/// The digest of a queen's state at a log position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Checkpoint {
    /// The log index of the last entry that the digest covers.
    pub index: u64,
    /// The digest in hexadecimal.
    pub digest: String,
}

/// The health of all members, as the responding queen knows it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ClusterHealth {
    /// The members whose recent reports this queen has. Queens older than 0.3.0 send none.
    pub members: Vec<MemberHealth>,
    /// Why the current leader was elected, if that is known.
    pub leader_change: Option<String>,
    /// Whether the cluster refuses work, because it seems to have started empty by accident.
    pub needs_acceptance: bool,
}

/// What one member can do.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberHealth {
    /// The member id.
    pub id: u64,
    /// The other members that it reaches at their Raft address, also with large messages.
    pub reaches_raft: Vec<u64>,
    /// The other members that it reaches at their HTTP address, also with large messages.
    pub reaches_http: Vec<u64>,
    /// The foragers that reach it directly or through a proxy.
    pub foragers: u32,
    /// The foragers that reach it only through another queen.
    pub relayed_foragers: u32,
    /// What makes it less fit to lead than another queen, the worst first, such as `api` or `replication`.
    pub flaws: Vec<String>,
}

/// The result of verifying one queen's files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Scrubbed {
    /// The member id.
    pub member: u64,
    /// The damage that remains; null if the files are intact now.
    pub damage: Option<String>,
    /// The damage that the queen removed by writing a new snapshot.
    pub repaired: Option<String>,
}
