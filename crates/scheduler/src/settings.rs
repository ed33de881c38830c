//! The settings on which all queens must agree.

use antfarm_model::{Elapsed, Limits, Order, Placement};
use serde::{Deserialize, Serialize};

use crate::decide::Policy;
use crate::graph_record::GraphRecord;
use crate::levels::Rule;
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
    /// The size limit of a node's arguments, after references are resolved.
    pub args_bytes: u32,
    /// Which ready instance gets the next slot.
    pub order: Order,
    /// Which forager gets it.
    pub placement: Placement,
}

impl Settings {
    /// The default of [`args_bytes`](Self::args_bytes).
    pub const DEFAULT_ARGS_BYTES: u32 = 16 << 20;

    /// The highest value of [`args_bytes`](Self::args_bytes).
    pub const MAX_ARGS_BYTES: u32 = 64 << 20;
}

impl State {
    /// The settings in force, or `None` if no leader has stored any. Each queen then uses its own.
    pub fn settings(&self) -> Option<Settings> {
        self.core.settings
    }

    /// The size limit of the arguments of a node that becomes ready now, after references are resolved.
    pub fn args_limit(&self) -> usize {
        if !self.follows(Rule::ArgumentLimit) {
            return GraphRecord::MAX_ARGS_BYTES;
        }
        let configured = self.core.settings.map_or(Settings::DEFAULT_ARGS_BYTES, |settings| settings.args_bytes);
        configured.min(Settings::MAX_ARGS_BYTES) as usize
    }

    /// Until this time, a lease granted under earlier settings may still be valid.
    pub fn lease_horizon(&self) -> Elapsed {
        self.core.lease_horizon
    }
}
