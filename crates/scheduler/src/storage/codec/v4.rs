//! Format version 4: the commands and snapshot records that feature level 4 adds. It may change until it is released.

mod dataset;
mod forager;
mod instance;
mod node;
mod outbox;
mod retention;
mod revision;
mod schedule;

use std::sync::Arc;

use antfarm_model::{GivenParams, Name, SecretNames};

use super::frozen::{Frozen, frozen, stored_enum};
use super::v1::values::{AttemptIdV1, InstanceIdV1};
use super::v2::schedule::ScheduleV2;
use super::v3::CommandV3;
use crate::command::{Command, Entry, FlowCommand, LeaseCommand, ResourceCommand, ScheduleCommand};
use crate::state::RestoredRecord;
use crate::storage::snapshot::{FilesRecord, FlowRecord, Record, SchedulesRecord, WorkflowRecord};
use dataset::{DatasetV4, FilesCommandV4};
use forager::ForagerRecordV4;
pub(super) use instance::InstanceV4;
use instance::ObservedV4;
pub(super) use node::NodeOptionsV4;
use outbox::{NotifyCommandV4, OutboxV4};
use retention::{ArchiveCommandV4, ArchiveRootV4};
use revision::{RetryCommandV4, RevisionV4};
use schedule::{ParamsV4, ScheduleRecordV4};

frozen! { struct EntryV4 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV4> } }

stored_enum! {
    CommandV4 {
        V3(CommandV3),
        Flow(Box<FlowCommandV4>),
        SetSecrets { forager: u32, incarnation: u64, secrets: SecretNames },
        Resources(Box<ResourceCommandV4>),
        Retry(Box<RetryCommandV4>),
        Archive(Box<ArchiveCommandV4>),
        TriggerRun { id: Name, request: u64, params: ParamsV4, repeats: Option<u64> },
        Files(Box<FilesCommandV4>),
        Notify(Box<NotifyCommandV4>),
        ApplySchedule { definition: Box<ScheduleV2>, bundle: Option<[u8; 32]>, expect_within: Option<u64> },
    }
}

impl Frozen<Command> for CommandV4 {
    fn fits(command: &Command) -> bool {
        CommandV3::fits(command)
            || matches!(command, Command::Flow(flow) if FlowCommandV4::fits(flow))
            || matches!(command, Command::Lease(LeaseCommand::SetSecrets { .. }) | Command::Retry(_))
            || matches!(command, Command::Resources(it) if ResourceCommandV4::fits(it))
            || matches!(command, Command::Files(it) if FilesCommandV4::fits(it))
            || matches!(command, Command::Archive(it) if ArchiveCommandV4::fits(it))
            || matches!(command, Command::Schedule(ScheduleCommand::TriggerRun { .. } | ScheduleCommand::Apply { .. }))
            || matches!(command, Command::Notify(_))
    }

    fn freeze(command: &Command) -> Self {
        if let Command::Flow(flow) = command
            && FlowCommandV4::fits(flow)
        {
            return Self::Flow(Frozen::freeze(flow));
        }
        if let Command::Lease(LeaseCommand::SetSecrets { forager, incarnation, secrets }) = command {
            return Self::SetSecrets { forager: forager.0, incarnation: incarnation.0, secrets: secrets.clone() };
        }
        if let Command::Resources(resources) = command
            && ResourceCommandV4::fits(resources)
        {
            return Self::Resources(Frozen::freeze(resources));
        }
        if let Command::Files(files) = command
            && FilesCommandV4::fits(files)
        {
            return Self::Files(Frozen::freeze(files));
        }
        if let Command::Retry(retry) = command {
            return Self::Retry(Frozen::freeze(retry));
        }
        if let Command::Archive(archive) = command
            && ArchiveCommandV4::fits(archive)
        {
            return Self::Archive(Frozen::freeze(archive));
        }
        if let Command::Schedule(ScheduleCommand::TriggerRun { id, request, params, repeats }) = command {
            return Self::TriggerRun {
                id: id.clone(),
                request: *request,
                params: Frozen::freeze(params),
                repeats: Frozen::freeze(repeats),
            };
        }
        if let Command::Schedule(ScheduleCommand::Apply { definition, bundle, expect_within }) = command {
            return Self::ApplySchedule {
                definition: Frozen::freeze(definition),
                bundle: Frozen::freeze(bundle),
                expect_within: Frozen::freeze(expect_within),
            };
        }
        if let Command::Notify(notify) = command {
            return Self::Notify(Frozen::freeze(notify));
        }
        Self::V3(CommandV3::freeze(command))
    }

