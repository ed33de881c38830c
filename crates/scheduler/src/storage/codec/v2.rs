//! Format version 2: the commands and snapshot records that feature level 2 adds. It is released and never changes.

pub(super) mod access;
pub(super) mod backlog;
pub(super) mod drill;
pub(super) mod lease;
pub(super) mod limits;
pub(super) mod restore;
pub(super) mod schedule;
pub(super) mod workflow;

use antfarm_model::{FeatureLevel, Limits, Name, Order, Placement};
use serde::{Deserialize, Serialize};

use super::frozen::{Frozen, frozen, stored_enum};
use super::v1::entry::CommandV1;
use super::v1::graph::{OnDeadlineV1, OnFailureV1};
use super::v1::snapshot::GraphStateV1;
use crate::command::{Command, Entry};
use crate::state::{ClusterUid, GraphSummary, Policy, Settings};
use crate::storage::snapshot::Record;

frozen! { struct EntryV2 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV2> } }
frozen! {
    struct PolicyV2 for Policy { heartbeat: u64, lease_ttl: u64, drift_percent: u32, retention: u64, dedupe_window: u64 }
}
frozen! {
    struct LimitsV2 for Limits { graph_bytes: u64, nodes: u32, entry_bytes: u32, result_bytes: u32, frame_bytes: u32 }
}
frozen! { struct ClusterUidV2 for ClusterUid { bits: [u64; 2], from_bootstrap: bool } }
frozen! {
    struct GraphSummaryV2 for GraphSummary {
        no: u64,
        digest: [u8; 32],
        state: GraphStateV1,
        counts: [u32; 10],
        submitted_at: u64,
        finished_at: Option<u64>,
        on_failure: OnFailureV1,
        on_deadline: OnDeadlineV1,
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct SettingsV2 {
    policy: PolicyV2,
    limits: LimitsV2,
    poison_limit: u32,
}

/// `args_bytes`, `order` and `placement`. They are stored next to the other settings unless they equal the defaults in
/// [`IMPLIED`].
type MoreSettingsV2 = (u32, limits::OrderV2, limits::PlacementV2);

const IMPLIED: (u32, Order, Placement) = (16 << 20, Order::Deadline, Placement::RegistryOrder);

impl SettingsV2 {
    fn fits(Settings { policy, limits, poison_limit: _, args_bytes: _, order, placement }: &Settings) -> bool {
        PolicyV2::fits(policy)
            && LimitsV2::fits(limits)
            && limits::OrderV2::fits(order)
            && limits::PlacementV2::fits(placement)
    }

    fn freeze(settings: &Settings) -> (Self, Option<MoreSettingsV2>) {
        let Settings { policy, limits, poison_limit, args_bytes, order, placement } = *settings;
        let more = ((args_bytes, order, placement) != IMPLIED)
            .then(|| (args_bytes, Frozen::freeze(&order), Frozen::freeze(&placement)));
        (Self { policy: Frozen::freeze(&policy), limits: Frozen::freeze(&limits), poison_limit }, more)
    }

    fn thaw(self, more: Option<MoreSettingsV2>) -> Settings {
        let (args_bytes, order, placement) =
            more.map_or(IMPLIED, |(args_bytes, order, placement)| (args_bytes, order.thaw(), placement.thaw()));
        let (policy, limits) = (self.policy.thaw(), self.limits.thaw());
        Settings { policy, limits, poison_limit: self.poison_limit, args_bytes, order, placement }
    }
}

stored_enum! {
    CommandV2 {
        V1(CommandV1),
        RaiseFeatureLevel { level: u16 },
        RemoveForager { forager: u32 },
        Configure(Box<SettingsV2>),
        SetWorkBudget { units: u32 },
        Lease(lease::LeaseCommandV2),
        SetClusterUid([u64; 2]),
        RewindWall,
        Drill(drill::DrillCommandV2),
        Access(access::AccessCommandV2),
        Activate(restore::ActivationV2),
        RetryGraph(workflow::RetryV2),
        ConfigureWithMore(Box<SettingsV2>, MoreSettingsV2),
        Schedule(schedule::ScheduleCommandV2),
        PutLimitedTool(Box<limits::LimitedToolV2>),
    }
}

/// A pattern that matches every command outside version 2: those of version 1 and of later versions.
macro_rules! other_commands {
    () => {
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
            | super::v3::commands_after_v2!()
    };
}

impl Frozen<Command> for CommandV2 {
    fn fits(command: &Command) -> bool {
        match command {
            Command::RaiseFeatureLevel { .. }
            | Command::RemoveForager { .. }
            | Command::SetWorkBudget { .. }
            | Command::SetClusterUid(_)
            | Command::RewindWall => true,
            Command::Configure(settings) => SettingsV2::fits(settings),
            Command::PutLimitedTool(tool) => <Box<limits::LimitedToolV2>>::fits(tool),
            Command::Lease(command) => lease::LeaseCommandV2::fits(command),
            Command::Activate(activation) => restore::ActivationV2::fits(activation),
            Command::Drill(command) => drill::DrillCommandV2::fits(command),
            Command::Schedule(command) => schedule::ScheduleCommandV2::fits(command),
            Command::Access(command) => access::AccessCommandV2::fits(command),
            Command::RetryGraph(retry) => workflow::RetryV2::fits(retry),
            other_commands!() => CommandV1::fits(command),
        }
    }

    fn freeze(command: &Command) -> Self {
        match command {
            Command::RaiseFeatureLevel { level } => Self::RaiseFeatureLevel { level: level.0 },
            Command::RemoveForager { forager } => Self::RemoveForager { forager: forager.0 },
            Command::Configure(settings) => match SettingsV2::freeze(settings) {
                (settings, None) => Self::Configure(Box::new(settings)),
                (settings, Some(more)) => Self::ConfigureWithMore(Box::new(settings), more),
            },
            Command::PutLimitedTool(tool) => Self::PutLimitedTool(Frozen::freeze(tool)),
            Command::SetWorkBudget { units } => Self::SetWorkBudget { units: *units },
            Command::Lease(command) => Self::Lease(Frozen::freeze(command)),
            Command::SetClusterUid(bits) => Self::SetClusterUid(*bits),
            Command::Activate(activation) => Self::Activate(Frozen::freeze(activation)),
            Command::RewindWall => Self::RewindWall,
            Command::Drill(command) => Self::Drill(Frozen::freeze(command)),
            Command::Schedule(command) => Self::Schedule(Frozen::freeze(command)),
            Command::Access(command) => Self::Access(Frozen::freeze(command)),
            Command::RetryGraph(retry) => Self::RetryGraph(Frozen::freeze(retry)),
            other_commands!() => Self::V1(CommandV1::freeze(command)),
        }
    }

    fn thaw(self) -> Command {
        match self {
            Self::V1(older) => older.thaw(),
            Self::Lease(command) => Command::Lease(command.thaw()),
            Self::RaiseFeatureLevel { level } => Command::RaiseFeatureLevel { level: FeatureLevel(level) },
            Self::SetWorkBudget { units } => Command::SetWorkBudget { units },
            Self::RemoveForager { forager } => Command::RemoveForager { forager: forager.thaw() },
            Self::SetClusterUid(bits) => Command::SetClusterUid(bits),
            Self::Activate(activation) => Command::Activate(activation.thaw()),
            Self::RewindWall => Command::RewindWall,
            Self::Drill(command) => Command::Drill(command.thaw()),
            Self::Schedule(command) => Command::Schedule(command.thaw()),
            Self::Access(command) => Command::Access(command.thaw()),
            Self::RetryGraph(retry) => Command::RetryGraph(retry.thaw()),
            Self::Configure(settings) => Command::Configure(Box::new(settings.thaw(None))),
            Self::PutLimitedTool(tool) => Command::PutLimitedTool(tool.thaw()),
            Self::ConfigureWithMore(settings, more) => Command::Configure(Box::new(settings.thaw(Some(more)))),
        }
    }
}

stored_enum! {
    RecordV2 {
        FeatureLevel(u16),
        Settings { settings: SettingsV2, lease_horizon: u64 },
        Backlog(backlog::BacklogRecordV2),
        Lease(lease::LeaseRecordV2),
        ClusterUid(ClusterUidV2),
        RemovedGraph { name: Name, until: u64, summary: Box<GraphSummaryV2> },
        Drill(drill::DrillV2),
        Access(access::AccessRecordV2),
        Restore(restore::RestoreV2),
        Workflow(workflow::WorkflowRecordV2),
        SettingsWithMore { settings: SettingsV2, lease_horizon: u64, more: MoreSettingsV2 },
        Schedules(schedule::SchedulesRecordV2),
        Limiter(u32, Box<limits::LimiterV2>),
    }
}

/// A pattern that matches every record outside version 2: those of version 1 and of later versions.
macro_rules! other_records {
    () => {
        Record::Header { .. }
            | Record::Tool { .. }
            | Record::Forager(_)
            | Record::Upload { .. }
            | Record::Tombstone { .. }
            | Record::Graph(_)
            | Record::Nodes(_)
            | Record::Progress(_)
            | Record::Instances(_)
            | Record::GraphEnd
            | Record::End
            | Record::RemovedMembers(_)
            | Record::Requests(_)
            | Record::Files(_)
            | Record::DrillHistory(_)
            | Record::Outbox(_)
            | Record::Resources(_)
    };
}

impl Frozen<Record> for RecordV2 {
    fn fits(record: &Record) -> bool {
        match record {
            Record::FeatureLevel(_) => true,
            Record::Lease(record) => lease::LeaseRecordV2::fits(record),
            Record::Settings { settings, lease_horizon: _ } => SettingsV2::fits(settings),
            Record::Limiter(_, limiter) => limits::LimiterV2::fits(limiter),
            Record::Backlog(record) => backlog::BacklogRecordV2::fits(record),
            Record::Restore(restore) => restore::RestoreV2::fits(restore),
            Record::ClusterUid(uid) => ClusterUidV2::fits(uid),
            Record::RemovedGraph { name: _, until: _, summary } => GraphSummaryV2::fits(summary),
            Record::Drill(drill) => drill::DrillV2::fits(drill),
            Record::Schedules(record) => schedule::SchedulesRecordV2::fits(record),
            Record::Access(record) => access::AccessRecordV2::fits(record),
            Record::Workflow(record) => workflow::WorkflowRecordV2::fits(record),
            other_records!() => false,
        }
    }

    fn freeze(record: &Record) -> Self {
        match record {
            Record::Lease(record) => Self::Lease(Frozen::freeze(record)),
            Record::FeatureLevel(level) => Self::FeatureLevel(level.0),
            Record::Settings { settings, lease_horizon } => match SettingsV2::freeze(settings) {
                (settings, None) => Self::Settings { settings, lease_horizon: lease_horizon.0 },
                (settings, Some(more)) => Self::SettingsWithMore { settings, lease_horizon: lease_horizon.0, more },
            },
            Record::Limiter(tool, limiter) => Self::Limiter(tool.0, Frozen::freeze(limiter)),
            Record::Backlog(record) => Self::Backlog(Frozen::freeze(record)),
            Record::Restore(restore) => Self::Restore(Frozen::freeze(restore)),
            Record::ClusterUid(uid) => Self::ClusterUid(Frozen::freeze(uid)),
            Record::RemovedGraph { name, until, summary } => {
                Self::RemovedGraph { name: name.clone(), until: until.0, summary: Frozen::freeze(summary) }
            }
            Record::Drill(drill) => Self::Drill(Frozen::freeze(drill)),
            Record::Schedules(record) => Self::Schedules(Frozen::freeze(record)),
            Record::Access(record) => Self::Access(Frozen::freeze(record)),
            Record::Workflow(record) => Self::Workflow(Frozen::freeze(record)),
            other_records!() => unreachable!("{record:?} is not a record of format version 2"),
        }
    }

    fn thaw(self) -> Record {
        match self {
            Self::Drill(drill) => Record::Drill(drill.thaw()),
            Self::Schedules(record) => Record::Schedules(record.thaw()),
            Self::Access(record) => Record::Access(record.thaw()),
            Self::Workflow(record) => Record::Workflow(record.thaw()),
            Self::Backlog(record) => Record::Backlog(record.thaw()),
            Self::Lease(record) => Record::Lease(record.thaw()),
            Self::Restore(restore) => Record::Restore(restore.thaw()),
            Self::ClusterUid(uid) => Record::ClusterUid(uid.thaw()),
            Self::RemovedGraph { name, until, summary } => {
                Record::RemovedGraph { name, until: until.thaw(), summary: Frozen::thaw(summary) }
            }
            Self::FeatureLevel(level) => Record::FeatureLevel(FeatureLevel(level)),
            Self::Settings { settings, lease_horizon } => {
                Record::Settings { settings: settings.thaw(None), lease_horizon: lease_horizon.thaw() }
            }
            Self::Limiter(tool, limiter) => Record::Limiter(tool.thaw(), Frozen::thaw(limiter)),
            Self::SettingsWithMore { settings, lease_horizon, more } => {
                Record::Settings { settings: settings.thaw(Some(more)), lease_horizon: lease_horizon.thaw() }
            }
        }
    }
}
