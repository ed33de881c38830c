//! The names by which the replicated state refers to the archive in an object store.

use serde::{Deserialize, Serialize};

use crate::{Elapsed, Namespace};

/// Names the objects that one write adds to the archive. No two writes have the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BatchId {
    /// The time of the write by the cluster's monotonic clock. It is later than that of every batch that it refers to.
    pub at: Elapsed,
    /// The cluster that wrote the batch.
    pub namespace: Namespace,
    /// A random number.
    pub nonce: u64,
}

/// One of the archive's lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Series {
    /// Finished graphs.
    Graphs,
    /// Changes made with tokens.
    Changes,
}

impl Series {
    /// Both lists.
    pub const ALL: [Self; 2] = [Self::Graphs, Self::Changes];

    /// The name used in keys, metrics and messages.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Graphs => "graphs",
            Self::Changes => "changes",
        }
    }
}
