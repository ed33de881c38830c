//! Which feature level each command needs, and the checks that keep different builds in agreement.

use antfarm_model::FeatureLevel;

use super::codec::GraphFormat;
use crate::command::{CodecError, Command, Entry, FlowCommand, GraphSource, Refusal};
use crate::machine::State;
use crate::storage::codec;

impl Command {
    /// The level that a replica must support to read and apply this command.
    pub fn feature_level(&self) -> FeatureLevel {
        let raised = if let Self::RaiseFeatureLevel { level } = self { *level } else { FeatureLevel::V1 };
        let of_graph = self.graph_format().map_or(FeatureLevel::V1, GraphFormat::level);
        codec::command_level(self).max(raised).max(of_graph)
    }

    /// The newest format of the graphs that this command carries.
    fn graph_format(&self) -> Option<GraphFormat> {
        if let Self::Upload { part: 0, bytes, .. } = self {
            return Some(GraphFormat::of(bytes));
        }
        if let Self::Flow(command) = self
            && let FlowCommand::StartChild { child: Ok(bytes), .. } = &**command
        {
            return Some(GraphFormat::of(bytes));
        }
        if let Some((_, GraphSource::Inline(bytes))) = self.revision() {
            return Some(GraphFormat::of(bytes));
        }
        self.inline_graphs().iter().map(|bytes| GraphFormat::of(bytes)).max()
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
        codec::check_version(self.feature_level().0, supported.0)?;
        self.commands.iter().filter_map(Command::graph_format).try_for_each(GraphFormat::check_known)
    }

    /// Encodes the entry for the log.
    pub fn encode(&self) -> Vec<u8> {
        codec::encode_entry(self)
    }

    /// Reads what [`Entry::encode`] wrote. Each command has the oldest form that expresses it.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        codec::decode_entry(bytes)
    }
}

impl State {
    /// Checks that the cluster's feature level allows a command. The leader calls this before it proposes, because
    /// older members stop at an entry that they cannot read. `apply` checks again.
    pub fn permits(&self, command: &Command) -> Result<(), Refusal> {
        let (needed, current) = (command.feature_level(), self.feature_level());
        if needed <= current || matches!(command, Command::RaiseFeatureLevel { .. }) {
            Ok(())
        } else {
            Err(Refusal::UpgradeRequired { needed, current })
        }
    }
}
