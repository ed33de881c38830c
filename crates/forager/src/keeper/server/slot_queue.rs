//! Holds the attempts that a forager sent ahead of a free slot, so that a slot need not wait for the forager.
//!
//! All times are on the monotonic clock.

use std::collections::VecDeque;
use std::time::Duration;

use antfarm_protocol::AttemptRef;

use crate::attempt::Start;

/// At most one entry for each of the keeper's attempts, in order of arrival, with the time until which it may wait.
#[derive(Default)]
pub(super) struct SlotQueue(VecDeque<(Box<Start>, Duration)>);

impl SlotQueue {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push(&mut self, start: Box<Start>, until: Duration) {
        self.0.push_back((start, until));
    }

    /// Takes the oldest attempt if a slot is free. `open` counts all attempts that have not ended, also those here.
    pub(super) fn pop(&mut self, open: usize, slots: u32) -> Option<Box<Start>> {
        let has_slot = open < self.0.len() + slots as usize;
        self.0.pop_front_if(|_| has_slot).map(|(start, _)| start)
    }

    /// Takes all attempts if the oldest has waited for too long.
    pub(super) fn take_overdue(&mut self, now: Duration) -> Vec<AttemptRef> {
        if self.0.front().is_none_or(|(_, until)| now < *until) {
            return Vec::new();
        }
        self.0.drain(..).map(|(start, _)| start.attempt).collect()
    }

    /// Returns whether the attempt was queued.
    pub(super) fn remove(&mut self, attempt: AttemptRef) -> bool {
        let at = self.0.iter().position(|(start, _)| start.attempt == attempt);
        at.and_then(|at| self.0.remove(at)).is_some()
    }
}
