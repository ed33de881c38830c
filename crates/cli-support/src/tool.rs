//! A tool as a tools file defines it.

use antfarm_client::views::ToolDefinition;
use antfarm_forager::ProgramOptions;
use antfarm_model::{Manifest, Span, ToolLimits};

/// A tool's manifest for the cluster, and the command that a forager runs for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tool {
    /// Its name, cost class, effect class, timeout and retries.
    pub manifest: Manifest,
    /// By how much a guarded attempt may outlive its lease.
    pub disconnect_grace: Option<Span>,
    /// Its cluster-wide limits.
    pub limits: ToolLimits,
    /// The program and its arguments, or `None` if the file has only the manifest.
    pub command: Option<Vec<String>>,
    /// The other keys that control how the program runs.
    pub options: ProgramOptions,
}

impl Tool {
    /// The document that declares the tool to a cluster.
    pub fn definition(&self) -> ToolDefinition {
        ToolDefinition::new(&self.manifest, self.disconnect_grace).with_limits(self.limits)
    }
}
