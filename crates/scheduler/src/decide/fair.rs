//! The fair order: the next instance of a cost class comes from the graph with the lowest [`Rank`].
//!
//! A subqueue holds the ready instances that the same foragers may run. A decision visits each subqueue that graphs
//! share and a forager has room for, and visits a graph only when it is first in a subqueue that a forager can serve.
//! Graphs that wait for a busy or missing tool therefore cost nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::iter::Peekable;

use antfarm_model::{CostClass, ForagerNo, GraphNo};

use super::placer::Placer;
use super::queue::{ClassQueue, Queue};
use super::unvisited::Unvisited;
use crate::index::{Rank, Shares, SubqueueId};
use crate::state::InstanceId;

/// The first round-robin turn number used within a decision. It exceeds all turn numbers in the index, so a graph that
/// the decision has served goes to the back.
const FIRST_NEW_TURN: u64 = u64::MAX / 2;

type Graphs<'a> = Peekable<Box<dyn Iterator<Item = &'a Rank> + 'a>>;

pub(super) struct FairQueue<'a> {
    shares: &'a Shares,
    class: CostClass,
    unvisited: Unvisited<'a>,
    /// The unvisited graphs of each subqueue.
    subqueues: Vec<(&'a SubqueueId, Graphs<'a>)>,
    /// The first unvisited graph of each subqueue that a forager may be able to serve.
    next_graphs: BinaryHeap<Reverse<(Rank, usize)>>,
    /// The rank and ready instances of each graph that this decision has visited.
    queues: BTreeMap<GraphNo, (Rank, Queue<'a>)>,
    /// The visited graphs that may still have an instance to place.
    active: BTreeSet<Rank>,
    next_turn: u64,
    is_prefetching: bool,
    blocks_prefetching: bool,
}

impl<'a> FairQueue<'a> {
    pub(super) fn new(shares: &'a Shares, placer: &mut Placer<'a>, class: CostClass) -> Self {
        let mut queue = Self {
            shares,
            class,
            unvisited: Unvisited::empty(class),
            subqueues: Vec::new(),
            next_graphs: BinaryHeap::new(),
            queues: BTreeMap::new(),
            active: BTreeSet::new(),
            next_turn: FIRST_NEW_TURN,
            is_prefetching: false,
            blocks_prefetching: false,
        };
        if !placer.has_room_anywhere() {
            return queue;
        }
        let (unvisited, at_once) = Unvisited::of_class(placer, class);
        queue.unvisited = unvisited;
        for subqueue in at_once {
            queue.add(placer, subqueue);
        }
        while queue.unvisited.peek().is_some_and(|next| next.rank.is_none()) {
            queue.add_next(placer);
        }
        // Visit graphs with an `End` in flight right away: they will have fewer open attempts, and so a better rank,
        // than the index shows.
        for graph in placer.permits.graphs_with_ends() {
            queue.visit(placer, graph);
        }
        queue
    }

    fn add_next(&mut self, placer: &mut Placer<'a>) {
        if let Some(subqueue) = self.unvisited.advance(placer) {
            self.add(placer, subqueue);
        }
    }

    fn add(&mut self, placer: &Placer<'a>, subqueue: &'a SubqueueId) {
        if placer.could_place(self.class, subqueue) {
            let graphs: Box<dyn Iterator<Item = &Rank>> = Box::new(self.shares.waiting_in(self.class, subqueue));
            self.subqueues.push((subqueue, graphs.peekable()));
            self.push_next_graph(self.subqueues.len() - 1);
        }
    }

    fn push_next_graph(&mut self, at: usize) {
        self.next_graphs.extend(self.subqueues[at].1.peek().map(|rank| Reverse((**rank, at))));
    }

    /// Visits the unvisited graphs whose rank is better than that of every graph in `active`.
    fn admit(&mut self, placer: &mut Placer<'a>) {
        loop {
            let (active, next) = (self.active.first().copied(), self.next_graphs.peek().map(|next| next.0));
            let best = active.into_iter().chain(next.map(|(rank, _)| rank)).min();
            if self.unvisited.peek().is_some_and(|unvisited| best.is_none() || unvisited.rank < best) {
                self.add_next(placer);
                continue;
            }
            let Some((_, at)) = next.filter(|_| best != active) else { return };
            self.next_graphs.pop();
            if placer.has_place(self.class, self.subqueues[at].0) {
                self.visit_first(placer, at);
            }
        }
    }

    fn visit_first(&mut self, placer: &mut Placer<'a>, at: usize) {
        if let Some(rank) = self.subqueues[at].1.next() {
            self.visit(placer, rank.graph);
            self.push_next_graph(at);
        }
    }

    fn visit(&mut self, placer: &mut Placer<'a>, graph: GraphNo) {
        let known = self.shares.of(self.class, graph).filter(|_| !self.queues.contains_key(&graph));
        let Some((rank, subqueues)) = known else { return };
        let rank = Rank { open: placer.permits.open_in(graph, self.class), ..*rank };
        let mut queue = Queue::of_graph(placer, self.class, graph, subqueues);
        if self.is_prefetching {
            queue.begin_prefetching(placer);
            self.blocks_prefetching |= queue.blocks_prefetching();
        }
        self.queues.insert(graph, (rank, queue));
        self.active.insert(rank);
    }
}

impl<'a> ClassQueue<'a> for FairQueue<'a> {
    fn next(&mut self, placer: &mut Placer<'a>) -> Option<(ForagerNo, InstanceId)> {
        while placer.has_capacity_left(self.class) {
            self.admit(placer);
            if self.blocks_prefetching {
                break;
            }
            let (rank, queue) = self.queues.get_mut(&self.active.pop_first()?.graph)?;
            let next = queue.next(placer);
            self.blocks_prefetching |= queue.blocks_prefetching();
            if next.is_some() {
                (rank.open, rank.turn) = (rank.open + 1, self.next_turn);
                self.next_turn += 1;
                self.active.insert(*rank);
                return next;
            }
        }
        None
    }

    fn begin_prefetching(&mut self, placer: &mut Placer<'a>) {
        self.is_prefetching = true;
        for (rank, queue) in self.queues.values_mut() {
            queue.begin_prefetching(placer);
            self.blocks_prefetching |= queue.blocks_prefetching();
            self.active.insert(*rank);
        }
        self.next_graphs.clear();
        (0..self.subqueues.len()).for_each(|at| self.visit_first(placer, at));
        self.unvisited.begin_prefetching(placer);
        while !self.blocks_prefetching
            && let Some(subqueue) = self.unvisited.next_possible_blocker(placer)
        {
            if let Some(rank) = self.shares.waiting_in(self.class, subqueue).next() {
                self.visit(placer, rank.graph);
            }
        }
    }

    fn blocks_prefetching(&self) -> bool {
        self.blocks_prefetching
    }
}
