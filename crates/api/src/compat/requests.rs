//! Released request bodies.

use serde::{Deserialize, Serialize};

use crate::DrillState;

/// A [`MemberChangeRequest`](crate::requests::MemberChangeRequest) without `spare`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[deprecated(since = "0.3.0", note = "use `MemberChangeRequest`")]
pub struct MemberRequest {
    /// The member id.
    pub id: u64,
    /// Address for clients and foragers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// Address for other queens.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raft: Option<String>,
    /// Promote an existing learner.
    #[serde(default)]
    pub voter: bool,
}

/// Ends a drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[deprecated(since = "0.3.0", note = "use `DrillReportRequest`")]
pub struct EndDrillRequest {
    /// `passed`, `failed` or `aborted`.
    pub state: DrillState,
}

/// A [`TriggerRunRequest`](crate::requests::TriggerRunRequest) without `params`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[deprecated(since = "0.3.0", note = "use `TriggerRunRequest`")]
pub struct TriggerRequest {
    /// A deduplication id that the client chooses. Requests with the same id start only one run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_id: Option<u64>,
}
