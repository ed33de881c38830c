//! Format version 3: the commands and snapshot records that feature level 3 adds. It is released and never changes.

mod command_group;
mod drill;
pub(super) mod files;
pub(super) mod flow;
pub(super) mod instance;
pub(super) mod request;
pub(super) mod resources;
pub(super) mod restore;

use std::sync::Arc;

use super::buffers::Bytes;
use super::frozen::{Frozen, frozen, stored_enum};
use super::v1::entry::AttemptsV1;
use super::v2::CommandV2;
use super::v2::drill::DrillOutcomeV2;
use super::v2::schedule::{ScheduleRecordV2, ScheduleV2};
use crate::command::{AttemptOutcome, BackupCommand, Command, DrillCommand, Entry, RestoreCommand, ScheduleCommand};
use crate::state::ScheduleRecord;
use crate::storage::snapshot::{Record, SchedulesRecord, WorkflowRecord};
use files::FilesCommandV3;
use flow::FlowCommandV3;
use restore::RestoreCommandV3;

/// A pattern that matches the commands added after version 2. List a new command here.
macro_rules! commands_after_v2 {
    () => {
        Command::Request(_)
            | Command::Restore(_)
            | Command::DefineTool(_)
            | Command::Files(_)
            | Command::Flow(_)
            | Command::Resources(_)
            | Command::SubmitBatch(_)
            | Command::Cancel { .. }
            | Command::Resume { .. }
            | Command::Backup(_)
            | Command::Archive(_)
            | Command::Retry(_)
            | Command::Notify(_)
    };
}
pub(super) use commands_after_v2;

frozen! { struct EntryV3 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV3> } }

stored_enum! {
    CommandV3 {
        V2(CommandV2),
        Request(Box<request::RequestCommandV3>),
        Restore(RestoreCommandV3),
        EndMasked {
            forager: u32,
            attempts: AttemptsV1,
            result: Arc<str>,
        },
        Files(Box<FilesCommandV3>),
        EndWithOutputs {
            forager: u32,
            attempts: AttemptsV1,
            result: Arc<str>,
            masked: bool,
            outputs: Box<files::OutputsV3>,
        },
        DefineSchedule {
            definition: Box<ScheduleV2>,
            bundle: Option<[u8; 32]>,
        },
        ReportDrill {
            id: u64,
            outcome: DrillOutcomeV2,
            results: Vec<drill::DrillResultV3>,
        },
        Flow(Box<FlowCommandV3>),
        DefineTool(Box<resources::ToolV3>),
        Resources(Box<resources::ResourceCommandV3>),
        SubmitBatch(Vec<Bytes>),
    }
}

