//! The types that only the commands of earlier releases use.

use antfarm_model::{Manifest, Span, ToolLimits};
use serde::{Deserialize, Serialize};

/// A manifest with limits, for [`Command::PutLimitedTool`](super::Command::PutLimitedTool).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LimitedTool {
    /// The tool's manifest.
    pub manifest: Manifest,
    /// The tool's disconnect grace.
    pub grace: Option<Span>,
    /// The tool's limits. They apply at once, also to running graphs.
    pub limits: ToolLimits,
}
