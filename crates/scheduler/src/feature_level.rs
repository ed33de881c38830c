//! Which feature level each command needs, and the checks that keep different builds in agreement.

use antfarm_model::FeatureLevel;

use crate::codec::{self, CodecError};
use crate::command::{Command, GraphSource};
use crate::entry::Entry;
use crate::outcome::Refusal;
use crate::state::State;

impl Command {
    /// The level that a replica must support to read and apply this command.
    pub fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::RaiseFeatureLevel { level } => FeatureLevel::V2.max(*level),
            Self::RemoveForager { .. }
            | Self::PutLimitedTool(_)
            | Self::SetClusterUid(_)
            | Self::RewindWall
            | Self::Activate(_)
            | Self::Drill(_)
            | Self::Access(_)
            | Self::RetryGraph(_)
            | Self::Lease(_)
            | Self::SetWorkBudget { .. }
            | Self::Configure(_) => FeatureLevel::V2,
            Self::Schedule(_) => {
                self.scheduled_graph().map_or(FeatureLevel::V2, |bytes| codec::graph_level(bytes).max(FeatureLevel::V2))
            }
            Self::Submit(GraphSource::Inline(bytes)) | Self::Upload { part: 0, bytes, .. } => codec::graph_level(bytes),
            Self::PutTool(_)
            | Self::DeleteTool { .. }
            | Self::Upload { .. }
            | Self::Submit(GraphSource::Uploaded { .. })
            | Self::CancelGraph { .. }
            | Self::PauseGraph { .. }
            | Self::ResumeGraph { .. }
            | Self::RemoveGraph { .. }
            | Self::Decide(_)
            | Self::Register(_)
            | Self::Drain { .. }
            | Self::Undrain { .. }
            | Self::Suspect { .. }
            | Self::Trust { .. }
            | Self::Lose { .. }
            | Self::Assign { .. }
            | Self::Started { .. }
            | Self::Reject { .. }
            | Self::Return { .. }
            | Self::End { .. } => FeatureLevel::V1,
        }
    }
}

impl Entry {
    /// The level that a replica must support to read and apply this entry.
    pub fn feature_level(&self) -> FeatureLevel {
        self.commands.iter().map(Command::feature_level).max().unwrap_or(FeatureLevel::V1)
    }

    /// Checks that a replica that supports levels up to `supported` understands the entry and the graphs in it.
    ///
    /// # Errors
    /// The replica must stop without applying the entry. A newer build would accept what this one would refuse, and their
    /// states would diverge.
    pub fn check_supported(&self, supported: FeatureLevel) -> Result<(), CodecError> {
        codec::check_level(self.feature_level(), supported)?;
        self.commands.iter().try_for_each(|command| {
            if let Command::Submit(GraphSource::Inline(bytes)) | Command::Upload { part: 0, bytes, .. } = command {
                codec::check_graph_version(bytes)?;
            }
            command.scheduled_graph().map_or(Ok(()), |bytes| codec::check_graph_version(bytes))
        })
    }
}

impl State {
    /// The cluster's feature level.
    pub fn feature_level(&self) -> FeatureLevel {
        self.core.feature_level
    }

    /// Checks that the cluster's level allows a command. The leader calls this before it proposes, because older members
    /// stop at an entry that they cannot read. `apply` checks again.
    pub fn permits(&self, command: &Command) -> Result<(), Refusal> {
        let (needed, current) = (command.feature_level(), self.feature_level());
        if needed <= current || matches!(command, Command::RaiseFeatureLevel { .. }) {
            Ok(())
        } else {
            Err(Refusal::UpgradeRequired { needed, current })
        }
    }
}
