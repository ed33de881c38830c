//! A tool as a tools file defines it.

use antfarm_client::views::ToolDefinition;
use antfarm_forager::ProgramOptions;
use antfarm_model::{Manifest, Span, ToolLimits};

/// A tool's manifest for the cluster, and the command that a forager runs for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tool {
    /// The tool's name, cost class, effect class, timeout and retries.
    pub manifest: Manifest,
    /// How long a guarded attempt may keep running after its forager's lease has expired.
    pub disconnect_grace: Option<Span>,
    /// The tool's cluster-wide concurrency and rate limits.
    pub limits: ToolLimits,
    /// The program and its arguments, or `None` if the file has only the manifest.
    pub command: Option<Vec<String>>,
    /// The options for running the program, such as its environment and working directory.
    pub options: ProgramOptions,
}

impl Tool {
    /// The document that declares the tool to a cluster.
    pub fn definition(&self) -> ToolDefinition {
        ToolDefinition::new(&self.manifest, self.disconnect_grace).with_limits(self.limits)
    }
}
