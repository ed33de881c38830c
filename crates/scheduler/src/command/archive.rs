//! The commands by which the leader commits what it has written to the archive.

use antfarm_model::{BatchId, Elapsed, GraphNo, LogIndex, Series, Span};
use serde::{Deserialize, Serialize};

use super::Command;

/// A change of the archive. A head moves by compare-and-set, so a batch counts only if it extends the current one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveCommand {
    /// Sets `retention.archive`. Zero turns the archive off, and deletes nothing.
    SetRetention(Span),
    /// Expires everything that was archived before this time.
    Expire(Elapsed),
    /// Moves the head of the graphs and removes the archived ones, or changes nothing if one was retried or deleted.
    Graphs {
        /// The head that the proposer has seen.
        replaces: Option<BatchId>,
        /// The new head.
        head: Option<BatchId>,
        /// The graphs, each with the run that was archived.
        archived: Vec<(GraphNo, u32)>,
    },
    /// Moves the head of the changes, and drops the pending ones that it covers.
    Changes {
        /// The head that the proposer has seen.
        replaces: Option<BatchId>,
        /// The new head.
        head: Option<BatchId>,
        /// The last log entry whose changes are archived.
        through: LogIndex,
    },
    /// Sets `retention.failed`. Needs feature level 4.
    SetFailedRetention {
        /// The value in the queens' files, if they have one.
        configured: Option<Span>,
        /// The cluster's default. The first leader of a new cluster chooses it, and later ones repeat it.
        default: Option<Span>,
    },
    /// Gives up the outputs of the graphs whose retention has ended, so that a store without room for the archive can
    /// be emptied. Those graphs can no longer be retried. Needs feature level 4.
    ExpireOutputs,
}

impl ArchiveCommand {
    /// Moves a head without archiving anything.
    pub fn move_head(series: Series, replaces: Option<BatchId>, head: Option<BatchId>) -> Self {
        match series {
            Series::Graphs => Self::Graphs { replaces, head, archived: Vec::new() },
            Series::Changes => Self::Changes { replaces, head, through: LogIndex(0) },
        }
    }

    /// An upper bound on the command's encoded size in bytes.
    pub fn size(&self) -> usize {
        let graphs = if let Self::Graphs { archived, .. } = self { size_of_val(&**archived) } else { 0 };
        size_of::<Self>() + graphs
    }
}

impl From<ArchiveCommand> for Command {
    fn from(command: ArchiveCommand) -> Self {
        Self::Archive(Box::new(command))
    }
}
