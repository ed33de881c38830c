//! Attempts that wait for a slot or a lease, in the order of their arrival.
//!
//! A graph's first few prefetched attempts may overtake, so that a small job does not wait for the whole queue of a
//! large one. They take at most every second place, so the wait of the others at most doubles.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Fence, GraphNo, NodeNo};
use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::Assignment;

/// How many queued attempts of one graph may have overtaken others.
const MAX_OVERTAKING: usize = 16;

#[derive(Default)]
pub(super) struct Queue {
    /// The queued attempts by place, each with its monotonic arrival time. Those that have overtaken have odd places.
    waiting: BTreeMap<u64, (Assignment, Duration)>,
    places: BTreeMap<AttemptRef, u64>,
    /// The even place of the latest arrival.
    back: u64,
    /// No attempt overtakes this place or any before it.
    barrier: u64,
}

impl Queue {
    /// Queues an attempt, and returns whether it is new. An attempt that is assigned again keeps its place in the
    /// queue. One that is not prefetched neither overtakes nor is overtaken.
    pub(super) fn insert(&mut self, assign: Assignment, now: Duration, is_prefetched: bool) -> bool {
        let known = self.places.get(&assign.attempt).copied();
        let place = known.unwrap_or_else(|| self.next_place(assign.attempt.graph, is_prefetched));
        self.places.insert(assign.attempt, place);
        let since = self.waiting.get(&place).map_or(now, |(_, since)| *since);
        self.waiting.insert(place, (assign, since)).is_none()
    }

    fn next_place(&mut self, graph: GraphNo, is_prefetched: bool) -> u64 {
        self.back += 2;
        let front = self.waiting.first_key_value().map_or(self.back, |(place, _)| *place);
        let gap = (front.max(self.barrier) + 1) | 1;
        if !is_prefetched {
            self.barrier = self.back;
        } else if gap < self.back && self.may_overtake(graph) {
            self.barrier = gap;
            return gap;
        }
        self.back
    }

    /// Whether the graph has few queued attempts, and none that a new one could overtake.
    fn may_overtake(&self, graph: GraphNo) -> bool {
        let first = AttemptRef { graph, node: NodeNo(0), index: 0, fence: Fence(0) };
        let mut own = self.places.range(first..).take_while(|(attempt, _)| attempt.graph == graph).zip(1..);
        own.all(|((_, place), count)| place % 2 == 1 && count < MAX_OVERTAKING)
    }

    pub(super) fn remove(&mut self, attempt: &AttemptRef) -> Option<Assignment> {
        self.waiting.remove(&self.places.remove(attempt)?).map(|(assign, _)| assign)
    }

    pub(super) fn contains(&self, attempt: &AttemptRef) -> bool {
        self.places.contains_key(attempt)
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Assignment, Duration)> {
        self.waiting.values().map(|(assign, since)| (assign, *since))
    }
}
