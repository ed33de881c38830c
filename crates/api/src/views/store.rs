//! Responses about the object store.

use serde::{Deserialize, Serialize};

use crate::StoreStatus;

/// The object store as the leader sees it, and the bundles in the replicated state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Store))]
pub struct StoreView {
    /// The leader's `store.url`; null if it has none.
    pub url: Option<String>,
    /// The result of the leader's latest check.
    #[cfg_attr(test, schema(value_type = StoreStatus))]
    pub status: String,
    /// The result as text, with the store's error if there is one.
    pub detail: String,
    /// The cluster's unique id, under which it stores its objects; null until a restored cluster is activated.
    pub namespace: Option<String>,
    /// The latest report of each connected forager.
    pub foragers: Vec<ForagerStoreView>,
    /// The number of bundles.
    pub bundles: u64,
    /// The total size of the bundles.
    pub bundle_bytes: u64,
    /// The leader's `limits.bundle_bytes`.
    pub bundle_limit_bytes: u64,
}

impl StoreView {
    /// The `status` field as an enum.
    pub fn status(&self) -> StoreStatus {
        StoreStatus::from_name(&self.status)
    }
}

/// What changes if the cluster adopts the leader's store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Adoption {
    /// The queens and foragers that still see the cluster's store, if the leader does not. An adoption then needs `force`.
    pub seen_by: Vec<String>,
    /// The number of graphs whose outputs the leader's store lacks.
    pub lost_graphs: u64,
    /// The number of datasets that the leader's store lacks, wholly or in part.
    #[serde(default)]
    pub lost_datasets: u64,
    /// The number of kept automatic backups that the leader does not find.
    pub lost_backups: u64,
    /// Whether the leader does not find the current archive, which would be given up.
    pub loses_archive: bool,
    /// Whether the leader finds an archive that an earlier adoption gave up, which would be used again.
    pub regains_archive: bool,
}

/// Whether a forager can use the cluster's store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = ForagerStore))]
pub struct ForagerStoreView {
    /// The forager name.
    pub name: String,
    /// The result of the forager's latest check.
    #[cfg_attr(test, schema(value_type = StoreStatus))]
    pub status: String,
    /// The forager's `store.url`, or the store's error.
    pub detail: String,
}

impl ForagerStoreView {
    /// The `status` field as an enum.
    pub fn status(&self) -> StoreStatus {
        StoreStatus::from_name(&self.status)
    }
}

/// The objects that other clusters wrote to this cluster's store, such as the cluster that it was restored from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Inherited))]
pub struct InheritedView {
    /// One entry per other cluster.
    pub namespaces: Vec<NamespaceView>,
}

/// What a prune would delete, or has deleted, of another cluster's objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Namespace))]
pub struct NamespaceView {
    /// The other cluster's unique id.
    pub id: String,
    /// The number of objects that a prune deletes.
    pub objects: u64,
    /// Their total size.
    pub bytes: u64,
    /// The number of objects that a prune keeps, because this cluster still has their graph.
    pub kept_objects: u64,
    /// Their total size.
    pub kept_bytes: u64,
    /// The latest heartbeat of that cluster, or of a third one that was restored from it (RFC 3339).
    pub last_active: Option<String>,
    /// Whether that was less than 10 minutes ago. A prune then needs `force`.
    pub active: bool,
}
