//! The feature level, which determines what a cluster may write.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Selects the stored formats, commands and state machine rules of a cluster.
///
/// The level is part of the replicated state and never decreases. A cluster at level N writes format versions up to N.
/// A value can exceed [`FeatureLevel::LATEST`] when it comes from a newer peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FeatureLevel(pub u16);

impl FeatureLevel {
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
}

impl Default for FeatureLevel {
    fn default() -> Self {
        Self::V1
    }
}

impl fmt::Display for FeatureLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
