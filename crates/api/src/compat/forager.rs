//! Released views of foragers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ForagerState;
use crate::views::{
    BackoffView, ByClass, ForagerResources, ForagerWorkers, HeldView, QuarantineView, ToolQuarantineView,
};

/// A registered forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Forager`")]
pub struct ForagerView {
    /// The forager name.
    pub name: String,
    /// The current state.
    pub state: String,
    /// Number of the current registration.
    pub incarnation: u64,
    /// Maximum number of concurrent attempts.
    pub slots: u32,
    /// Unused slots.
    pub free_slots: u32,
    /// Slot limit per cost class; null if the class has none.
    pub class_slots: ByClass<Option<u32>>,
    /// The number of attempts that the forager queues beyond its slots.
    #[serde(default)]
    pub prefetch: u32,
    /// Open attempts per cost class.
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
}

impl ForagerView {
    /// The `state` field as an enum.
    pub fn state(&self) -> ForagerState {
        ForagerState::from_name(&self.state)
    }
}

/// One page of foragers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ForagerList`")]
pub struct ForagerPage {
    /// The foragers on this page.
    pub foragers: Vec<ForagerView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A forager with its labels.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Forager`")]
pub struct ForagerDetails {
    /// The forager.
    #[serde(flatten)]
    pub forager: ForagerView,
    /// The labels that a node's `requires` is matched against. They are recorded from feature level 2.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

/// One page of foragers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ForagerList`")]
pub struct ForagerDetailsPage {
    /// The foragers on this page.
    pub foragers: Vec<ForagerDetails>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A forager with its labels and its version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[deprecated(since = "0.3.0", note = "use `Forager`")]
pub struct ForagerStatus {
    /// The forager and its labels.
    #[serde(flatten)]
    pub details: ForagerDetails,
    /// The forager's version; omitted if it is not connected to the responding queen, or announced none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The forager's resources; omitted if it has reported none. They are recorded from feature level 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ForagerResources>,
    /// The forager's persistent workers; omitted if it has had none, or the responding queen is not the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<ForagerWorkers>,
}

impl ForagerStatus {
    /// Adds a version to a forager's details.
    pub fn new(details: ForagerDetails, version: Option<String>) -> Self {
        Self { details, version, resources: None, workers: None }
    }
}

/// One page of foragers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ForagerList`")]
pub struct ForagerStatusPage {
    /// The foragers on this page.
    pub foragers: Vec<ForagerStatus>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}