impl Frozen<Command> for CommandV3 {
    fn fits(command: &Command) -> bool {
        match command {
            Command::Request(command) => request::RequestCommandV3::fits(command),
            Command::Restore(RestoreCommand::PreviousLease { ttl: _ })
            | Command::Backup(
                BackupCommand::Begin { taken_at: _ }
                | BackupCommand::Keep { index: _ }
                | BackupCommand::Forget { before: _ },
            )
            | Command::SubmitBatch(_) => true,
            Command::Retry(_) | Command::Notify(_) => false,
            Command::Cancel { graph: _, cleanup } => cleanup.is_some(),
            Command::Resume { graph: _, deadlines } => deadlines.as_ref().is_some_and(restore::PassedDeadlinesV3::fits),
            Command::Archive(command) => files::ArchiveCommandV3::fits(command),
            Command::Files(command) => FilesCommandV3::fits(command),
            Command::Flow(command) => FlowCommandV3::fits(command),
            Command::DefineTool(tool) => resources::ToolV3::fits(tool),
            Command::Resources(command) => resources::ResourceCommandV3::fits(command),
            Command::End { forager: _, attempts, outcome: AttemptOutcome::SucceededMasked { result: _ } } => {
                AttemptsV1::fits(attempts)
            }
            Command::End {
                forager: _,
                attempts,
                outcome: AttemptOutcome::SucceededWithOutputs { result: _, masked: _, outputs },
            } => AttemptsV1::fits(attempts) && files::OutputsV3::fits(outputs),
            #[expect(deprecated, reason = "released commands stay valid")]
            Command::Schedule(ScheduleCommand::Define { definition, bundle: _ }) => ScheduleV2::fits(definition),
            Command::Drill(DrillCommand::Finish { id: _, outcome, results }) => {
                DrillOutcomeV2::fits(outcome) && results.iter().all(drill::DrillResultV3::fits)
            }
            #[expect(deprecated, reason = "released commands stay valid")]
            Command::PutTool(_)
            | Command::DeleteTool { .. }
            | Command::Upload { .. }
            | Command::Submit(_)
            | Command::CancelGraph { .. }
            | Command::PauseGraph { .. }
            | Command::ResumeGraph { .. }
            | Command::RemoveGraph { .. }
            | Command::Decide(_)
            | Command::Register(_)
            | Command::Drain { .. }
            | Command::Undrain { .. }
            | Command::Suspect { .. }
            | Command::Trust { .. }
            | Command::Lose { .. }
            | Command::Assign { .. }
            | Command::Started { .. }
            | Command::Reject { .. }
            | Command::Return { .. }
            | Command::End { .. }
            | Command::RaiseFeatureLevel { .. }
            | Command::RemoveForager { .. }
            | Command::SetWorkBudget { .. }
            | Command::SetClusterUid(_)
            | Command::RewindWall
            | Command::Configure(_)
            | Command::PutLimitedTool(_)
            | Command::Lease(_)
            | Command::Activate(_)
            | Command::Drill(_)
            | Command::Schedule(_)
            | Command::Access(_)
            | Command::RetryGraph(_) => CommandV2::fits(command),
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "`fits` lists every command")]
    fn freeze(command: &Command) -> Self {
        match command {
            Command::Restore(RestoreCommand::PreviousLease { ttl }) => {
                Self::Restore(RestoreCommandV3::PreviousLease { ttl: ttl.0 })
            }
            Command::Resume { graph, deadlines: Some(deadlines) } => {
                Self::Restore(RestoreCommandV3::Resume { graph: graph.0, deadlines: Frozen::freeze(deadlines) })
            }
            &Command::Cancel { graph, cleanup: Some(cleanup) } => {
                Self::Flow(Box::new(FlowCommandV3::Cancel { graph: graph.0, cleanup }))
            }
            Command::Backup(command) => Self::Files(Box::new(FilesCommandV3::of_backup(*command))),
            Command::Archive(command) => Self::Files(Box::new(FilesCommandV3::Archive(Frozen::freeze(&**command)))),
            Command::Request(command) => Self::Request(Frozen::freeze(command)),
            Command::End { forager, attempts, outcome: AttemptOutcome::SucceededMasked { result } } => {
                Self::EndMasked { forager: forager.0, attempts: Frozen::freeze(attempts), result: Arc::clone(result) }
            }
            Command::Files(command) => Self::Files(Box::new(FilesCommandV3::freeze(command))),
            Command::End {
                forager,
                attempts,
                outcome: AttemptOutcome::SucceededWithOutputs { result, masked, outputs },
            } => {
                let (attempts, outputs) = (Frozen::freeze(attempts), Frozen::freeze(outputs));
                Self::EndWithOutputs {
                    forager: forager.0,
                    attempts,
                    result: Arc::clone(result),
                    masked: *masked,
                    outputs,
                }
            }
            #[expect(deprecated, reason = "released commands stay valid")]
            Command::Schedule(ScheduleCommand::Define { definition, bundle }) => {
                Self::DefineSchedule { definition: Frozen::freeze(definition), bundle: Frozen::freeze(bundle) }
            }
            Command::Drill(DrillCommand::Finish { id, outcome, results }) => {
                Self::ReportDrill { id: id.0, outcome: Frozen::freeze(outcome), results: Frozen::freeze(results) }
            }
            Command::Flow(command) => Self::Flow(Box::new(FlowCommandV3::freeze(command))),
            Command::DefineTool(tool) => Self::DefineTool(Frozen::freeze(tool)),
            Command::Resources(command) => Self::Resources(Frozen::freeze(command)),
            Command::SubmitBatch(graphs) => Self::SubmitBatch(Frozen::freeze(graphs)),
            older => Self::V2(CommandV2::freeze(older)),
        }
    }

