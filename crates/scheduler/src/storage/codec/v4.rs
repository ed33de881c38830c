//! Format version 4: the commands and snapshot records that feature level 4 adds. It may change until it is released.

mod forager;

use super::frozen::{Frozen, frozen, stored_enum};
use super::v1::values::InstanceIdV1;
use super::v3::CommandV3;
use crate::command::{Command, Entry, FlowCommand};
use crate::storage::snapshot::{Record, WorkflowRecord};

frozen! { struct EntryV4 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV4> } }

stored_enum! {
    CommandV4 {
        V3(CommandV3),
        Flow(Box<FlowCommandV4>),
    }
}

impl Frozen<Command> for CommandV4 {
    fn fits(command: &Command) -> bool {
        CommandV3::fits(command) || matches!(command, Command::Flow(flow) if FlowCommandV4::fits(flow))
    }

    fn freeze(command: &Command) -> Self {
        if let Command::Flow(flow) = command
            && FlowCommandV4::fits(flow)
        {
            return Self::Flow(Frozen::freeze(flow));
        }
        Self::V3(CommandV3::freeze(command))
    }

    fn thaw(self) -> Command {
        match self {
            Self::V3(older) => older.thaw(),
            Self::Flow(flow) => Command::Flow(flow.thaw()),
        }
    }
}

frozen! {
    enum FlowCommandV4 for FlowCommand {
        Defer { graphs: Vec<u64> },
        Outgrown { instance: InstanceIdV1, run: u32, needed: u64, limit: u64 },
    }
    except FlowCommand::Verdict { .. } | FlowCommand::StartChild { .. } | FlowCommand::Answer { .. }
}

// The records that no older version can express.
stored_enum! {
    RecordV4 {
        Forager(Box<forager::ForagerV4>),
        Repeat { node: Option<u32>, count: u32 },
    }
}

impl Frozen<Record> for RecordV4 {
    fn fits(record: &Record) -> bool {
        matches!(record, Record::Forager(forager) if forager::ForagerV4::fits(&**forager))
            || matches!(record, Record::Workflow(WorkflowRecord::Repeat { .. }))
    }

    fn freeze(record: &Record) -> Self {
        if let Record::Workflow(WorkflowRecord::Repeat { node, count }) = record {
            return Self::Repeat { node: Frozen::freeze(node), count: *count };
        }
        let Record::Forager(forager) = record else { unreachable!("{record:?} is not a record of format version 4") };
        Self::Forager(Frozen::freeze(forager))
    }

    fn thaw(self) -> Record {
        match self {
            Self::Forager(forager) => Record::Forager(forager.thaw()),
            Self::Repeat { node, count } => Record::Workflow(WorkflowRecord::Repeat { node: node.thaw(), count }),
        }
    }
}
