//! The settings on which all queens must agree.

use antfarm_model::{Elapsed, Limits};
use serde::{Deserialize, Serialize};

use crate::decide::Policy;
use crate::state::State;

/// The settings that must not depend on which queen is the leader. They are replicated from feature level 2 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Lease terms and retention.
    pub policy: Policy,
    /// Size limits.
    pub limits: Limits,
    /// The poison limit of foragers that register from now on.
    pub poison_limit: u32,
}

impl State {
    /// The settings in force, or `None` if no leader has stored any. Each queen then uses its own.
    pub fn settings(&self) -> Option<Settings> {
        self.core.settings
    }

    /// Until this time, a lease granted under earlier settings may still be valid.
    pub fn lease_horizon(&self) -> Elapsed {
        self.core.lease_horizon
    }
}
