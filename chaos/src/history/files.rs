//! Records of the files that programs and clients see, and of the objects in the store.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Regular files by relative path. Each value is the file's text, or the length and hash of a long file.
pub(crate) type FileSet = BTreeMap<String, String>;

/// Something that happened to the objects of the store. A `cluster` is a unique id, and `applied` an index of that
/// cluster's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ObjectEvent {
    /// An object was deleted at the request of a process that had applied this index; 0 for a forager. Seen from
    /// outside, `applied` is an index that was read after the object had gone.
    Deleted { key: String, cluster: String, applied: u64 },
    /// The objects below `prefix` were committed outputs, and still were at this index. `was_stored` is whether the
    /// store had received their listing when they were first seen in a state.
    Needed { prefix: String, cluster: String, applied: u64, was_stored: bool },
    /// A write took effect after its sender was told that it had failed.
    WrittenLate { key: String },
    /// A deleted object was a kept backup, or a file of a graph that is open in it.
    BackupHarmed { key: String, backup: String },
    /// An operator is about to ask a cluster to prune the objects of other clusters.
    Pruning { cluster: String },
}
