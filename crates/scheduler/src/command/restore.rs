//! The commands of a restored cluster.

use antfarm_model::{ForagerNo, GraphNo, Span, WallTime};
use serde::{Deserialize, Serialize};

/// A command of a restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreCommand {
    /// Like `ResumeGraph`, for a graph with deadlines that passed during the restore's pause.
    Resume {
        /// The graph.
        graph: GraphNo,
        /// What becomes of those deadlines.
        deadlines: PassedDeadlines,
    },
    /// A forager had a lease of this length from the previous cluster, so others may have had one too.
    PreviousLease {
        /// The length.
        ttl: Span,
    },
}

/// What becomes of the deadlines that passed while a restored graph with conditional nodes was paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PassedDeadlines {
    /// Their nodes expire, and the conditional nodes run.
    Expire,
    /// They no longer apply. Later deadlines do.
    Waive,
}

/// The first command of a restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activation {
    /// The time according to a majority of the voters.
    pub now: WallTime,
    /// The second half of the unique id.
    pub random: u64,
    /// How long a lease of the previous cluster can last, if the state has no settings.
    pub lease_wait: Span,
}

impl Activation {
    /// The forager of a closed attempt that stands for whatever the previous cluster ran after the backup.
    pub const UNKNOWN_FORAGER: ForagerNo = ForagerNo(u32::MAX);
}
