//! The protocol level, which determines what a queen and a forager may send to each other.

use std::fmt;

/// The protocol version of one connection between a queen and a forager. Both sides use the lower of the levels that
/// they support.
///
/// The protocol level is independent of the cluster's [`FeatureLevel`](crate::FeatureLevel).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProtocolLevel(pub u16);

impl ProtocolLevel {
    /// The level of Antfarm 0.1.0.
    pub const V1: Self = Self(1);

    /// The level of Antfarm 0.1.1.
    pub const V2: Self = Self(2);

    /// The level of Antfarm 0.2.0.
    pub const V3: Self = Self(3);

    /// The level of Antfarm 0.3.0.
    pub const V4: Self = Self(4);

    /// The highest level that this build supports.
    pub const LATEST: Self = Self::V4;

    /// The level to use with a peer that sent this header value. A peer that sent no valid level has level 1.
    #[must_use]
    pub fn negotiate(self, header: Option<&str>) -> Self {
        let peer = header.and_then(|text| text.parse().ok()).map_or(Self::V1, Self);
        self.min(peer).max(Self::V1)
    }
}

impl fmt::Display for ProtocolLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
