//! A tool as a tools file defines it.

use antfarm_client::views::ToolDefinition;
use antfarm_forager::ProgramOptions;
use antfarm_model::{Manifest, Span, ToolLimits};

/// A tool: what the cluster must know of it, and what a forager runs for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tool {
    /// What nodes call it, what it costs, what its repetition does.
    pub manifest: Manifest,
    /// By how much a guarded attempt may outlive its lease.
    pub disconnect_grace: Option<Span>,
    /// Its cluster-wide limits.
    pub limits: ToolLimits,
    /// The program and its arguments; none, if the file only describes the tool.
    pub command: Option<Vec<String>>,
    /// The keys beside `command`.
    pub options: ProgramOptions,
}

impl Tool {
    /// The document that declares the tool to a cluster.
    pub fn definition(&self) -> ToolDefinition {
        ToolDefinition::new(&self.manifest, self.disconnect_grace).with_limits(self.limits)
    }
}
