//! Format version 2: the commands and snapshot records that feature level 2 adds. New variants go at the end.

mod access;
mod backlog;
mod drill;
mod lease;
mod limits;
mod restore;
mod schedule;
pub(super) mod workflow;

use antfarm_model::{FeatureLevel, Limits, Name, Order, Placement};
use serde::{Deserialize, Serialize};

use super::frozen::{Frozen, frozen};
use super::v1::entry::CommandV1;
use super::v1::graph::{OnDeadlineV1, OnFailureV1};
use super::v1::snapshot::GraphStateV1;
use crate::cluster_uid::ClusterUid;
use crate::command::Command;
use crate::decide::Policy;
use crate::entry::Entry;
use crate::settings::Settings;
use crate::snapshot::Record;
use crate::tombstone::GraphSummary;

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

/// `args_bytes`, `order` and `placement`. They are stored beside the settings unless they equal [`IMPLIED`].
type MoreSettingsV2 = (u32, limits::OrderV2, limits::PlacementV2);

const IMPLIED: (u32, Order, Placement) = (16 << 20, Order::Deadline, Placement::RegistryOrder);

impl SettingsV2 {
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

#[derive(Serialize, Deserialize)]
enum CommandV2 {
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

impl Frozen<Command> for CommandV2 {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the conversion to version 1 lists every command")]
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
            older => Self::V1(CommandV1::freeze(older)),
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

#[derive(Serialize, Deserialize)]
pub(super) enum RecordV2 {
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

impl RecordV2 {
    /// Returns `None` for a record that version 1 can express.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the conversion to version 1 lists every record")]
    pub(super) fn freeze(record: &Record) -> Option<Self> {
        Some(match record {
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
            _ => return None,
        })
    }

    pub(super) fn thaw(self) -> Record {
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
