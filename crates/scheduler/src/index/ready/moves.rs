//! Moves the ready-queue buckets of paused, resumed and stopped graphs, a bounded number per entry.
//!
//! A graph can have a bucket for every node. `apply` never reads the queues, so replicas need not agree on a move's
//! progress.

use std::collections::btree_map::Entry;

use antfarm_model::GraphNo;

use super::{Bucket, BucketKey, FIRST_KEY, ReadyQueues};
use crate::collections::Garbage;

/// The pending operation on a graph's buckets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Park,
    Attach,
    Discard,
}

impl ReadyQueues {
    /// Hides the ready instances of a graph.
    pub(crate) fn pause(&mut self, graph: GraphNo) {
        self.parked.entry(graph).or_default();
        self.moves.insert(graph, Move::Park);
    }

    /// Undoes [`ReadyQueues::pause`].
    pub(crate) fn resume(&mut self, graph: GraphNo) {
        self.moves.insert(graph, Move::Attach);
    }

    /// Starts discarding the ready instances of a graph.
    pub(crate) fn remove(&mut self, graph: GraphNo) {
        if self.parked.contains_key(&graph) || self.first_attached(graph).is_some() {
            self.moves.insert(graph, Move::Discard);
        }
    }

    /// Completes [`ReadyQueues::remove`] at once, so that the graph can have ready instances again.
    pub(crate) fn finish_removal(&mut self, graph: GraphNo, garbage: &mut Garbage) {
        while self.move_one(graph, Move::Discard, garbage).is_some() {}
        self.moves.remove(&graph);
        self.parked.remove(&graph);
    }

    pub(crate) fn is_moving(&self) -> bool {
        !self.moves.is_empty()
    }

    /// Whether the graph's buckets that are still in the subqueues must be ignored.
    pub(super) fn is_hidden(&self, graph: GraphNo) -> bool {
        matches!(self.moves.get(&graph), Some(Move::Park | Move::Discard))
    }

    /// Moves up to `limit` buckets, round robin between graphs.
    pub(crate) fn advance(&mut self, limit: usize, garbage: &mut Garbage) {
        let mut from = GraphNo(0);
        for _ in 0..limit {
            let Some((&graph, &action)) = self.moves.range(from..).chain(&self.moves).next() else { return };
            if self.move_one(graph, action, garbage).is_none() {
                self.moves.remove(&graph);
                if action != Move::Park {
                    self.parked.remove(&graph);
                }
            }
            from = GraphNo(graph.0 + 1);
        }
    }

    fn move_one(&mut self, graph: GraphNo, action: Move, garbage: &mut Garbage) -> Option<()> {
        match action {
            Move::Park => {
                let (key, bucket) = self.detach(graph)?;
                self.parked.entry(graph).or_default().insert(key, bucket);
            }
            Move::Attach => {
                let (key, bucket) = self.parked.get_mut(&graph)?.pop_first()?;
                self.attach(graph, key, bucket);
            }
            Move::Discard => {
                let (_, bucket) = self.detach(graph).or_else(|| self.parked.get_mut(&graph)?.pop_first())?;
                garbage.discard(bucket.ranges.len(), bucket);
            }
        }
        Some(())
    }

    fn first_attached(&self, graph: GraphNo) -> Option<&(GraphNo, BucketKey)> {
        self.of_graph.range((graph, FIRST_KEY)..).next().filter(|(of, _)| *of == graph)
    }

    fn detach(&mut self, graph: GraphNo) -> Option<(BucketKey, Bucket)> {
        let place = self.first_attached(graph)?.clone();
        self.of_graph.remove(&place);
        self.changed.push(graph);
        let (class, subqueue, deadline) = &place.1;
        let Entry::Occupied(bucket) = self.classes[*class].bucket(subqueue, (*deadline, graph)) else { return None };
        let bucket = bucket.remove();
        self.counts[*class] -= bucket.size;
        Some((place.1, bucket))
    }
}
