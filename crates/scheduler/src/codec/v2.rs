//! Format version 2: the commands and snapshot records that feature level 2 adds. New variants go at the end.

use antfarm_model::FeatureLevel;
use serde::{Deserialize, Serialize};

use super::frozen::{Frozen, frozen};
use super::v1::entry::CommandV1;
use crate::command::Command;
use crate::entry::Entry;
use crate::snapshot::Record;

frozen! { struct EntryV2 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV2> } }

#[derive(Serialize, Deserialize)]
enum CommandV2 {
    V1(CommandV1),
    RaiseFeatureLevel { level: u16 },
    RemoveForager { forager: u32 },
}

impl Frozen<Command> for CommandV2 {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the conversion to version 1 lists every command")]
    fn freeze(command: &Command) -> Self {
        match command {
            Command::RaiseFeatureLevel { level } => Self::RaiseFeatureLevel { level: level.0 },
            Command::RemoveForager { forager } => Self::RemoveForager { forager: forager.0 },
            older => Self::V1(CommandV1::freeze(older)),
        }
    }

    fn thaw(self) -> Command {
        match self {
            Self::V1(older) => older.thaw(),
            Self::RaiseFeatureLevel { level } => Command::RaiseFeatureLevel { level: FeatureLevel(level) },
            Self::RemoveForager { forager } => Command::RemoveForager { forager: forager.thaw() },
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum RecordV2 {
    FeatureLevel(u16),
}

impl RecordV2 {
    /// Returns `None` for a record that version 1 can express.
    pub(super) fn freeze(record: &Record) -> Option<Self> {
        if let Record::FeatureLevel(level) = record { Some(Self::FeatureLevel(level.0)) } else { None }
    }

    pub(super) fn thaw(self) -> Record {
        match self {
            Self::FeatureLevel(level) => Record::FeatureLevel(FeatureLevel(level)),
        }
    }
}
