//! The credentials that each operation needs when authentication is on.

use antfarm_model::TokenRole;

use crate::Operation;

/// The credentials that a request must present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// No credentials.
    Public,
    /// A forager's client certificate, checked when its session is opened, which may be inside a tunnel.
    Forager,
    /// A bearer token with at least this role.
    Token(TokenRole),
}

impl Operation {
    /// The credentials that this operation needs. The match is exhaustive, so every new route must declare its access.
    #[expect(clippy::too_many_lines, reason = "one line for each route")]
    pub const fn access(self) -> Access {
        match self {
            Self::FrontPage | Self::Health | Self::Readiness => Access::Public,
            Self::ForagerSession | Self::ForagerTunnel => Access::Forager,
            Self::OpenApi
            | Self::GraphSchema
            | Self::Metrics
            | Self::Events
            | Self::ShowCluster
            | Self::ShowOverview
            | Self::ShowHistory
            | Self::ShowRestore
            | Self::ShowPosition
            | Self::ListGraphs
            | Self::ListArchivedGraphs
            | Self::ShowDurations
            | Self::ShowDocument
            | Self::ShowGraph
            | Self::ShowStructure
            | Self::ShowProgress
            | Self::ShowTimeline
            | Self::ListResults
            | Self::ListNodes
            | Self::ListPending
            | Self::ShowClusterHealth
            | Self::ShowNode
            | Self::ShowResult
            | Self::ExplainNode
            | Self::ListAttempts
            | Self::ShowLog
            | Self::ReadLog
            | Self::ListSchedules
            | Self::ShowSchedule
            | Self::ListForagers
            | Self::ShowForager
            | Self::ListRevokedForagers
            | Self::ListTools
            | Self::ShowTool
            | Self::ShowDrill
            | Self::ListDrills
            | Self::ReadBundle
            | Self::ShowDatasets
            | Self::ListFiles
            | Self::ReadFile
            | Self::ReadFiles
            | Self::ShowStore
            | Self::ListBackups
            | Self::ShowOwnToken => Access::Token(TokenRole::Read),
            Self::SubmitGraph
            | Self::SubmitBatch
            | Self::DeleteGraph
            | Self::CancelGraph
            | Self::PauseGraph
            | Self::ResumeGraph
            | Self::RetryGraph
            | Self::StartRun
            | Self::PutSchedule
            | Self::DeleteSchedule
            | Self::PauseSchedule
            | Self::ResumeSchedule
            | Self::TriggerSchedule
            | Self::BackfillSchedule
            | Self::RerunSchedule
            | Self::PutBundle
            | Self::KeepBundle
            | Self::PutDataset
            | Self::PutDatasetBlock
            | Self::ApproveNode
            | Self::RejectNode
            | Self::DecideNode => Access::Token(TokenRole::Submit),
            Self::PutMember
            | Self::RemoveMember
            | Self::MoveMember
            | Self::Backup
            | Self::ReadBackup
            | Self::CheckBackupFiles
            | Self::PreviewRelease
            | Self::ReleaseFiles
            | Self::TransferLeadership
            | Self::UpgradeCluster
            | Self::RemoveForager
            | Self::DrainForager
            | Self::UndrainForager
            | Self::RevokeForager
            | Self::PutTool
            | Self::DeleteTool
            | Self::PutDrill
            | Self::ShowDiagnostics
            | Self::EndDrill
            | Self::InjectFault
            | Self::HealFault
            | Self::Scrub
            | Self::TestNotifications
            | Self::AcceptCluster
            | Self::AdoptStore
            | Self::PreviewAdoption
            | Self::PreviewPrune
            | Self::PruneStore
            | Self::ListTokens
            | Self::ListTokenChanges
            | Self::CreateToken
            | Self::RevokeToken => Access::Token(TokenRole::Operate),
        }
    }
}
