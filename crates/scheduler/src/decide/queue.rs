//! Ready instances in order of deadline, then submission.
//!
//! A lane holds the instances that the same foragers may run. A decision costs O(log n) per assignment. It visits a
//! lane only when the lane's first instance is next and capacity remains. Before prefetching, it visits all unthrottled
//! lanes once.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::iter::Peekable;

use antfarm_model::{CostClass, ForagerNo, GraphNo, NodeNo, Span, WallTime};

use super::placer::{Place, Placer};
use crate::index::{Head, Lane};
use crate::state::InstanceId;

/// Yields the ready instances of one cost class in assignment order during a decision.
pub(super) trait ClassQueue<'a> {
    /// The next instance that can be placed, and where. A lane whose foragers are all full leaves the queue.
    fn next(&mut self, placer: &mut Placer<'a>) -> Option<(ForagerNo, InstanceId)>;

    /// Prepares for prefetching: re-adds the lanes that left the queue because no slot was free.
    fn enter_again(&mut self, placer: &mut Placer<'a>);

    /// Whether the next instance of some lane cannot be prefetched and waits for a slot.
    fn blocks_prefetching(&self) -> bool;
}

/// The ready instances of one lane.
type Waiting<'a> = Peekable<Box<dyn Iterator<Item = Head> + 'a>>;

/// The lanes of a class, with the first instance of each.
type Fronts<'a> = Peekable<Box<dyn Iterator<Item = (&'a Head, &'a Lane)> + 'a>>;

/// The ready instances of one class, or of one graph in it, merged from their lanes in order.
pub(super) struct Queue<'a> {
    class: CostClass,
    only: Option<GraphNo>,
    /// Lanes that have not joined the merge yet, ordered by their first instance.
    behind: Fronts<'a>,
    lanes: Vec<(&'a Lane, Waiting<'a>)>,
    heads: BinaryHeap<Reverse<(Head, usize)>>,
    /// During prefetching: the lanes whose next instance waits only for a slot.
    need_slots: Option<BTreeSet<usize>>,
}

impl<'a> Queue<'a> {
    pub(super) fn of_class(placer: &mut Placer<'a>, class: CostClass) -> Self {
        let fronts = Box::new(placer.state.index.ready.lanes(class));
        let released = placer.permits.released_lanes(class);
        Self::new(placer, class, None, fronts, released)
    }

    pub(super) fn of_graph(placer: &mut Placer<'a>, class: CostClass, graph: GraphNo, lanes: &'a [Lane]) -> Self {
        Self::new(placer, class, Some(graph), Box::new(std::iter::empty()), lanes)
    }

    fn new(
        placer: &mut Placer<'a>,
        class: CostClass,
        only: Option<GraphNo>,
        fronts: Box<dyn Iterator<Item = (&'a Head, &'a Lane)> + 'a>,
        at_once: impl IntoIterator<Item = &'a Lane>,
    ) -> Self {
        let (behind, lanes, heads) = (fronts.peekable(), Vec::new(), BinaryHeap::new());
        let mut queue = Self { class, only, behind, lanes, heads, need_slots: None };
        at_once.into_iter().for_each(|lane| queue.add(placer, lane));
        queue
    }

    /// Adds to the merge each lane whose first instance precedes all current heads, while capacity remains.
    fn admit(&mut self, placer: &mut Placer<'a>) {
        while let Some(&(front, lane)) = self.behind.peek() {
            let is_next = self.heads.peek().is_none_or(|Reverse((head, _))| front < head);
            if !is_next || !placer.has_left(self.class) {
                return;
            }
            self.behind.next();
            self.add(placer, lane);
        }
    }

    fn add(&mut self, placer: &mut Placer<'a>, lane: &'a Lane) {
        if placer.could_place(self.class, lane) {
            // Seeks past overdue instances, which stay in the lane until their expiry is applied.
            let (in_time, graph) = (placer.now.wall.plus(Span(1)), self.only.unwrap_or(GraphNo(0)));
            self.lanes.push((lane, self.waiting(placer, lane, in_time, graph, NodeNo(0))));
            self.enter_first(placer, self.lanes.len() - 1);
        }
    }

    /// The lane's instances from the given position on, except those with an assignment in flight.
    fn waiting(
        &self,
        placer: &Placer<'a>,
        lane: &Lane,
        deadline: WallTime,
        graph: GraphNo,
        node: NodeNo,
    ) -> Waiting<'a> {
        let (ready, in_flight) = (&placer.state.index.ready, placer.in_flight);
        let waits = move |head: &Head| !in_flight.is_assigned(&head.instance);
        let waiting: Box<dyn Iterator<Item = Head> + 'a> = match self.only {
            Some(_) => Box::new(ready.walk_graph(self.class, lane, deadline, graph, node).filter(waits)),
            None => Box::new(ready.walk_from(self.class, lane, deadline, graph, node).filter(waits)),
        };
        waiting.peekable()
    }

    fn enter_first(&mut self, placer: &mut Placer<'a>, at: usize) {
        self.enter(placer, at);
        let (lane, waiting) = &mut self.lanes[at];
        if let Some(need_slots) = &mut self.need_slots
            && waiting.peek().is_some()
            && placer.permits.allow(lane)
            && placer.is_crowded_out(self.class, lane)
        {
            need_slots.insert(at);
        }
    }

    fn enter(&mut self, placer: &mut Placer<'a>, at: usize) {
        let (lane, waiting) = &mut self.lanes[at];
        let head = waiting.peek().copied();
        self.heads.extend(head.map(|head| Reverse((head, at))));
        let Some(need_slots) = &mut self.need_slots else { return };
        let needs_slot = head.is_some_and(|head| placer.state.needs_slot(head.instance.graph, head.instance.node));
        if needs_slot && placer.permits.allow(lane) {
            need_slots.insert(at);
        } else {
            need_slots.remove(&at);
        }
    }
}

impl<'a> ClassQueue<'a> for Queue<'a> {
    fn next(&mut self, placer: &mut Placer<'a>) -> Option<(ForagerNo, InstanceId)> {
        self.admit(placer);
        while let Some(Reverse((head, at))) = self.heads.pop() {
            let lane = self.lanes[at].0;
            match placer.place(self.class, lane, head.instance) {
                Place::At(forager) => {
                    self.lanes[at].1.next();
                    self.enter(placer, at);
                    return Some((forager, head.instance));
                }
                Place::NotThisOne => {
                    self.lanes[at].1.next();
                    self.enter(placer, at);
                }
                Place::NotThisNode => {
                    let InstanceId { graph, node, .. } = head.instance;
                    self.lanes[at].1 = self.waiting(placer, lane, head.deadline, graph, NodeNo(node.0 + 1));
                    self.enter(placer, at);
                }
                Place::Full if !placer.has_left(self.class) => return None,
                Place::Full => {}
            }
            if self.blocks_prefetching() {
                return None;
            }
            self.admit(placer);
        }
        None
    }

    fn enter_again(&mut self, placer: &mut Placer<'a>) {
        self.heads.clear();
        self.need_slots = Some(BTreeSet::new());
        (0..self.lanes.len()).for_each(|lane| self.enter_first(placer, lane));
        while let Some((_, lane)) = self.behind.next() {
            self.add(placer, lane);
        }
    }

    fn blocks_prefetching(&self) -> bool {
        self.need_slots.as_ref().is_some_and(|lanes| !lanes.is_empty())
    }
}
