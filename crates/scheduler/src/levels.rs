//! Every rule that depends on the cluster's feature level or on a forager's protocol level.
//!
//! A log must replay unchanged, so a released level keeps its behavior, including its faults. Which commands and records
//! a level can store is decided by the codec.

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
    /// The state holds each forager's protocol level, labels and prefetch offer.
    ForagerDetails,
    /// A silent forager is marked, so that the next leader continues the wait for its lease.
    SilenceMarks,
    /// An attempt that is stopped because its lease expired does not count as poison.
    LeaseInterruptions,
    /// A lost process that returns undoes the poison counts of its attempts.
    LossRefunds,
    /// An upload expires after its latest part, not after its first.
    UploadExtension,
    /// The tombstone of a removed graph holds a summary.
    TombstoneSummaries,
    /// The leader may move the wall clock back.
    WallRewind,
    /// The state holds tokens, revoked foragers and submitters.
    AccessControl,
    /// The state remembers requests and their answers.
    RequestKeys,
    /// Protocol level 1 is recorded too, so a missing level means that it is not known yet.
    ExplicitProtocolLevels,
    /// The idempotency keys of a computed list follow its items.
    ItemKeys,
    /// The state records which results were changed by masking.
    MaskedResults,
    /// Limits and `overlap` count programs that may outlive their attempt or their graph.
    LingeringPrograms,
    /// A graph retry respects its schedule's `overlap`.
    RetryOverlap,
    /// A restored graph runs in dependency order, with a decision for each item of a list.
    RestoredGraphs,
    /// After a restore, guarded work waits for the disconnect grace of its tool, not only that of its graph.
    RestoreAwaitsToolGrace,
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
            | Self::RestoreAwaitsToolGrace => FeatureLevel::V3,
        }
    }

    /// Whether a cluster at this level follows the rule.
    pub const fn applies_at(self, level: FeatureLevel) -> bool {
        level.0 >= self.since().0
    }
}

/// Something that foragers can do from some protocol level on.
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
    /// Reports what it ran for the previous cluster, and does not let a cancellation stop such an irrevocable program.
    RestoreReports,
}

impl Capability {
    /// Whether a forager at this level has the capability.
    pub fn is_offered_at(self, level: ProtocolLevel) -> bool {
        level
            >= match self {
                Self::LargeArguments | Self::LogOffsets | Self::DisconnectGrace => ProtocolLevel::V2,
                Self::ItemKeys | Self::RestoreReports => ProtocolLevel::V3,
            }
    }
}
