//! Requests about the files that automatic backups need.

use serde::{Deserialize, Serialize};

/// Deletes the objects of removed graphs although backups need them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ReleaseRequest {
    /// The `graphs` of a preview, or some of them. A graph that was removed later keeps its files.
    pub graphs: Vec<u64>,
}

/// Asks whether the store has outputs that a backup refers to.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CheckFilesRequest {
    /// At most 1,000 outputs.
    pub outputs: Vec<BackupOutputs>,
}

impl CheckFilesRequest {
    /// The most outputs in one request.
    pub const MAX_OUTPUTS: usize = 1_000;
}

/// The outputs of one instance in a backup.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BackupOutputs {
    /// What the response calls them, such as `train/fit[3]`.
    pub name: String,
    /// Whether their graph is open in the backup.
    pub open: bool,
    /// The unique id of the cluster that assigned the attempt.
    pub namespace: String,
    /// The graph's number.
    pub graph: u64,
    /// The node's number.
    pub node: u32,
    /// The instance's index.
    pub index: u32,
    /// The attempt's fence.
    pub fence: u64,
    /// The total size of the files.
    pub bytes: u64,
}
