//! Size-bounded responses from which the dashboard draws a whole graph.

use serde::{Deserialize, Serialize};

use super::{CountsView, is_default};
use crate::{AttemptState, InstanceState};

/// The submitted nodes and edges of a graph, which never change, or those of one sub-graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Structure {
    /// The graph's sequence number, which distinguishes graphs that reused the same id.
    pub number: u64,
    /// The number of nodes; an array counts as one.
    pub total_nodes: u64,
    /// The first 50,000 nodes in submission order.
    pub nodes: Vec<StructureNode>,
    /// Whether edges were left out, because the graph has more than 500,000.
    pub omits_edges: bool,
}

impl Structure {
    /// Maximum number of nodes in a [`Structure`] or a [`GraphProgress`].
    pub const MAX_NODES: usize = 50_000;

    /// Maximum number of edges in a structure.
    pub const MAX_EDGES: usize = 500_000;
}

/// A node with its dependencies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct StructureNode {
    /// The node id.
    pub id: String,
    /// The tool name.
    pub tool: String,
    /// The node's dependencies, as indexes into the structure's `nodes`.
    pub needs: Vec<u32>,
}

/// The states of the nodes in a graph's structure.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Progress))]
#[non_exhaustive]
pub struct GraphProgress {
    /// The graph's sequence number.
    pub number: u64,
    /// Consecutive nodes in the same state, in submission order.
    pub ranges: Vec<NodeRange>,
}

/// Consecutive nodes in one state, or one array node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = StateRange))]
#[non_exhaustive]
pub struct NodeRange {
    /// The state of the nodes. An array node takes its state from its instances: an active state outranks a failure,
    /// which outranks success.
    pub state: InstanceState,
    /// The number of nodes.
    pub nodes: u32,
    /// Instance counts, for an array node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<CountsView>,
    /// Whether each node has an instance that failed or expired, and is optional or below an optional node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerated: bool,
    /// The number of instances of each node that wait for an answer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub approvals: u32,
}

/// A graph's retained attempts by forager. Times are milliseconds since the Unix epoch, by the cluster's clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Timeline {
    /// The start of the time range.
    pub start_ms: u64,
    /// The end of the time range.
    pub end_ms: u64,
    /// The number of retained attempts in the time range.
    pub total_attempts: u64,
    /// The number of foragers with an attempt in the time range.
    pub total_foragers: u64,
    /// True if there are more than 3,000 attempts. Each forager's `attempts` then omits successful and open attempts
    /// that were the first of their instance.
    pub summarized: bool,
    /// The 100 foragers with the most attempts, sorted by name.
    pub foragers: Vec<TimelineForager>,
    /// The epochs in which attempts were assigned, oldest first.
    pub epochs: Vec<TimelineEpoch>,
}

impl Timeline {
    /// Maximum number of attempts that a timeline lists.
    pub const MAX_ATTEMPTS: usize = 3_000;

    /// Maximum number of foragers that a timeline lists.
    pub const MAX_FORAGERS: usize = 100;

    /// The length of [`TimelineForager::load`].
    pub const INTERVALS: usize = 120;
}

/// One forager's row in a graph's timeline.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimelineForager {
    /// The forager name.
    pub name: String,
    /// The number of the forager's retained attempts.
    pub total_attempts: u64,
    /// The forager's attempts, sorted by assignment time.
    pub attempts: Vec<TimelineAttempt>,
    /// The mean number of the forager's open attempts in each of 120 equal intervals; empty unless `summarized` is
    /// true.
    pub load: Vec<f32>,
}

/// One attempt on a timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimelineAttempt {
    /// The instance id.
    pub id: String,
    /// The attempt's number within its instance, starting at 1.
    pub number: u32,
    /// The epoch of the leader that assigned the attempt.
    pub epoch: u64,
    /// `open`, or how the attempt ended.
    pub state: AttemptState,
    /// When the attempt was assigned.
    pub assigned_ms: u64,
    /// When the attempt was closed; null while it is open.
    pub closed_ms: Option<u64>,
}

/// An epoch on a timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimelineEpoch {
    /// The epoch.
    pub epoch: u64,
    /// The time of the graph's first assignment in this epoch.
    pub first_assigned_ms: u64,
}
