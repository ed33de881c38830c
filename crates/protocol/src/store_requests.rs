//! The protocol level 4 message about a forager's requests to the object store.

use serde::{Deserialize, Serialize};

/// The requests since the forager's previous report. A queen only adds them to its metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct StoreRequests {
    pub get: RequestTotals,
    pub put: RequestTotals,
    pub list: RequestTotals,
}

/// The tries of one kind of request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct RequestTotals {
    pub count: u32,
    /// How many of them failed.
    pub errors: u32,
    /// The sum of their durations.
    pub duration_us: u64,
}

#[cfg(test)]
pub(crate) mod tests {
    use antfarm_model::ProtocolLevel;

    use crate::Extension;

    pub(crate) const GOLDEN: &str = r#"{"type":"forager.store_requests","get":{"count":3,"errors":1,"duration_us":9000},"put":{"count":1,"errors":0,"duration_us":4000},"list":{"count":0,"errors":0,"duration_us":0}}"#;

    #[test]
    fn a_report_of_store_requests_matches_its_documented_bytes_and_requires_level_4() {
        assert!(include_str!("../DESIGN.md").contains(GOLDEN));
        assert_eq!(Extension::decode_at(GOLDEN.as_bytes(), ProtocolLevel::V3), None);
        assert_eq!(Extension::decode_at(GOLDEN.as_bytes(), ProtocolLevel::V4).expect("it decodes").encode(), GOLDEN);
    }
}
