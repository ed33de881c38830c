//! The settings on which all queens must agree.

use antfarm_model::{Limits, Order, Placement, Span};
use serde::{Deserialize, Serialize};

use super::lease::LeaseTerms;

/// The settings that must not depend on which queen is the leader. They are replicated from feature level 2 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Lease terms and retention.
    pub policy: Policy,
    /// Size limits.
    pub limits: Limits,
    /// The poison limit of foragers that register from now on.
    pub poison_limit: u32,
    /// The size limit of a node's arguments, after references are resolved.
    pub args_bytes: u32,
    /// The policy that chooses which ready instance gets the next slot.
    pub order: Order,
    /// The policy that chooses the forager for a ready instance.
    pub placement: Placement,
}

impl Settings {
    /// The default of [`args_bytes`](Self::args_bytes).
    pub const DEFAULT_ARGS_BYTES: u32 = 16 << 20;

    /// The highest value of [`args_bytes`](Self::args_bytes).
    pub const MAX_ARGS_BYTES: u32 = 64 << 20;
}

/// The settings that `decide` reads. Where `apply` needs one of these values, the command carries it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The interval between a forager's heartbeats.
    pub heartbeat: Span,
    /// How long a lease lasts.
    pub lease_ttl: Span,
    /// By how much two clocks may differ in speed, in percent.
    pub drift_percent: u32,
    /// How long a finished graph is kept.
    pub retention: Span,
    /// How long the id of a removed graph stays reserved.
    pub dedupe_window: Span,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            heartbeat: Span::from_secs(1),
            lease_ttl: Span::from_secs(10),
            drift_percent: 1,
            retention: Span::from_secs(24 * 3_600),
            dedupe_window: Span::from_secs(7 * 24 * 3_600),
        }
    }
}

impl Policy {
    /// The lease settings.
    pub fn lease(&self) -> LeaseTerms {
        LeaseTerms { ttl: self.lease_ttl, drift_percent: self.drift_percent }
    }
}
