//! Identifies the work that blocks a schedule's next run or occupies part of a concurrency limit.

use std::fmt;

use antfarm_model::{Fence, Name};

/// A graph, or one of its programs, that blocks other work.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Blocker {
    /// The graph's id.
    pub graph: Name,
    /// The instance, such as `pay[3]`; `None` for the whole graph.
    pub node: Option<String>,
    /// The forager that ran or is running the instance, if known.
    pub forager: Option<Name>,
    /// Why the graph or program still blocks other work.
    pub state: BlockerState,
}

/// Why a [`Blocker`] still blocks other work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockerState {
    /// The graph has not finished.
    Unfinished,
    /// The graph is paused.
    Paused,
    /// The attempt was cancelled, and its end is not reported yet.
    Stopping,
    /// The attempt is open on a forager that is suspect, or lost and within the disconnect grace.
    Unreachable,
    /// The irrevocable attempt with this fence has neither a reported end nor an operator's decision.
    Undecided(Fence),
}

impl Blocker {
    /// `graph/node`, or the graph's id alone.
    pub fn path(&self) -> String {
        self.node.as_ref().map_or_else(|| self.graph.to_string(), |node| format!("{}/{node}", self.graph))
    }
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path();
        let on = self.forager.as_ref().map_or_default(|forager| format!(" on forager {forager}"));
        match self.state {
            BlockerState::Unfinished => write!(f, "{path} has not finished"),
            BlockerState::Paused => write!(f, "{path} is paused"),
            BlockerState::Stopping => write!(f, "{path} is still stopping{on}"),
            BlockerState::Unreachable => write!(f, "{path} may still run{on}, which does not respond"),
            BlockerState::Undecided(_) => write!(f, "{path} may still run{on} and needs a decision"),
        }
    }
}
