//! A tool's definition and its replicated record.

use std::sync::Arc;

use antfarm_model::{Manifest, Name, Span, ToolLimits};
use serde::{Deserialize, Serialize};

use super::limiter::Limiter;

/// Everything that an operator declares about a tool.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Tool {
    /// Its name, classes, timeout and retries. They apply to graphs that are submitted later.
    pub manifest: Manifest,
    /// How long its guarded attempts may outlive their lease. It applies to graphs that are submitted later.
    pub disconnect_grace: Option<Span>,
    /// Its limits. They apply at once, also to running graphs.
    pub limits: ToolLimits,
}

impl From<Manifest> for Tool {
    fn from(manifest: Manifest) -> Self {
        Self { manifest, disconnect_grace: None, limits: ToolLimits::default() }
    }
}

/// A tool that is declared, is used by a graph or is offered by a forager.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ToolRecord {
    pub(crate) name: Name,
    /// `None` unless it is declared.
    pub(crate) manifest: Option<Arc<Manifest>>,
    pub(crate) disconnect_grace: Option<Span>,
    /// Its limits and their use; `None` without limits.
    pub(crate) limiter: Option<Arc<Limiter>>,
    /// The number of graphs that use it and have not been removed.
    pub(crate) users: u32,
}

impl ToolRecord {
    pub(crate) fn new(name: Name, manifest: Option<Arc<Manifest>>) -> Self {
        Self { name, manifest, disconnect_grace: None, limiter: None, users: 0 }
    }

    pub(crate) fn limits(&self) -> ToolLimits {
        self.limiter.as_ref().map(|limiter| limiter.limits).unwrap_or_default()
    }
}
