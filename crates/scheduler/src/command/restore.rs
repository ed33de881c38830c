//! The commands that apply only to a cluster restored from a backup.

use antfarm_model::{ForagerNo, Span, WallTime};
use serde::{Deserialize, Serialize};

use crate::state::Restore;

/// A command that applies only to a cluster restored from a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreCommand {
    /// Reports the length of a lease that the previous cluster granted. The restored cluster then waits at least this
    /// long, because other foragers may hold such leases too.
    PreviousLease {
        /// The lease's length.
        ttl: Span,
    },
}

/// How to handle the deadlines that passed while a restored graph with conditional nodes was paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PassedDeadlines {
    /// The overdue nodes expire, and the conditional nodes run.
    Expire,
    /// The passed deadlines are waived. Future deadlines still apply.
    Waive,
}

/// The first command of a restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activation {
    /// The time according to a majority of the voters.
    pub now: WallTime,
    /// Random bits for the second half of the cluster's unique id.
    pub random: u64,
    /// How long a lease of the previous cluster can last, if the state has no settings.
    pub lease_wait: Span,
}

impl Activation {
    /// The placeholder forager of attempts that the previous cluster may have run after the backup.
    pub const UNKNOWN_FORAGER: ForagerNo = Restore::UNKNOWN_FORAGER;
}
