//! The `[logs]` section.

use antfarm_model::Span;
use serde::{Deserialize, Serialize};

use super::fields;
use crate::logs::Retention;

/// Bounds of the attempt logs in a forager's data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ForagerLogs {
    /// The disk space of all logs together. With 0, recent logs are kept in memory only.
    pub max_bytes: u64,
    /// How long a log is kept after its attempt has ended.
    #[serde(with = "fields::span")]
    pub max_age: Span,
}

impl Default for ForagerLogs {
    fn default() -> Self {
        Self { max_bytes: 512 << 20, max_age: Span::from_secs(7 * 24 * 3_600) }
    }
}

impl ForagerLogs {
    /// Defaults are not printed, so that 0.1.0 can read the file.
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn retention(self) -> Retention {
        Retention { max_bytes: self.max_bytes, max_age: self.max_age.to_std() }
    }
}
