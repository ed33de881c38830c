//! Released views of the cluster and its backups.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::TokenRole;
use crate::views::{Alarm, ByClass, MemberOverview, MemberVersion, MemberView, Redundancy, first_level};

/// The members and replication progress of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Cluster`")]
pub struct ClusterView {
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
    pub ready: ByClass<u64>,
    /// Number of open attempts.
    pub open_attempts: u64,
}

/// Cluster status as seen by the responding queen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Cluster`")]
pub struct ClusterStatus {
    /// The members and the replication progress.
    #[serde(flatten)]
    pub cluster: ClusterView,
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
}

/// A [`ClusterStatus`] with the cluster's redundancy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Cluster`")]
pub struct ClusterDetails {
    /// The members, the replication progress and the alarms.
    #[serde(flatten)]
    pub status: ClusterStatus,
    /// Absent if the responding queen is older than 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<Redundancy>,
}

/// The responding queen's cached view of the cluster. Unlike the cluster status, it needs no requests to other members
/// and no state digest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ClusterOverview`")]
pub struct Overview {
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
}

/// An [`Overview`] with the cluster's redundancy and the queen's silence limit.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ClusterOverview`")]
pub struct OverviewDetails {
    /// The members, the load and the alarms.
    #[serde(flatten)]
    pub overview: Overview,
    /// Absent if the responding queen is older than 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<Redundancy>,
    /// How long a leader may currently be silent before the responding queen reports it as failed; absent before 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silence_limit_ms: Option<u64>,
}

/// The settings for automatic backups, and the verified backups of all clusters in their store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Backups`")]
pub struct BackupList {
    /// Where backups are kept; null if the leader has no store for them.
    pub url: Option<String>,
    /// The leader's `backup.every`; null if it takes no backups.
    pub every_ms: Option<u64>,
    /// The leader's `backup.keep`.
    pub keep: u32,
    /// This cluster's unique id.
    pub cluster_uid: Option<String>,
    /// Why the leader's latest try to take or delete a backup failed; null if it succeeded.
    pub error: Option<String>,
    /// The backups, by cluster and newest first.
    pub backups: Vec<BackupView>,
}

impl BackupList {
    /// The newest backup of this cluster.
    pub fn newest(&self) -> Option<&BackupView> {
        self.backups.iter().find(|backup| Some(&backup.cluster_uid) == self.cluster_uid.as_ref())
    }
}

/// A backup that was read back and loaded. The nullable fields are null if its receipt is damaged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Backup`")]
pub struct BackupView {
    /// The URL for `antfarm cluster restore`.
    pub url: String,
    /// The unique id of the cluster that took it.
    pub cluster_uid: String,
    /// The log index at which it began. It has at least the entries up to this one.
    pub index: u64,
    /// Its compressed size.
    pub bytes: u64,
    /// The name of the cluster that took it.
    pub cluster_id: Option<String>,
    /// When it began, in RFC 3339.
    pub taken_at: Option<String>,
    /// The time since then.
    pub age_ms: Option<u64>,
    /// The number of graphs in it.
    pub graphs: Option<u64>,
    /// The number of unfinished graphs in it.
    pub open_graphs: Option<u64>,
    /// The number of registered foragers. A cluster that started empty by accident has none, because they refuse it.
    pub foragers: Option<u64>,
}

impl BackupView {
    /// Whether its cluster had no foragers, although another cluster of the same name in `all` had some.
    pub fn looks_accidental(&self, all: &[Self]) -> bool {
        let served = || all.iter().filter(|other| other.cluster_id == self.cluster_id && other.foragers > Some(0));
        self.foragers == Some(0) && served().count() > 0 && served().all(|other| other.cluster_uid != self.cluster_uid)
    }
}
