//! Responses that describe a whole graph in a bounded size, for drawing it.

use serde::{Deserialize, Serialize};

use super::CountsView;
use crate::{AttemptState, InstanceState};

/// The nodes and edges of a graph. They never change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Structure {
    /// The graph's sequence number, which differs if its id was used again.
    pub number: u64,
    /// The number of nodes; an array counts as one.
    pub total_nodes: u64,
    /// The first 50,000 nodes in submission order.
    pub nodes: Vec<StructureNode>,
    /// Whether edges were left out, because the graph has more than 500,000.
    pub omits_edges: bool,
}

impl Structure {
    /// Maximum number of nodes in a [`Structure`] or a [`Progress`].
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
    /// The positions of the nodes that it depends on.
    pub needs: Vec<u32>,
}

/// The states of the nodes in a graph's structure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Progress {
    /// The graph's sequence number.
    pub number: u64,
    /// Consecutive nodes in the same state, in submission order.
    pub ranges: Vec<StateRange>,
}

/// Consecutive nodes in one state, or one array node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct StateRange {
    /// Their state. An array reports active states first, then failures, then success.
    pub state: InstanceState,
    /// The number of nodes.
    pub nodes: u32,
    /// Instance counts, for an array node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<CountsView>,
}

/// A graph's retained attempts by forager. Times are milliseconds since the Unix epoch, by the cluster's clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Timeline {
    /// The start of the covered time.
    pub start_ms: u64,
    /// Its end.
    pub end_ms: u64,
    /// The number of retained attempts in that time.
    pub total_attempts: u64,
    /// The number of foragers that had any.
    pub total_foragers: u64,
    /// Whether `attempts` omits the first attempts that succeeded or are open, because there are more than 3,000.
    pub summarized: bool,
    /// The 100 foragers with the most attempts, by name.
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

/// One forager's part in a graph.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimelineForager {
    /// The forager name.
    pub name: String,
    /// The number of its retained attempts.
    pub total_attempts: u64,
    /// Its attempts by assignment time.
    pub attempts: Vec<TimelineAttempt>,
    /// If summarized: the mean number of its open attempts in each of 120 equal intervals.
    pub load: Vec<f32>,
}

/// One attempt on a timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimelineAttempt {
    /// The instance id.
    pub id: String,
    /// 1 for the instance's first attempt.
    pub number: u32,
    /// The epoch that assigned it.
    pub epoch: u64,
    /// `open`, or how it ended.
    pub state: AttemptState,
    /// When it was assigned.
    pub assigned_ms: u64,
    /// When it was closed.
    pub closed_ms: Option<u64>,
}

/// An epoch on a timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TimelineEpoch {
    /// The epoch.
    pub epoch: u64,
    /// The time of its first assignment.
    pub first_assigned_ms: u64,
}
