//! Exponential backoff between kill rounds.

use std::time::Duration;

/// The first delay is short, because a killed process usually exits at once.
const FIRST: Duration = Duration::from_millis(2);

/// The maximum delay, which limits the polling of a process that is stuck in the kernel.
const LONGEST: Duration = Duration::from_millis(250);

/// A sequence of delays, each twice as long as the previous one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pauses(Duration);

impl Pauses {
    pub(crate) fn new() -> Self {
        Self(FIRST)
    }

    pub(crate) fn next(&mut self) -> Duration {
        let longer = (self.0 * 2).min(LONGEST);
        std::mem::replace(&mut self.0, longer)
    }
}
