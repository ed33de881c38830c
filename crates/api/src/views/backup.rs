//! Responses about automatic backups.

use serde::{Deserialize, Serialize};

/// The settings for automatic backups, and the verified backups of all clusters in their store.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = BackupList))]
#[non_exhaustive]
pub struct Backups {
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
    pub backups: Vec<Backup>,
}

impl Backups {
    /// The newest backup of this cluster.
    pub fn newest(&self) -> Option<&Backup> {
        self.backups.iter().find(|backup| Some(&backup.cluster_uid) == self.cluster_uid.as_ref())
    }
}

/// A backup that was read back and loaded. The nullable fields are null if its receipt is damaged.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Backup {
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
    /// Whether a second queen had the same digest of the state.
    #[serde(default)]
    pub confirmed: bool,
}

impl Backup {
    /// Whether its cluster had no foragers, although another cluster of the same name in `all` had some.
    pub fn looks_accidental(&self, all: &[Self]) -> bool {
        let served = || all.iter().filter(|other| other.cluster_id == self.cluster_id && other.foragers > Some(0));
        self.foragers == Some(0) && served().count() > 0 && served().all(|other| other.cluster_uid != self.cluster_uid)
    }
}

/// The objects of removed graphs that stay in the store for automatic backups, or those that a release has deleted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct HeldFiles {
    /// The numbers of the graphs, in order.
    pub graphs: Vec<u64>,
    /// The number of their objects.
    pub objects: u64,
    /// Their total size.
    pub bytes: u64,
    /// When the newest backup that needs any of them began, in RFC 3339. Later backups need none.
    pub needed_until: Option<String>,
}

/// Which of the outputs that a backup refers to the store lacks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct CheckedFiles {
    /// The names of the outputs that are absent or incomplete, although the backup or the cluster keeps them.
    pub missing: Vec<String>,
    /// The number of other absent outputs. The cluster has removed or retried their graphs since the backup.
    pub removed: u64,
}
