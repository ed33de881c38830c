//! Requests to stop a running attempt.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

/// A request to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stop {
    /// How long a program has between SIGTERM and SIGKILL.
    pub(crate) grace: Duration,
    pub(crate) cause: StopCause,
}

/// Why an attempt is stopped. This is sent to the keeper, so variants may only be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StopCause {
    /// The leader cancelled it.
    Cancelled,
    /// The lease has expired, or the forager is shutting down.
    Interrupted,
}

/// Delivers a stop request to a built-in tool.
#[derive(Debug)]
pub(crate) struct StopSignal(oneshot::Receiver<StopCause>);

impl StopSignal {
    pub(crate) fn new(receiver: oneshot::Receiver<StopCause>) -> Self {
        Self(receiver)
    }

    /// Waits for a stop request. A dropped sender counts as an interruption.
    pub(crate) async fn wait(&mut self) -> StopCause {
        (&mut self.0).await.unwrap_or(StopCause::Interrupted)
    }
}
