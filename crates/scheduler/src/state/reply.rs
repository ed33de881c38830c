//! The reply to a successful command. It is also stored to answer duplicate requests.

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
    /// The operator's decision about the instance is recorded.
    Decided {
        /// `false` if the same decision was already recorded, so that nothing changed.
        new: bool,
    },
    /// The graph has been retried, or has nothing to retry.
    Retried {
        /// Whether this command started a run.
        new: bool,
    },
    /// The schedule now has the requested definition.
    SchedulePut {
        /// Whether this command created the schedule.
        created: bool,
        /// Whether this command created or changed the schedule.
        changed: bool,
    },
    /// The manual run was queued, by this command or an earlier one.
    Triggered {
        /// The run.
        run: Run,
        /// Whether this command queued the run.
        new: bool,
    },
    /// Every requested backfill time is queued or has already had a graph.
    Backfilled {
        /// The number of runs that this command queued.
        queued: usize,
        /// The number of requested times that were already queued or had a graph.
        existing: usize,
    },
    /// Every graph of the batch was submitted, by this command or an earlier one.
    BatchSubmitted {
        /// The number of graphs that this command added.
        created: usize,
    },
}
