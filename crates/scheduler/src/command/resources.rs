//! The commands about CPUs, memory and other resources.

use std::sync::Arc;

use antfarm_model::{ForagerNo, Incarnation};
use serde::{Deserialize, Serialize};

use super::Command;
use crate::state::{AttemptId, ForagerCapacity, Observed, Reservation};

/// A command about resources.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ResourceCommand {
    /// Records the capacity of a forager's incarnation. Open attempts beyond a lowered capacity stay open.
    SetCapacity {
        /// The forager.
        forager: ForagerNo,
        /// The forager's current incarnation.
        incarnation: Incarnation,
        /// `None` if the forager takes no nodes with a request.
        capacity: Option<Arc<ForagerCapacity>>,
    },
    /// Replaces all reservations. Those of instances that no longer wait are left out.
    Reserve(Vec<Reservation>),
    /// Records what a forager's programs used. Unknown attempts and repeated reports are ignored.
    ReportUsage {
        /// The reporting forager.
        forager: ForagerNo,
        /// Open or recently closed attempts, with their usage.
        usages: Vec<(AttemptId, Observed)>,
    },
}

impl ResourceCommand {
    /// An upper bound on the stored size of the variable parts, in bytes.
    pub fn size(&self) -> usize {
        match self {
            Self::SetCapacity { capacity, .. } => capacity.as_ref().map_or(0, |capacity| capacity.resources.bytes()),
            Self::Reserve(all) => all.iter().map(|one| one.request.bytes()).sum(),
            Self::ReportUsage { usages, .. } => usages.iter().map(|one| size_of_val(one) + one.1.details_bytes()).sum(),
        }
    }
}

impl From<ResourceCommand> for Command {
    fn from(command: ResourceCommand) -> Self {
        Self::Resources(Box::new(command))
    }
}
