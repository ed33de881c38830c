//! The level of the protocol between a forager and its keeper.

use antfarm_model::ProtocolLevel;

/// A version of the keeper protocol, named after what it adds. A keeper outlives an upgrade or a rollback of its
/// forager, so the two use the lower of their levels. No release spoke the missing numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum KeeperLevel {
    /// The level of 0.1.0, which does not negotiate a level.
    #[default]
    Plain = 1,
    /// The level of 0.1.1: tool options, disconnect graces, whole logs, and sentries that guarded attempts share.
    Options = 2,
    /// The level of 0.2.0: workers, resources, queued attempts and `on_masked`.
    Workers = 5,
    /// Records with named fields, and kills in a shortage.
    Records = 6,
}

impl KeeperLevel {
    pub(crate) const LATEST: Self = Self::Records;

    /// The highest level that a peer with this level number speaks.
    pub(crate) fn at_most(number: u16) -> Self {
        let levels = [Self::Records, Self::Workers, Self::Options];
        levels.into_iter().find(|level| *level as u16 <= number).unwrap_or(Self::Plain)
    }

    /// The highest level of the queen-forager protocol that a forager may offer while its keeper has this level.
    pub(crate) fn protocol_level(self) -> ProtocolLevel {
        match self {
            Self::Plain => ProtocolLevel::V1,
            Self::Options => ProtocolLevel::V2,
            Self::Workers | Self::Records => ProtocolLevel::LATEST,
        }
    }
}
