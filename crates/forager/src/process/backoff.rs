//! Exponential backoff between kill rounds.

use std::time::Duration;

/// The first delay is short, because a killed process usually exits at once.
const FIRST_DELAY: Duration = Duration::from_millis(2);

/// The maximum delay, which limits the polling of a process that is stuck in the kernel.
const MAX_DELAY: Duration = Duration::from_millis(250);

/// A sequence of delays, each twice as long as the previous one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Backoff(Duration);

impl Backoff {
    pub(crate) fn new() -> Self {
        Self(FIRST_DELAY)
    }

    pub(crate) fn next(&mut self) -> Duration {
        let longer = (self.0 * 2).min(MAX_DELAY);
        std::mem::replace(&mut self.0, longer)
    }
}
