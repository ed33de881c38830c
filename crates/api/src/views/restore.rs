//! Responses about what happened between a backup and its restore.

use serde::{Deserialize, Serialize};

use super::JsonText;
use crate::{EffectClass, InstanceState, RecordState, Reported};

/// What an operator must review after a restore or a recovery.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RestoreReview {
    /// The time of the last write in the restored state (RFC 3339); null if version 0.1.1 made the restore.
    pub backup_at: Option<String>,
    /// The longest lease that the old cluster is known or assumed to have granted, such as `10s`.
    pub previous_lease: Option<String>,
    /// How long guarded and irrevocable work must still wait for the old cluster's leases to expire, excluding any
    /// `disconnect_grace`.
    pub lease_wait_ms: u64,
    /// The foragers in the backup, and those that have registered since.
    pub foragers: Vec<ForagerRecord>,
    /// The attempts whose start or end is missing from the backup, sorted by fence with irrevocable attempts first.
    pub attempts: Vec<LostAttempt>,
    /// The instances that have needed a decision since the restore.
    pub undecided: Vec<UndecidedInstance>,
    /// The graphs that have not been resumed since the restore.
    pub paused_graphs: Vec<RestoredGraph>,
    /// Whether any list was truncated to 50,000 items.
    pub truncated: bool,
}

impl RestoreReview {
    /// Maximum length of each list of attempts, undecided instances or graphs.
    pub const MAX_ITEMS: usize = 50_000;
}

/// The period that a forager's attempt history covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ForagerRecord {
    /// The forager name.
    pub name: String,
    /// Whether the forager reported its history.
    pub record: RecordState,
    /// The history has every irrevocable attempt that ended after this time (RFC 3339, by the forager's clock).
    pub irrevocable_since: Option<String>,
    /// The history has every attempt of the other effect classes that ended after this time (RFC 3339).
    pub others_since: Option<String>,
    /// Whether the history of irrevocable attempts reaches back to the time of the backup.
    pub covers_backup: bool,
}

/// An attempt that a forager ran for the old cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LostAttempt {
    /// The graph id, or `#NUMBER` if the id is in neither the forager's history nor the state.
    pub graph: String,
    /// The instance id, such as `pay[3]`, or `#NUMBER[INDEX]` if the node id is unknown.
    pub node: String,
    /// The fencing token.
    pub fence: u64,
    /// The forager name.
    pub forager: String,
    /// The effect class, if it is known.
    pub effects: Option<EffectClass>,
    /// How the attempt ended, or `running`.
    pub outcome: Reported,
    /// Start time (RFC 3339), if it is known.
    pub started_at: Option<String>,
    /// End time (RFC 3339), if it has ended.
    pub ended_at: Option<String>,
    /// The first 256 bytes of the arguments of an irrevocable attempt.
    pub args: Option<String>,
    /// Whether the restored state has the graph.
    pub graph_known: bool,
    /// The state of the attempt's instance; null if the restored state lacks the graph, or if the `for_each` list may
    /// have changed.
    pub instance_state: Option<InstanceState>,
}

/// An instance that the old cluster may have run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct UndecidedInstance {
    /// The graph id.
    pub graph: String,
    /// The instance, such as `pay[3]`.
    pub node: String,
    /// The `fence` to send in a decision about this instance.
    pub fence: u64,
    /// The outcome that the foragers reported for this instance.
    pub reported: Reported,
    /// The result, if a forager reported a success and the result is at most 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    pub result: Option<JsonText>,
    /// Whether this entry represents all items of a `for_each` list that has not been computed.
    pub list_unknown: bool,
}

/// A graph that has been paused since a restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RestoredGraph {
    /// The graph id.
    pub id: String,
    /// Whether only the restore paused the graph; false if an operator has paused it too.
    pub paused_by_restore: bool,
    /// The first deadline that passed during the pause (RFC 3339). If present, resuming requires the `deadlines`
    /// parameter.
    pub passed_deadline: Option<String>,
}
