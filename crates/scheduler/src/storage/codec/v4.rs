//! Format version 4: the commands and snapshot records that feature level 4 adds. It may change until it is released.

mod forager;

use super::frozen::{Frozen, frozen, stored_enum};
use super::v3::CommandV3;
use crate::command::{Command, Entry};
use crate::storage::snapshot::Record;

frozen! { struct EntryV4 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV4> } }

stored_enum! {
    CommandV4 {
        V3(CommandV3),
    }
}

impl Frozen<Command> for CommandV4 {
    fn fits(command: &Command) -> bool {
        CommandV3::fits(command)
    }

    fn freeze(command: &Command) -> Self {
        Self::V3(CommandV3::freeze(command))
    }

    fn thaw(self) -> Command {
        match self {
            Self::V3(older) => older.thaw(),
        }
    }
}

// The records that no older version can express.
stored_enum! {
    RecordV4 {
        Forager(Box<forager::ForagerV4>),
    }
}

impl Frozen<Record> for RecordV4 {
    fn fits(record: &Record) -> bool {
        matches!(record, Record::Forager(forager) if forager::ForagerV4::fits(&**forager))
    }

    fn freeze(record: &Record) -> Self {
        let Record::Forager(forager) = record else { unreachable!("{record:?} is not a record of format version 4") };
        Self::Forager(Frozen::freeze(forager))
    }

    fn thaw(self) -> Record {
        match self {
            Self::Forager(forager) => Record::Forager(forager.thaw()),
        }
    }
}
