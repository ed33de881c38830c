//! Format version 4: the commands and snapshot records that feature level 4 adds. It may change until it is released.

use super::frozen::{Frozen, frozen, stored_enum};
use super::v3::CommandV3;
use crate::command::{Command, Entry};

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
