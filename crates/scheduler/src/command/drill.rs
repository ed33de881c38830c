//! The commands that start, renew and end a drill.

use std::sync::Arc;

use antfarm_model::{DrillId, Span};
use serde::{Deserialize, Serialize};

use crate::state::{DrillOutcome, DrillResult};

/// A change to the drill record. Each command is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrillCommand {
    /// Starts a drill, unless another drill is running or its canaries (test graphs, foragers and tools) still exist.
    Start {
        /// The new drill.
        id: DrillId,
        /// A human-readable description.
        plan: Arc<str>,
        /// The time until the drill expires.
        ttl: Span,
    },
    /// Postpones the expiry of the running drill.
    Renew {
        /// The running drill.
        id: DrillId,
        /// The time until the drill expires.
        ttl: Span,
    },
    /// Ends the drill without results.
    #[deprecated(since = "0.3.0", note = "use `DrillCommand::Finish`")]
    End {
        /// The latest drill.
        id: DrillId,
        /// How the drill ended.
        outcome: DrillOutcome,
    },
    /// Ends the drill. Only the first outcome is recorded, and `Expired` is accepted only after the expiry time.
    Finish {
        /// The latest drill.
        id: DrillId,
        /// How the run ended as a whole.
        outcome: DrillOutcome,
        /// The result of each drill in the run. Results need feature level 3.
        results: Vec<DrillResult>,
    },
}
