//! The command that starts another run of a finished graph.

use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo};
use serde::{Deserialize, Serialize};

use super::GraphSource;

/// A request to continue a finished graph, with the same document or a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetryCommand {
    /// The graph.
    pub graph: GraphNo,
    /// The [run](crate::GraphRecord::run) to continue. Once a later run has begun, the request changes nothing.
    pub run: u32,
    /// The nodes to rerun together with all their downstream nodes, by their numbers in that run. More than one need
    /// feature level 4.
    pub from: Vec<NodeNo>,
    /// Allows repeating irrevocable instances that may already have taken effect.
    pub repeat_irrevocable: bool,
    /// The new document. Needs feature level 4.
    pub revision: Option<NewRevision>,
}

/// The document that replaces a graph's own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewRevision {
    /// The encoded graph, with the children that the leader has compiled again.
    pub source: GraphSource,
    /// Keeps the answers to approvals for changed work, and allows removing approvals.
    pub bypass_approvals: bool,
    /// Who makes the revision, in the request's own words.
    pub by: Arc<str>,
}

impl RetryCommand {
    /// Where the new document is.
    pub fn source(&self) -> Option<&GraphSource> {
        self.revision.as_ref().map(|revision| &revision.source)
    }

    /// An upper bound on the command's encoded size in bytes.
    pub fn size(&self) -> usize {
        let inline = if let Some(GraphSource::Inline(bytes)) = self.source() { bytes.len() } else { 0 };
        64 + 5 * self.from.len() + inline + self.revision.as_ref().map_or(0, |revision| revision.by.len())
    }
}
