//! The functions of release 0.1.1 that take a protocol level as a [`FeatureLevel`], kept for compatibility.

use antfarm_model::{FeatureLevel, ProtocolLevel};

use crate::Extension;

/// Like [`ProtocolLevel::negotiate`].
#[deprecated(since = "0.2.0", note = "use `ProtocolLevel::negotiate`")]
pub fn negotiate_level(own: FeatureLevel, header: Option<&str>) -> FeatureLevel {
    FeatureLevel(ProtocolLevel(own.0).negotiate(header).0)
}

impl Extension {
    /// Like [`Extension::since`].
    #[deprecated(since = "0.2.0", note = "use `since`")]
    pub const fn level(&self) -> FeatureLevel {
        FeatureLevel(self.since().0)
    }

    /// Like [`Extension::decode_at`].
    #[deprecated(since = "0.2.0", note = "use `decode_at`")]
    pub fn decode(frame: &[u8], level: FeatureLevel) -> Option<Self> {
        Self::decode_at(frame, ProtocolLevel(level.0))
    }
}
