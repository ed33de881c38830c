//! What only one queen knows about itself, for a debug bundle.

use serde::{Deserialize, Serialize};

/// The responding queen's configuration and recent events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Diagnostics {
    /// The configuration with which the queen started, as TOML, with `***` for the hash of the bootstrap token.
    pub configuration: String,
    /// The latest 5,000 buffered events about graphs and the latest 5,000 others, in log order, as in the event stream.
    pub events: Vec<serde_json::Value>,
}
