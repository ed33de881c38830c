//! The record of the latest drill. It admits one drill at a time, and names the canaries to remove afterwards.

use std::sync::Arc;

use antfarm_model::{DrillId, Elapsed, Span};
use serde::{Deserialize, Serialize};

/// The running drill, or the one that ended last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drill {
    /// The drill's id.
    pub id: DrillId,
    /// A human-readable description.
    pub plan: Arc<str>,
    /// When it expires unless it is renewed.
    pub expires_at: Elapsed,
    /// How it ended; `None` while it runs.
    pub outcome: Option<DrillOutcome>,
}

/// How a drill ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrillOutcome {
    /// Every trial passed.
    Passed,
    /// It found a violation or missed its budget.
    Failed,
    /// It stopped early.
    Aborted,
    /// It was not renewed in time.
    Expired,
}

impl Drill {
    /// How long the id of a removed canary graph stays reserved: enough for retries, without filling the state.
    pub const DEDUPE_WINDOW: Span = Span::from_secs(60);
}
