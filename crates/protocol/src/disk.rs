//! The protocol level 4 message about a forager's disk.

use serde::{Deserialize, Serialize};

/// The state of a forager's data disk. The leader only shows this report, and bases no decision on it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct DiskReport {
    /// Whether the forager takes no work for lack of space.
    pub full: bool,
}

#[cfg(test)]
pub(crate) mod tests {
    use antfarm_model::ProtocolLevel;

    use crate::Extension;

    pub(crate) const GOLDEN: &str = r#"{"type":"forager.disk","full":true}"#;

    #[test]
    fn a_disk_report_matches_its_documented_bytes_and_requires_level_4() {
        assert!(include_str!("../DESIGN.md").contains(GOLDEN));
        assert_eq!(Extension::decode_at(GOLDEN.as_bytes(), ProtocolLevel::V3), None);
        assert_eq!(Extension::decode_at(GOLDEN.as_bytes(), ProtocolLevel::V4).expect("it decodes").encode(), GOLDEN);
    }
}
