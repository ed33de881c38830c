//! A tool's definition and its replicated record.

use std::sync::Arc;

use antfarm_model::{Manifest, Name, Resources, Span, ToolLimits};
use serde::{Deserialize, Serialize};

use super::UsageTotals;
use super::limiter::Limiter;

/// Everything that an operator declares about a tool.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Tool {
    /// The tool's name, classes, timeout and retries. Changes apply only to graphs that are submitted later.
    pub manifest: Manifest,
    /// How long the tool's guarded attempts may outlive their lease. Changes apply only to graphs that are submitted
    /// later.
    pub disconnect_grace: Option<Span>,
    /// The tool's limits. Changes apply at once, also to running graphs.
    pub limits: ToolLimits,
    /// The default request of its nodes. Changes apply only to graphs that are submitted later.
    pub resources: Resources,
}

impl From<Manifest> for Tool {
    fn from(manifest: Manifest) -> Self {
        Self { manifest, disconnect_grace: None, limits: ToolLimits::default(), resources: Resources::default() }
    }
}

/// A tool that is declared, is used by a graph or is offered by a forager.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ToolRecord {
    pub(crate) name: Name,
    /// The tool's manifest; `None` if the tool is not declared.
    pub(crate) manifest: Option<Arc<Manifest>>,
    pub(crate) disconnect_grace: Option<Span>,
    pub(crate) resources: Option<Arc<Resources>>,
    pub(crate) usage: UsageTotals,
    /// The tool's limits and their current use; `None` without limits.
    pub(crate) limiter: Option<Arc<Limiter>>,
    /// The number of graphs that use the tool and have not been removed.
    pub(crate) users: u32,
}

impl ToolRecord {
    pub(crate) fn new(name: Name, manifest: Option<Arc<Manifest>>) -> Self {
        Self {
            name,
            manifest,
            disconnect_grace: None,
            resources: None,
            usage: UsageTotals::default(),
            limiter: None,
            users: 0,
        }
    }

    pub(crate) fn limits(&self) -> ToolLimits {
        self.limiter.as_ref().map_or_default(|limiter| limiter.limits)
    }
}
