//! Every rule that depends on the cluster's feature level or on a forager's protocol level.
//!
//! A log must replay unchanged, so a released level keeps its behavior, including its bugs. The codec decides which
//! commands and records a level can store.

use antfarm_model::{FeatureLevel, ProtocolLevel};

/// A behavior that begins at some feature level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// An entry does a bounded amount of work, and the rest waits in the backlog.
    WorkBudget,
    /// Snapshots hold workflow records: controls, constraints, gates and expanded lists.
    Workflows,
    /// The settings are replicated.
    ReplicatedSettings,
    /// `limits.args_bytes` bounds arguments, and is checked when a node becomes ready.
    ArgumentLimit,
    /// A permanent failure is not retried.
    PermanentFailures,
    /// The shell tool has a default manifest.
    ShellTool,
    /// The state holds each forager's protocol level, labels and automatic prefetch settings.
    ForagerDetails,
    /// An unresponsive forager is recorded in the state, so that the next leader continues the wait for its lease to
    /// expire.
    SilenceMarks,
    /// An attempt that is stopped because its lease expired does not count towards the poison limit.
    LeaseInterruptions,
    /// If a lost forager process returns, its lost attempts stop counting towards the poison limit.
    LossRefunds,
    /// An upload's timeout restarts with each part, instead of counting from the first part.
    UploadExtension,
    /// The tombstone of a removed graph holds a summary.
    TombstoneSummaries,
    /// The leader may move the wall clock back.
    WallRewind,
    /// The state holds tokens, revoked foragers and submitters.
    AccessControl,
    /// The state stores clients' requests and their answers, for deduplication.
    RequestKeys,
    /// The state also records protocol level 1, so a missing level means "unknown" instead of level 1.
    ExplicitProtocolLevels,
    /// The idempotency keys of a computed `for_each` list derive from its items instead of their indexes.
    ItemKeys,
    /// The state records which results were changed by masking a secret.
    MaskedResults,
    /// Limits and `overlap` count programs that may outlive their attempt or their graph.
    LingeringPrograms,
    /// A graph retry respects its schedule's `overlap`.
    RetryOverlap,
    /// A restored graph runs in dependency order, and each item of an irrevocable `for_each` node gets its own operator
    /// decision.
    RestoredGraphs,
    /// After a restore, guarded work waits for its tool's current disconnect grace, not only for the grace that its
    /// graph copied at submission.
    RestoreAwaitsToolGrace,
    /// The state holds bundles, the store's marker and the outputs of instances.
    Files,
    /// The Raft configuration may hold spares, and members that have replaced their disk.
    Repairs,
    /// The state holds the results of recent drills.
    DrillHistory,
    /// The state holds capacities, requests and measured usage.
    Resources,
    /// A forager is quarantined only for work that succeeds elsewhere, and each shell command counts separately.
    WorkQuarantines,
    /// The leader may defer a graph's backlog and fail a graph that cannot fit, and snapshots store a large result that
    /// adjacent instances share only once.
    MemoryBudget,
    /// The state holds the names of the secrets that foragers have and nodes use.
    Secrets,
    /// The state holds what foragers observe about programs beyond their usage.
    AttemptDetails,
    /// In a graph retry, no node overtakes an earlier one that runs again, and approvals after such a node ask again.
    RetryGuards,
    /// Nodes may have `when: any_succeeded`.
    AnySucceeded,
    /// A graph can be revised, and the state holds the values of its parameters for that.
    Revisions,
    /// Failed and expired graphs have a retention of their own.
    FailedRetention,
    /// A schedule's triggered run may have parameters of its own.
    TriggerParams,
    /// The leader renews the store's marker, and may delete expired outputs before their graph is archived.
    StoreUpkeep,
    /// The state holds datasets, which bundles list and nodes take as inputs.
    Datasets,
    /// The state holds an outbox for notifications, and how the runs ended that have left a schedule's history.
    Notifications,
    /// An attempt that the backup lacks is counted, and closed at the current time, when its result arrives.
    CountedLateResults,
}

impl Rule {
    /// The first level with this rule.
    pub const fn since(self) -> FeatureLevel {
        match self {
            Self::WorkBudget
            | Self::Workflows
            | Self::ReplicatedSettings
            | Self::ArgumentLimit
            | Self::PermanentFailures
            | Self::ShellTool
            | Self::ForagerDetails
            | Self::SilenceMarks
            | Self::LeaseInterruptions
            | Self::LossRefunds
            | Self::UploadExtension
            | Self::TombstoneSummaries
            | Self::WallRewind
            | Self::AccessControl => FeatureLevel::V2,
            Self::RequestKeys
            | Self::ExplicitProtocolLevels
            | Self::ItemKeys
            | Self::MaskedResults
            | Self::LingeringPrograms
            | Self::RetryOverlap
            | Self::RestoredGraphs
            | Self::Repairs
            | Self::RestoreAwaitsToolGrace
            | Self::DrillHistory
            | Self::Resources
            | Self::Files => FeatureLevel::V3,
            Self::WorkQuarantines
            | Self::MemoryBudget
            | Self::Secrets
            | Self::AttemptDetails
            | Self::RetryGuards
            | Self::Revisions
            | Self::FailedRetention
            | Self::TriggerParams
            | Self::StoreUpkeep
            | Self::Datasets
            | Self::Notifications
            | Self::CountedLateResults
            | Self::AnySucceeded => FeatureLevel::V4,
        }
    }

    /// Whether a cluster at this level follows the rule.
    pub const fn applies_at(self, level: FeatureLevel) -> bool {
        level.0 >= self.since().0
    }
}

/// A feature that foragers support from some protocol level on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Capability {
    /// Receives arguments over 1 MiB, in parts.
    LargeArguments,
    /// Sends an attempt's log from an offset, not only its tail.
    LogOffsets,
    /// Keeps a guarded program running for its disconnect grace.
    DisconnectGrace,
    /// Uses the idempotency key that the leader sends with an assignment.
    ItemKeys,
    /// Reports the attempts that it ran for the previous cluster after a restore, and lets irrevocable attempts finish
    /// even if they are cancelled.
    RestoreReports,
    /// Places an attempt's bundle and inputs, and stores its outputs.
    Files,
    /// Reports its capacity, and keeps attempts within their requests.
    Resources,
    /// Obeys a node's [`LaunchOptions`](antfarm_model::LaunchOptions), or refuses the attempt.
    LaunchOptions,
    /// Continues its transfers when the store's marker is renewed.
    Renewals,
}

impl Capability {
    /// Whether a forager at this level has the capability.
    pub fn is_offered_at(self, level: ProtocolLevel) -> bool {
        level
            >= match self {
                Self::LargeArguments | Self::LogOffsets | Self::DisconnectGrace => ProtocolLevel::V2,
                Self::ItemKeys | Self::RestoreReports | Self::Files | Self::Resources => ProtocolLevel::V3,
                Self::LaunchOptions | Self::Renewals => ProtocolLevel::V4,
            }
    }
}
