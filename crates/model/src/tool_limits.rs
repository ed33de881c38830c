//! Cluster-wide limits on the attempts of one tool.

use serde::{Deserialize, Serialize};

use crate::Span;

/// The limits in a tool's manifest. The default is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ToolLimits {
    /// The maximum number of the tool's attempts that are assigned or running at once.
    pub max_concurrent: Option<u32>,
    /// The limit on how often the tool's attempts start.
    pub rate: Option<Rate>,
}

/// A rate limit that allows `count` evenly spaced attempt starts per period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    /// The starts per period; at least 1.
    pub count: u32,
    /// The period over which `count` starts are allowed.
    pub per: Span,
    /// How many attempts may start at once after an idle period; at least 1.
    pub burst: u32,
}

impl ToolLimits {
    /// Whether no limit is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Rate {
    /// The maximum number of starts in any time window of length `per`, including the burst.
    pub fn window_limit(&self) -> u64 {
        (u64::from(self.count) + u64::from(self.burst)).saturating_sub(1)
    }
}
