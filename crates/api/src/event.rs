//! The JSON payloads of the event stream.

use serde::{Deserialize, Serialize};

use crate::{DrillState, ForagerState, GraphState, InstanceState, RejectReason, TokenState};

/// The `data` of one server-sent event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Event<'a> {
    /// Index of the log entry that caused the change.
    pub index: u64,
    /// What changed.
    #[serde(flatten, borrow)]
    pub change: Change<'a>,
    /// The name of the token whose request caused the change, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<&'a str>,
}

/// A change of the cluster's state.
// Names never contain characters that JSON escapes, so they can be borrowed from the input.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Change<'a> {
    /// A graph was submitted or changed state.
    Graph {
        /// The graph id.
        graph: &'a str,
        /// The new state.
        state: GraphState,
        /// Whether the graph has finished.
        finished: bool,
    },
    /// A graph was removed.
    GraphRemoved {
        /// The graph id.
        graph: &'a str,
    },
    /// Instances of a node changed state.
    Node {
        /// The graph id.
        graph: &'a str,
        /// The node id.
        node: &'a str,
        /// First index, for an array node.
        #[serde(skip_serializing_if = "Option::is_none")]
        first: Option<u32>,
        /// Number of instances, for an array node.
        #[serde(skip_serializing_if = "Option::is_none")]
        count: Option<u32>,
        /// The previous state.
        from: InstanceState,
        /// The new state.
        state: InstanceState,
        /// The forager, if an attempt caused the change.
        #[serde(skip_serializing_if = "Option::is_none")]
        forager: Option<&'a str>,
        /// The fencing token, if an attempt caused the change.
        #[serde(skip_serializing_if = "Option::is_none")]
        fence: Option<u64>,
    },
    /// A forager rejected attempts.
    Rejected {
        /// The graph id.
        graph: &'a str,
        /// The node id.
        node: &'a str,
        /// First index, for an array node.
        #[serde(skip_serializing_if = "Option::is_none")]
        first: Option<u32>,
        /// Number of instances, for an array node.
        #[serde(skip_serializing_if = "Option::is_none")]
        count: Option<u32>,
        /// The forager name, if it is still registered.
        #[serde(skip_serializing_if = "Option::is_none")]
        forager: Option<&'a str>,
        /// The fencing token of the rejected attempts.
        fence: u64,
        /// Why the forager rejected the attempts.
        reason: RejectReason,
    },
    /// A forager registered or changed state.
    Forager {
        /// The new state.
        state: ForagerState,
        /// The forager name.
        forager: &'a str,
    },
    /// A lost forager was removed from the registry.
    ForagerForgotten {
        /// The forager name.
        forager: &'a str,
    },
    /// A tool's manifest was set or deleted.
    Tool {
        /// The tool name.
        tool: &'a str,
    },
    /// A drill started or ended.
    Drill {
        /// The drill id.
        drill: &'a str,
        /// A description of the drill's plan.
        plan: String,
        /// The new state.
        state: DrillState,
    },
    /// A token was created or revoked.
    Token {
        /// The token name.
        token: &'a str,
        /// `active` or `revoked`.
        state: TokenState,
    },
    /// A forager name was revoked.
    ForagerRevoked {
        /// The forager name.
        forager: &'a str,
    },
    /// An authenticated request or a repair changed the membership, the leader or the feature level.
    Cluster {
        /// The kind of change, such as `member_added`.
        action: &'a str,
        /// The id of the affected member.
        #[serde(skip_serializing_if = "Option::is_none")]
        member: Option<u64>,
    },
    /// A schedule changed.
    Schedule {
        /// The schedule id.
        schedule: &'a str,
        /// `applied`, `paused`, `resumed` or `deleted`.
        action: &'a str,
    },
    /// A run of a schedule was started or refused, or a range of runs was skipped.
    ScheduleRun {
        /// The schedule id.
        schedule: &'a str,
        /// The time of the run, or of the first run in a skipped range.
        time: String,
        /// The time of the last run in a skipped range.
        #[serde(skip_serializing_if = "Option::is_none")]
        last_time: Option<String>,
        /// The number of runs, unless there are too many to count.
        #[serde(skip_serializing_if = "Option::is_none")]
        count: Option<u64>,
        /// `scheduled`, `backfill` or `manual`.
        kind: &'a str,
        /// `started`, `skipped` or `refused`.
        outcome: &'a str,
        /// The id of the graph that was submitted.
        #[serde(skip_serializing_if = "Option::is_none")]
        graph: Option<&'a str>,
        /// Why the run was skipped or refused.
        #[serde(skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// An event that this build does not know. Queens never send it.
    #[serde(other)]
    Unrecognized,
}