    fn thaw(self) -> Command {
        match self {
            Self::V3(older) => older.thaw(),
            Self::Notify(notify) => Command::Notify(notify.thaw()),
            Self::ApplySchedule { definition, bundle, expect_within } => Command::Schedule(ScheduleCommand::Apply {
                definition: definition.thaw(),
                bundle: bundle.thaw(),
                expect_within: expect_within.thaw(),
            }),
            Self::Files(files) => Command::Files(files.thaw()),
            Self::Retry(retry) => Command::Retry(retry.thaw()),
            Self::Archive(archive) => Command::Archive(archive.thaw()),
            Self::TriggerRun { id, request, params, repeats } => Command::Schedule(ScheduleCommand::TriggerRun {
                id,
                request,
                params: params.thaw(),
                repeats: repeats.thaw(),
            }),
            Self::Flow(flow) => Command::Flow(flow.thaw()),
            Self::Resources(resources) => Command::Resources(resources.thaw()),
            Self::SetSecrets { forager, incarnation, secrets } => Command::Lease(LeaseCommand::SetSecrets {
                forager: forager.thaw(),
                incarnation: incarnation.thaw(),
                secrets,
            }),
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

frozen! {
    enum ResourceCommandV4 for ResourceCommand { ReportUsage { forager: u32, usages: Vec<(AttemptIdV1, ObservedV4)> } }
    except ResourceCommand::SetCapacity { .. } | ResourceCommand::Reserve(_)
}

// The records that no older version can express.
stored_enum! {
    RecordV4 {
        Forager(Box<ForagerRecordV4>),
        Repeat { node: Option<u32>, count: u32 },
        Options(Vec<(u32, Box<NodeOptionsV4>)>),
        Instances(Vec<InstanceV4>),
        Expanded { node: u32, instances: Vec<InstanceV4> },
        Params(GivenParams),
        Revision(Box<RevisionV4>),
        Archive(Box<ArchiveRootV4>),
        Schedule(Box<ScheduleRecordV4>),
        Dataset { digest: [u8; 32], record: DatasetV4 },
        Bundle { digest: [u8; 32], kept_until: u64, datasets: Vec<[u8; 32]> },
        Document(Arc<str>),
        Outbox(Box<OutboxV4>),
        Corrected(Vec<u32>),
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the older versions list every record")]
impl Frozen<Record> for RecordV4 {
    fn fits(record: &Record) -> bool {
        match record {
            Record::Forager(forager) => ForagerRecordV4::fits(forager),
            Record::Workflow(
                WorkflowRecord::Repeat { .. }
                | WorkflowRecord::Params(_)
                | WorkflowRecord::Document(_)
                | WorkflowRecord::Revision(_)
                | WorkflowRecord::Restored(RestoredRecord::Corrected(_)),
            )
            | Record::Outbox(_)
            | Record::Files(FilesRecord::Dataset { .. } | FilesRecord::Bundle { .. }) => true,
            Record::Workflow(WorkflowRecord::Flow(FlowRecord::Options(nodes))) => {
                nodes.iter().all(|(_, options)| NodeOptionsV4::fits(options))
            }
            Record::Instances(instances) | Record::Workflow(WorkflowRecord::Expanded { node: _, instances }) => {
                instances.iter().all(InstanceV4::fits)
            }
            Record::Files(FilesRecord::Archive(root)) => ArchiveRootV4::fits(root),
            Record::Schedules(SchedulesRecord::Schedule(record)) => ScheduleRecordV4::fits(record),
            _ => false,
        }
    }

    fn freeze(record: &Record) -> Self {
        match record {
            Record::Forager(forager) => Self::Forager(Frozen::freeze(forager)),
            Record::Workflow(WorkflowRecord::Repeat { node, count }) => {
                Self::Repeat { node: Frozen::freeze(node), count: *count }
            }
            Record::Workflow(WorkflowRecord::Flow(FlowRecord::Options(nodes))) => Self::Options(Frozen::freeze(nodes)),
            Record::Instances(instances) => Self::Instances(Frozen::freeze(instances)),
            Record::Workflow(WorkflowRecord::Expanded { node, instances }) => {
                Self::Expanded { node: node.0, instances: Frozen::freeze(instances) }
            }
            Record::Workflow(WorkflowRecord::Params(params)) => Self::Params(params.clone()),
            Record::Workflow(WorkflowRecord::Document(text)) => Self::Document(Arc::clone(text)),
            Record::Workflow(WorkflowRecord::Restored(RestoredRecord::Corrected(nodes))) => {
                Self::Corrected(Frozen::freeze(nodes))
            }
            Record::Outbox(outbox) => Self::Outbox(Frozen::freeze(outbox)),
            Record::Workflow(WorkflowRecord::Revision(revision)) => Self::Revision(Frozen::freeze(revision)),
            Record::Files(FilesRecord::Archive(root)) => Self::Archive(Frozen::freeze(root)),
            Record::Schedules(SchedulesRecord::Schedule(record)) => Self::Schedule(Frozen::freeze(record)),
            Record::Files(FilesRecord::Dataset { digest, record }) => {
                Self::Dataset { digest: digest.0, record: Frozen::freeze(record) }
            }
            Record::Files(FilesRecord::Bundle { digest, kept_until, datasets }) => {
                Self::Bundle { digest: digest.0, kept_until: kept_until.0, datasets: Frozen::freeze(datasets) }
            }
            older => unreachable!("{older:?} is not a record of format version 4"),
        }
    }

    fn thaw(self) -> Record {
        match self {
            Self::Forager(forager) => Record::Forager(forager.thaw()),
            Self::Repeat { node, count } => Record::Workflow(WorkflowRecord::Repeat { node: node.thaw(), count }),
            Self::Params(params) => Record::Workflow(WorkflowRecord::Params(params)),
            Self::Document(text) => Record::Workflow(WorkflowRecord::Document(text)),
            Self::Corrected(nodes) => {
                Record::Workflow(WorkflowRecord::Restored(RestoredRecord::Corrected(nodes.thaw())))
            }
            Self::Outbox(outbox) => Record::Outbox(outbox.thaw()),
            Self::Revision(revision) => Record::Workflow(WorkflowRecord::Revision(revision.thaw())),
            Self::Archive(root) => Record::Files(FilesRecord::Archive(root.thaw())),
            Self::Schedule(record) => Record::Schedules(SchedulesRecord::Schedule(record.thaw())),
            Self::Dataset { digest, record } => {
                Record::Files(FilesRecord::Dataset { digest: digest.thaw(), record: record.thaw() })
            }
            Self::Bundle { digest, kept_until, datasets } => Record::Files(FilesRecord::Bundle {
                digest: digest.thaw(),
                kept_until: kept_until.thaw(),
                datasets: datasets.thaw(),
            }),
            Self::Options(nodes) => FlowRecord::Options(nodes.thaw()).into(),
            Self::Instances(instances) => Record::Instances(instances.thaw()),
            Self::Expanded { node, instances } => {
                Record::Workflow(WorkflowRecord::Expanded { node: node.thaw(), instances: instances.thaw() })
            }
        }
    }
}
