//! The `[workers]` section.

use std::num::NonZeroU64;

use antfarm_model::{Resources, Span};
use serde::{Deserialize, Serialize};

use crate::attempt::WorkerLimits;

/// Long enough to keep a loaded model between the stages of a graph.
const DEFAULT_IDLE_TIMEOUT: Span = Span::from_secs(300);

/// High enough that restarts take little time even if attempts are trivial.
const DEFAULT_MAX_ATTEMPTS: NonZeroU64 = NonZeroU64::new(100_000).expect("it is not zero");

/// When the workers of persistent tools retire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerWorkers {
    /// How long a worker may wait for its next attempt.
    #[serde(with = "super::fields::span")]
    pub idle_timeout: Span,
    /// How many attempts one worker runs.
    pub max_attempts: NonZeroU64,
}

impl Default for ForagerWorkers {
    fn default() -> Self {
        Self { idle_timeout: DEFAULT_IDLE_TIMEOUT, max_attempts: DEFAULT_MAX_ATTEMPTS }
    }
}

impl ForagerWorkers {
    pub(crate) fn limits(self, slots: u32, capacity: &Resources) -> WorkerLimits {
        WorkerLimits {
            slots,
            idle_ms: self.idle_timeout.0,
            max_attempts: self.max_attempts.get(),
            memory_bytes: capacity.memory_bytes,
            named: capacity.named.clone().into_iter().collect(),
        }
    }
}