    fn thaw(self) -> Command {
        match self {
            Self::V2(older) => older.thaw(),
            Self::SubmitBatch(graphs) => Command::SubmitBatch(graphs.thaw()),
            Self::DefineTool(tool) => Command::DefineTool(tool.thaw()),
            Self::Resources(command) => Command::Resources(command.thaw()),
            Self::Flow(command) => command.thaw(),
            Self::ReportDrill { id, outcome, results } => {
                Command::Drill(DrillCommand::Finish { id: id.thaw(), outcome: outcome.thaw(), results: results.thaw() })
            }
            Self::Restore(RestoreCommandV3::Resume { graph, deadlines }) => {
                Command::Resume { graph: graph.thaw(), deadlines: Some(deadlines.thaw()) }
            }
            Self::Restore(RestoreCommandV3::PreviousLease { ttl }) => {
                Command::Restore(RestoreCommand::PreviousLease { ttl: ttl.thaw() })
            }
            Self::Request(command) => Command::Request(command.thaw()),
            Self::EndMasked { forager, attempts, result } => Command::End {
                forager: forager.thaw(),
                attempts: attempts.thaw(),
                outcome: AttemptOutcome::SucceededMasked { result },
            },
            Self::Files(command) => command.thaw(),
            Self::EndWithOutputs { forager, attempts, result, masked, outputs } => Command::End {
                forager: forager.thaw(),
                attempts: attempts.thaw(),
                outcome: AttemptOutcome::SucceededWithOutputs { result, masked, outputs: outputs.thaw() },
            },
            #[expect(deprecated, reason = "released commands stay valid")]
            Self::DefineSchedule { definition, bundle } => {
                Command::Schedule(ScheduleCommand::Define { definition: definition.thaw(), bundle: bundle.thaw() })
            }
        }
    }
}

// The records that no older version can express.
stored_enum! {
    RecordV3 {
        Requests(request::RequestsRecordV3),
        ItemKeys,
        Restore(restore::RestoreV3),
        RestoredGraph(restore::RestoredRecordV3),
        Instances(Vec<instance::InstanceV3>),
        Expanded { node: u32, instances: Vec<instance::InstanceV3> },
        Files(files::FilesRecordV3),
        GraphBundle([u8; 32]),
        NodeFiles(Vec<(u32, Box<files::NodeFilesV3>)>),
        Schedule { record: Box<ScheduleRecordV2>, bundle: Option<[u8; 32]> },
        DrillHistory(Box<drill::DrillHistoryV3>),
        Flow(flow::FlowRecordV3),
        Gates(Vec<flow::GateV3>),
        Resources(resources::ResourceRecordV3),
    }
}

