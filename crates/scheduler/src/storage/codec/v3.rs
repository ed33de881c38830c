//! Format version 3: the commands and snapshot records that feature level 3 adds. It may change until it is released.

pub(super) mod instance;
mod request;
mod restore;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::frozen::{Frozen, frozen};
use super::v1::entry::AttemptsV1;
use super::v2::CommandV2;
use crate::command::{AttemptOutcome, Command, Entry};
use crate::storage::snapshot::{Record, WorkflowRecord};

/// A pattern that matches the commands added after version 2. List a new command here, and add its stored form below.
macro_rules! commands_after_v2 {
    () => {
        Command::Request(_) | Command::Restore(_) | Command::DefineTool(_)
    };
}
pub(super) use commands_after_v2;

frozen! { struct EntryV3 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV3> } }

#[derive(Serialize, Deserialize)]
enum CommandV3 {
    V2(CommandV2),
    Request(Box<request::RequestCommandV3>),
    Restore(restore::RestoreCommandV3),
    EndMasked { forager: u32, attempts: AttemptsV1, result: Arc<str> },
}

impl Frozen<Command> for CommandV3 {
    #[expect(clippy::wildcard_enum_match_arm, reason = "version 2 lists the commands that it cannot express")]
    fn freeze(command: &Command) -> Self {
        match command {
            Command::Restore(command) => Self::Restore(Frozen::freeze(command)),
            Command::Request(command) => Self::Request(Frozen::freeze(command)),
            Command::End { forager, attempts, outcome: AttemptOutcome::SucceededMasked { result } } => {
                Self::EndMasked { forager: forager.0, attempts: Frozen::freeze(attempts), result: Arc::clone(result) }
            }
            older => Self::V2(CommandV2::freeze(older)),
        }
    }

    fn thaw(self) -> Command {
        match self {
            Self::V2(older) => older.thaw(),
            Self::Restore(command) => Command::Restore(command.thaw()),
            Self::Request(command) => Command::Request(command.thaw()),
            Self::EndMasked { forager, attempts, result } => Command::End {
                forager: forager.thaw(),
                attempts: attempts.thaw(),
                outcome: AttemptOutcome::SucceededMasked { result },
            },
        }
    }
}

/// The records that no older version can express.
#[derive(Serialize, Deserialize)]
pub(super) enum RecordV3 {
    Requests(request::RequestsRecordV3),
    ItemKeys,
    Restore(restore::RestoreV3),
    RestoredGraph(restore::RestoredRecordV3),
    Instances(Vec<instance::InstanceV3>),
    Expanded { node: u32, instances: Vec<instance::InstanceV3> },
}

impl Frozen<Record> for RecordV3 {
    #[expect(clippy::wildcard_enum_match_arm, reason = "older versions list the records that they cannot express")]
    fn freeze(record: &Record) -> Self {
        match record {
            Record::Restore(restore) => Self::Restore(Frozen::freeze(restore)),
            Record::Workflow(WorkflowRecord::Restored(record)) => Self::RestoredGraph(Frozen::freeze(record)),
            Record::Requests(record) => Self::Requests(Frozen::freeze(record)),
            Record::Workflow(WorkflowRecord::ItemKeys) => Self::ItemKeys,
            Record::Instances(instances) => Self::Instances(Frozen::freeze(instances)),
            Record::Workflow(WorkflowRecord::Expanded { node, instances }) => {
                Self::Expanded { node: node.0, instances: Frozen::freeze(instances) }
            }
            older => unreachable!("{older:?} is not a record of format version 3"),
        }
    }

    fn thaw(self) -> Record {
        match self {
            Self::Restore(restore) => Record::Restore(restore.thaw()),
            Self::RestoredGraph(record) => Record::Workflow(WorkflowRecord::Restored(record.thaw())),
            Self::Requests(record) => Record::Requests(record.thaw()),
            Self::ItemKeys => Record::Workflow(WorkflowRecord::ItemKeys),
            Self::Instances(instances) => Record::Instances(instances.thaw()),
            Self::Expanded { node, instances } => {
                Record::Workflow(WorkflowRecord::Expanded { node: node.thaw(), instances: instances.thaw() })
            }
        }
    }
}
