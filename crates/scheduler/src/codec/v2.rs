//! Format version 2: the commands and snapshot records that feature level 2 adds. New variants go at the end.

mod access;
mod backlog;
mod drill;
mod lease;
mod restore;
mod schedule;
pub(super) mod workflow;

use antfarm_model::{FeatureLevel, Limits, Name};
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

/// The settings without `args_bytes`, which is stored beside them unless it has this value.
#[derive(Serialize, Deserialize)]
pub(super) struct SettingsV2 {
    policy: PolicyV2,
    limits: LimitsV2,
    poison_limit: u32,
}

const IMPLIED_ARGS_BYTES: u32 = 16 << 20;

impl SettingsV2 {
    fn freeze(Settings { policy, limits, poison_limit, args_bytes: _ }: &Settings) -> Self {
        Self { policy: Frozen::freeze(policy), limits: Frozen::freeze(limits), poison_limit: *poison_limit }
    }

    fn thaw(self, args_bytes: u32) -> Settings {
        Settings { policy: self.policy.thaw(), limits: self.limits.thaw(), poison_limit: self.poison_limit, args_bytes }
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
    ConfigureWithArgs(Box<SettingsV2>, u32),
    Schedule(schedule::ScheduleCommandV2),
}

impl Frozen<Command> for CommandV2 {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the conversion to version 1 lists every command")]
    fn freeze(command: &Command) -> Self {
        match command {
            Command::RaiseFeatureLevel { level } => Self::RaiseFeatureLevel { level: level.0 },
            Command::RemoveForager { forager } => Self::RemoveForager { forager: forager.0 },
            Command::Configure(settings) => match (Box::new(SettingsV2::freeze(settings)), settings.args_bytes) {
                (settings, IMPLIED_ARGS_BYTES) => Self::Configure(settings),
                (settings, args_bytes) => Self::ConfigureWithArgs(settings, args_bytes),
            },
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
            Self::Configure(settings) => Command::Configure(Box::new(settings.thaw(IMPLIED_ARGS_BYTES))),
            Self::ConfigureWithArgs(settings, args_bytes) => Command::Configure(Box::new(settings.thaw(args_bytes))),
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
    SettingsWithArgs { settings: SettingsV2, lease_horizon: u64, args_bytes: u32 },
    Schedules(schedule::SchedulesRecordV2),
}

impl RecordV2 {
    /// Returns `None` for a record that version 1 can express.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the conversion to version 1 lists every record")]
    pub(super) fn freeze(record: &Record) -> Option<Self> {
        Some(match record {
            Record::Lease(record) => Self::Lease(Frozen::freeze(record)),
            Record::FeatureLevel(level) => Self::FeatureLevel(level.0),
            Record::Settings { settings, lease_horizon } => {
                match (SettingsV2::freeze(settings), lease_horizon.0, settings.args_bytes) {
                    (settings, lease_horizon, IMPLIED_ARGS_BYTES) => Self::Settings { settings, lease_horizon },
                    (settings, lease_horizon, args_bytes) => {
                        Self::SettingsWithArgs { settings, lease_horizon, args_bytes }
                    }
                }
            }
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
                Record::Settings { settings: settings.thaw(IMPLIED_ARGS_BYTES), lease_horizon: lease_horizon.thaw() }
            }
            Self::SettingsWithArgs { settings, lease_horizon, args_bytes } => {
                Record::Settings { settings: settings.thaw(args_bytes), lease_horizon: lease_horizon.thaw() }
            }
        }
    }
}