impl Frozen<Record> for RecordV3 {
    fn fits(record: &Record) -> bool {
        match record {
            Record::Requests(record) => request::RequestsRecordV3::fits(record),
            Record::Restore(restore) => restore::RestoreV3::fits(restore),
            Record::Files(record) => files::FilesRecordV3::fits(record),
            Record::DrillHistory(history) => drill::DrillHistoryV3::fits(history),
            Record::Resources(record) => resources::ResourceRecordV3::fits(record),
            Record::Schedules(SchedulesRecord::Schedule(record)) => ScheduleRecordV2::fits(&without_bundle(record)),
            Record::Instances(instances) | Record::Workflow(WorkflowRecord::Expanded { node: _, instances }) => {
                instances.iter().all(instance::InstanceV3::fits)
            }
            Record::Workflow(WorkflowRecord::ItemKeys | WorkflowRecord::Bundle(_)) => true,
            Record::Workflow(WorkflowRecord::Restored(record)) => restore::RestoredRecordV3::fits(record),
            Record::Workflow(WorkflowRecord::Files(nodes)) => nodes.iter().all(|(_, it)| files::NodeFilesV3::fits(it)),
            Record::Workflow(WorkflowRecord::Flow(record)) => flow::FlowRecordV3::fits(record),
            Record::Workflow(WorkflowRecord::Gates(gates)) => gates.iter().all(flow::GateV3::fits),
            Record::Header { .. }
            | Record::Tool { .. }
            | Record::Forager(_)
            | Record::Upload { .. }
            | Record::Tombstone { .. }
            | Record::Graph(_)
            | Record::Nodes(_)
            | Record::Progress(_)
            | Record::GraphEnd
            | Record::End
            | Record::RemovedMembers(_)
            | Record::FeatureLevel(_)
            | Record::Settings { .. }
            | Record::Backlog(_)
            | Record::Lease(_)
            | Record::ClusterUid(_)
            | Record::Drill(_)
            | Record::Access(_)
            | Record::Limiter(..)
            | Record::Outbox(_)
            | Record::RemovedGraph { .. }
            | Record::Schedules(SchedulesRecord::Owner { .. })
            | Record::Workflow(
                WorkflowRecord::Controls(_)
                | WorkflowRecord::Retried { .. }
                | WorkflowRecord::MaxParallel(_)
                | WorkflowRecord::Repeat { .. }
                | WorkflowRecord::Params(_)
                | WorkflowRecord::Document(_)
                | WorkflowRecord::Revision(_)
                | WorkflowRecord::Requires(_),
            ) => false,
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "`fits` lists every record")]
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
            Record::Files(record) => Self::Files(Frozen::freeze(record)),
            Record::Workflow(WorkflowRecord::Bundle(digest)) => Self::GraphBundle(digest.0),
            Record::Workflow(WorkflowRecord::Files(nodes)) => Self::NodeFiles(Frozen::freeze(nodes)),
            Record::Schedules(SchedulesRecord::Schedule(record)) => {
                let older = without_bundle(record);
                Self::Schedule { record: Box::new(Frozen::freeze(&older)), bundle: Frozen::freeze(&record.bundle) }
            }
            Record::DrillHistory(history) => Self::DrillHistory(Frozen::freeze(history)),
            Record::Workflow(WorkflowRecord::Flow(record)) => Self::Flow(Frozen::freeze(record)),
            Record::Workflow(WorkflowRecord::Gates(gates)) => Self::Gates(Frozen::freeze(gates)),
            Record::Resources(record) => Self::Resources(Frozen::freeze(record)),
            older => unreachable!("{older:?} is not a record of format version 3"),
        }
    }

    fn thaw(self) -> Record {
        match self {
            Self::Restore(restore) => Record::Restore(restore.thaw()),
            Self::RestoredGraph(record) => Record::Workflow(WorkflowRecord::Restored(record.thaw())),
            Self::Requests(record) => Record::Requests(record.thaw()),
            Self::DrillHistory(history) => Record::DrillHistory(history.thaw()),
            Self::Flow(record) => Record::Workflow(WorkflowRecord::Flow(record.thaw())),
            Self::Gates(gates) => Record::Workflow(WorkflowRecord::Gates(gates.thaw())),
            Self::Resources(record) => Record::Resources(record.thaw()),
            Self::ItemKeys => Record::Workflow(WorkflowRecord::ItemKeys),
            Self::Files(record) => Record::Files(record.thaw()),
            Self::GraphBundle(digest) => Record::Workflow(WorkflowRecord::Bundle(digest.thaw())),
            Self::NodeFiles(nodes) => Record::Workflow(WorkflowRecord::Files(nodes.thaw())),
            Self::Schedule { record, bundle } => {
                let record = ScheduleRecord { bundle: bundle.thaw(), ..ScheduleRecordV2::thaw(*record) };
                Record::Schedules(SchedulesRecord::Schedule(Arc::new(record)))
            }
            Self::Instances(instances) => Record::Instances(instances.thaw()),
            Self::Expanded { node, instances } => {
                Record::Workflow(WorkflowRecord::Expanded { node: node.thaw(), instances: instances.thaw() })
            }
        }
    }
}

/// The part of a schedule that version 2 stores.
fn without_bundle(record: &ScheduleRecord) -> ScheduleRecord {
    ScheduleRecord { bundle: None, ..record.clone() }
}
