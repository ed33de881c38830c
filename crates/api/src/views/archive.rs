//! Responses about the cluster's past: changes made with tokens, and how long nodes took.

use serde::{Deserialize, Serialize};

use crate::InstanceState;

/// A change that a client made with a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = TokenChange))]
pub struct TokenChangeView {
    /// Index of the log entry that made the change.
    pub index: u64,
    /// Time of the change (RFC 3339).
    pub at: String,
    /// The token's name.
    pub by: String,
    /// What was done, such as `graph_cancelled` or `token_created`.
    pub action: String,
    /// The name of what was changed; empty for the cluster as a whole.
    pub subject: String,
}

/// One page of archived changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TokenChangePage {
    /// The changes on this page, newest first.
    pub changes: Vec<TokenChangeView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
    /// The number of newer changes that are not archived yet.
    pub pending: u64,
    /// The number of changes that were never recorded, because too many were pending.
    pub dropped: u64,
}

/// How long the nodes of a graph took.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Durations {
    /// The first 200 nodes, in the graph's order.
    pub nodes: Vec<NodeDuration>,
    /// The number of nodes in the graph.
    pub total_nodes: u64,
}

impl Durations {
    /// Maximum number of listed nodes.
    pub const MAX_NODES: usize = 200;
}

/// The state and duration of a node, with all its instances.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct NodeDuration {
    /// The node id.
    pub id: String,
    /// The state; for an array node, that of its least advanced instance.
    pub state: InstanceState,
    /// From the earliest start to the latest end of its instances' last attempts; null if it is unfinished or never ran.
    pub duration_ms: Option<u64>,
    /// Whether the node is optional and has an instance that failed or expired; omitted if false.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub tolerated: bool,
}
