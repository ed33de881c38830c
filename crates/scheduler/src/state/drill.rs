//! The record of the latest drill. It ensures that one drill runs at a time, and identifies the canaries (test graphs,
//! foragers and tools) to remove afterwards.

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
    /// When the drill expires unless it is renewed.
    pub expires_at: Elapsed,
    /// How the drill ended; `None` while it runs.
    pub outcome: Option<DrillOutcome>,
}

/// How a drill ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrillOutcome {
    /// Every trial passed.
    Passed,
    /// The drill found a violation or exceeded its time budget.
    Failed,
    /// The drill stopped early.
    Aborted,
    /// The drill was not renewed in time.
    Expired,
}

impl Drill {
    /// How long the id of a drill's removed graph stays reserved: long enough to deduplicate resent submissions, and
    /// short enough to keep the state small.
    pub const DEDUPE_WINDOW: Span = Span::from_secs(60);

    pub(crate) const fn is_running(&self) -> bool {
        self.outcome.is_none()
    }
}
