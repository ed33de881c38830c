//! Responses about what happened between a backup and its restore.

use serde::{Deserialize, Serialize};

use super::JsonText;
use crate::{EffectClass, InstanceState, RecordState, Reported};

/// What an operator must review after a restore or a recovery.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RestoreReview {
    /// The time of the last write that survived (RFC 3339); null if version 0.1.1 made the restore.
    pub backup_at: Option<String>,
    /// The longest lease that the old cluster is known or assumed to have granted, such as `10s`.
    pub previous_lease: Option<String>,
    /// How long guarded and irrevocable work still waits for those leases, not counting disconnect graces.
    pub lease_wait_ms: u64,
    /// The foragers in the backup, and those that have registered since.
    pub foragers: Vec<ForagerRecord>,
    /// The attempts whose start or end the backup lacks: irrevocable ones first, then by fence.
    pub attempts: Vec<LostAttempt>,
    /// The instances that have needed a decision since the restore.
    pub undecided: Vec<UndecidedInstance>,
    /// The graphs that have not been resumed since the restore.
    pub paused_graphs: Vec<RestoredGraph>,
    /// Whether a list was cut at 50,000 items.
    pub truncated: bool,
}

impl RestoreReview {
    /// The most attempts, undecided instances and graphs in one response.
    pub const MAX_ITEMS: usize = 50_000;
}

/// How far back a forager's record of attempts goes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ForagerRecord {
    /// The forager name.
    pub name: String,
    /// Whether it reported its record.
    pub record: RecordState,
    /// It has every irrevocable attempt that ended after this time (RFC 3339), by its own clock.
    pub irrevocable_since: Option<String>,
    /// The same for the other effect classes.
    pub others_since: Option<String>,
    /// Whether its record of irrevocable attempts reaches back to the backup.
    pub covers_backup: bool,
}

/// An attempt that a forager ran for the old cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LostAttempt {
    /// The graph id, or `#NUMBER` if neither the forager nor the state has it.
    pub graph: String,
    /// The instance, such as `pay[3]`, or `#NUMBER[INDEX]`.
    pub node: String,
    /// The fencing token.
    pub fence: u64,
    /// The forager name.
    pub forager: String,
    /// The effect class, if it is known.
    pub effects: Option<EffectClass>,
    /// How it ended, or that it still runs.
    pub outcome: Reported,
    /// Start time (RFC 3339), if it is known.
    pub started_at: Option<String>,
    /// End time (RFC 3339), if it has ended.
    pub ended_at: Option<String>,
    /// The first 256 bytes of the arguments of an irrevocable attempt.
    pub args: Option<String>,
    /// Whether the restored state has the graph.
    pub graph_known: bool,
    /// The state of its instance; null if the graph is lost, or if its `for_each` list may have been another one.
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
    /// The fence that a decision must name.
    pub fence: u64,
    /// What the foragers reported about it.
    pub reported: Reported,
    /// The result of the reported success, if it has at most 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    pub result: Option<JsonText>,
    /// Whether it stands for all items of a `for_each` list that has not been computed.
    pub list_unknown: bool,
}

/// A graph that is paused since a restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RestoredGraph {
    /// The graph id.
    pub id: String,
    /// False if an operator has paused it too.
    pub paused_by_restore: bool,
    /// The first deadline that has passed during the pause (RFC 3339), if resuming needs `deadlines`.
    pub passed_deadline: Option<String>,
}
