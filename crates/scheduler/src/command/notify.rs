//! The commands by which the leader maintains the outbox.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::Name;
use serde::{Deserialize, Serialize};

use super::Command;
use crate::state::{Cursor, Reported};

/// A change of the outbox. Each is safe to repeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotifyCommand {
    /// Replaces the set of receivers. A new one gets only later notices. The first ones also learn of what waits for
    /// a person.
    SetReceivers(Vec<Name>),
    /// Moves a receiver forward.
    Advance {
        /// The receiver.
        receiver: Name,
        /// Its new position.
        cursor: Cursor,
    },
    /// Replaces the set of alarms, each with its message. A new one gets a notice.
    SetAlarms(BTreeMap<Arc<str>, Arc<str>>),
    /// Adds a notice about a schedule's health, unless the latest one has the same verdict.
    ReportSchedule {
        /// The schedule.
        id: Name,
        /// The verdict.
        reported: Reported,
        /// Its reason.
        detail: Arc<str>,
    },
}

impl NotifyCommand {
    /// An upper bound on the encoded size of the command's variable-length fields.
    pub fn size(&self) -> usize {
        const LENGTH_BYTES: usize = 8;
        match self {
            Self::SetReceivers(names) => names.len() * (LENGTH_BYTES + Name::MAX_LENGTH),
            Self::Advance { .. } => Name::MAX_LENGTH,
            Self::SetAlarms(alarms) => alarms.iter().map(|(key, text)| 2 * LENGTH_BYTES + key.len() + text.len()).sum(),
            Self::ReportSchedule { detail, .. } => Name::MAX_LENGTH + detail.len(),
        }
    }
}

impl From<NotifyCommand> for Command {
    fn from(command: NotifyCommand) -> Self {
        Self::Notify(Box::new(command))
    }
}
