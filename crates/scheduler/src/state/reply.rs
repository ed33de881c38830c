//! What a successful command returns. A remembered request stores it.

use antfarm_model::{ForagerNo, GraphNo, Incarnation};

use super::schedule::Run;

/// The answer to an accepted command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The command took effect, or the state already satisfied it.
    Done,
    /// The graph was submitted, by this command or an earlier one.
    Submitted {
        /// The graph's number.
        graph: GraphNo,
        /// Whether this command added the graph.
        new: bool,
    },
    /// The forager is registered.
    Registered {
        /// The forager's number.
        forager: ForagerNo,
        /// The incarnation given to the process.
        incarnation: Incarnation,
    },
    /// The instance is decided.
    Decided {
        /// `false` if the same decision was already recorded, so that nothing changed.
        new: bool,
    },
    /// The graph has been retried, or has nothing to retry.
    Retried {
        /// Whether this command started a run.
        new: bool,
    },
    /// The schedule has this definition.
    SchedulePut {
        /// Whether this command created the schedule.
        created: bool,
        /// Whether this command created or changed it.
        changed: bool,
    },
    /// The manual run is queued or has left the queue.
    Triggered {
        /// The run.
        run: Run,
        /// Whether this command queued it.
        new: bool,
    },
    /// Every time of the backfill is queued or has had a graph.
    Backfilled {
        /// The number of times that this command queued.
        queued: usize,
        /// The number of times that were already queued or had a graph.
        existing: usize,
    },
}
