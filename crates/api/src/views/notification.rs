//! Responses about notifications.

use serde::{Deserialize, Serialize};

/// The outcome of sending a test message to each receiver.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct NotificationTest {
    /// The queen that sent them, with the receivers of its own configuration.
    pub member: u64,
    /// The receivers, in the order of the configuration.
    pub receivers: Vec<ReceiverTest>,
}

/// The outcome for one receiver.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ReceiverTest {
    /// The receiver's name.
    pub name: String,
    /// Why it did not take the message; null if it did.
    pub error: Option<String>,
}
