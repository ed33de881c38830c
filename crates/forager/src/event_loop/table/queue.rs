//! Attempts that wait for a slot or a lease, in the order of their arrival.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_protocol::{Assign, AttemptRef};

#[derive(Default)]
pub(super) struct Queue {
    /// The queued attempts by arrival number, each with its monotonic arrival time.
    waiting: BTreeMap<u64, (Assign, Duration)>,
    numbers: BTreeMap<AttemptRef, u64>,
    next: u64,
}

impl Queue {
    /// Queues an attempt, and returns whether it is new. An attempt that is assigned again keeps its place in the
    /// queue.
    pub(super) fn insert(&mut self, assign: Assign, now: Duration) -> bool {
        self.next += 1;
        let number = *self.numbers.entry(assign.attempt).or_insert(self.next);
        let since = self.waiting.get(&number).map_or(now, |(_, since)| *since);
        self.waiting.insert(number, (assign, since)).is_none()
    }

    pub(super) fn remove(&mut self, attempt: &AttemptRef) -> Option<Assign> {
        self.waiting.remove(&self.numbers.remove(attempt)?).map(|(assign, _)| assign)
    }

    pub(super) fn contains(&self, attempt: &AttemptRef) -> bool {
        self.numbers.contains_key(attempt)
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Assign, Duration)> {
        self.waiting.values().map(|(assign, since)| (assign, *since))
    }
}
