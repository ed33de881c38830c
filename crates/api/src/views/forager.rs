//! Responses about foragers.

use std::collections::BTreeMap;

use antfarm_model::CostClass;
use serde::{Deserialize, Serialize};

use crate::{ForagerState, RejectReason};

/// A registered forager.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Forager {
    /// The forager name.
    pub name: String,
    /// The current state.
    #[cfg_attr(test, schema(value_type = ForagerState))]
    pub state: String,
    /// Number of the current registration.
    pub incarnation: u64,
    /// Maximum number of concurrent attempts.
    pub slots: u32,
    /// Unused slots.
    pub free_slots: u32,
    /// Slot limit per cost class; null if the class has none.
    #[cfg_attr(test, schema(inline))]
    pub class_slots: ByClass<Option<u32>>,
    /// The number of attempts that the forager queues beyond its slots.
    #[serde(default)]
    pub prefetch: u32,
    /// Open attempts per cost class.
    #[cfg_attr(test, schema(inline))]
    pub open_attempts: ByClass<u64>,
    /// The tools that the forager can run.
    pub tools: Vec<String>,
    /// Whether the forager is draining.
    pub draining: bool,
    /// The number of consecutive scheduling rounds in which the forager rejected work.
    pub rejects: u32,
    /// The forager's quarantine; omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quarantine: Option<QuarantineView>,
    /// Tools quarantined on this forager.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tool_quarantines: Vec<ToolQuarantineView>,
    /// The nodes that the forager rejected and that are still in backoff.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backoffs: Vec<BackoffView>,
    /// Milliseconds since the forager's last message; only the leader reports this.
    pub heard_ms_ago: Option<u64>,
    /// Open attempts; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempts: Option<Vec<HeldView>>,
    /// The labels that a node's `requires` is matched against. They are recorded from feature level 2.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The names of the secrets that the forager has, sorted. They are recorded from feature level 4.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// The forager's version; omitted if it is not connected to the responding queen, or announced none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The forager's resources; omitted if it has reported none. They are recorded from feature level 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<super::ForagerResources>,
    /// The forager's persistent workers; omitted if it has had none, or the responding queen is not the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<ForagerWorkers>,
    /// The `run` commands and Python tasks that are quarantined on this forager, from feature level 4.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command_quarantines: Vec<CommandQuarantine>,
    /// Whether the forager takes no work because its disk is full; omitted if not. Only the leader reports this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disk_full: bool,
}

impl Forager {
    /// The `state` field as an enum.
    pub fn state(&self) -> ForagerState {
        ForagerState::from_name(&self.state)
    }
}

/// One page of foragers.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = ForagerPage))]
#[non_exhaustive]
pub struct ForagerList {
    /// The foragers on this page.
    pub foragers: Vec<Forager>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A `run` command or Python task that is temporarily not assigned to a forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct CommandQuarantine {
    /// The last node that failed with it, as `GRAPH/NODE`; null if that node no longer exists.
    pub node: Option<String>,
    /// Remaining milliseconds.
    pub left_ms: u64,
    /// The number of its consecutive attempts that failed quickly on this forager.
    pub failures: u32,
}

/// A forager's persistent workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ForagerWorkers {
    /// The workers that are not ready yet.
    pub starting: u32,
    /// The workers that run an attempt.
    pub busy: u32,
    /// The workers without an attempt.
    pub idle: u32,
    /// How many workers the forager's keeper has started.
    pub started: u64,
    /// How many of them failed before they read a request.
    pub crashed: u64,
}

/// One value per cost class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each field is the class of that name")]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ByClass<T> {
    pub cpu: T,
    pub io: T,
    pub model: T,
}

impl<T> ByClass<T> {
    /// Calls `of` for each class.
    pub fn new(of: impl Fn(CostClass) -> T) -> Self {
        Self { cpu: of(CostClass::Cpu), io: of(CostClass::Io), model: of(CostClass::Model) }
    }
}

/// A quarantine after too many consecutive rejections.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct QuarantineView {
    /// Remaining milliseconds.
    pub left_ms: u64,
    /// Reason for the last rejection.
    #[cfg_attr(test, schema(value_type = Option<RejectReason>))]
    pub reason: Option<String>,
}

impl QuarantineView {
    /// The `reason` field as an enum.
    pub fn reason(&self) -> Option<RejectReason> {
        self.reason.as_deref().map(RejectReason::from_name)
    }
}

/// A tool that is temporarily not assigned to a forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ToolQuarantineView {
    /// The tool name.
    pub tool: String,
    /// Remaining milliseconds.
    pub left_ms: u64,
    /// The number of consecutive attempts of the tool that failed quickly on this forager.
    pub failures: u32,
}

/// A node that a forager rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct BackoffView {
    /// The graph id.
    pub graph: String,
    /// The node id.
    pub node: String,
    /// Milliseconds until the node may be assigned to this forager again.
    pub left_ms: u64,
}

/// An open attempt on a forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct HeldView {
    /// The graph id.
    pub graph: String,
    /// The node id.
    pub node: String,
    /// The array index; 0 for other nodes.
    pub index: u32,
    /// The fencing token.
    pub fence: u64,
    /// Whether the attempt's start has been recorded.
    pub started: bool,
    /// Whether the attempt's cancellation was requested.
    pub cancelled: bool,
}
