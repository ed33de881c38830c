//! Yields ready instances in order of deadline, then submission, by merging subqueues.
//!
//! A subqueue holds the ready instances that the same foragers may run. A decision costs O(log n) per assignment. It
//! visits a subqueue only when the subqueue's first instance is next and capacity remains. Before prefetching, it
//! also visits those that may wait for a slot.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::iter::Peekable;

use antfarm_model::{CostClass, ForagerNo, GraphNo, NodeNo, Span};

use super::placer::{Place, Placer};
use super::unvisited::Unvisited;
use crate::index::{QueueItem, QueuePosition, SubqueueId};
use crate::state::InstanceId;

/// Once this many subqueues wait for a slot, a decision prefetches nothing instead of searching for the first of them.
const MAX_BLOCKERS: usize = 8;

/// Yields the ready instances of one cost class in assignment order during a decision.
pub(super) trait ClassQueue<'a> {
    /// The next instance that can be placed, with its forager. A subqueue whose foragers are all full leaves the merge.
    fn next(&mut self, placer: &mut Placer<'a>) -> Option<(ForagerNo, InstanceId)>;

    /// Prepares for prefetching: re-adds the subqueues that left the merge because no slot was free.
    fn begin_prefetching(&mut self, placer: &mut Placer<'a>);

    /// Whether further prefetching would overtake an instance that cannot be prefetched and waits for a slot.
    fn blocks_prefetching(&self) -> bool;
}

/// The ready instances of one subqueue.
type Items<'a> = Peekable<Box<dyn Iterator<Item = QueueItem> + 'a>>;

/// The ready instances of one cost class, or of one graph in that class, merged in order from their subqueues.
pub(super) struct Queue<'a> {
    class: CostClass,
    only: Option<GraphNo>,
    /// Subqueues that have not joined the merge yet, ordered by their first instance.
    unmerged: Unvisited<'a>,
    subqueues: Vec<(&'a SubqueueId, Items<'a>)>,
    heads: BinaryHeap<Reverse<(QueueItem, usize)>>,
    /// During prefetching, the subqueues whose next instance cannot be prefetched and waits for a free slot, each
    /// with that instance.
    need_slots: Option<BTreeMap<usize, QueueItem>>,
    /// Whether all that precedes those instances has been prefetched, or has no place.
    is_exhausted: bool,
}

impl<'a> Queue<'a> {
    pub(super) fn of_class(placer: &mut Placer<'a>, class: CostClass) -> Self {
        let (unmerged, at_once) = Unvisited::of_class(placer, class);
        Self::new(placer, class, None, unmerged, at_once)
    }

    pub(super) fn of_graph(
        placer: &mut Placer<'a>,
        class: CostClass,
        graph: GraphNo,
        subqueues: &'a [SubqueueId],
    ) -> Self {
        Self::new(placer, class, Some(graph), Unvisited::empty(class), subqueues)
    }

    fn new(
        placer: &mut Placer<'a>,
        class: CostClass,
        only: Option<GraphNo>,
        unmerged: Unvisited<'a>,
        at_once: impl IntoIterator<Item = &'a SubqueueId>,
    ) -> Self {
        let (subqueues, heads) = (Vec::new(), BinaryHeap::new());
        let mut queue = Self { class, only, unmerged, subqueues, heads, need_slots: None, is_exhausted: false };
        at_once.into_iter().for_each(|subqueue| queue.add(placer, subqueue));
        queue
    }

    /// Adds to the merge each subqueue whose first instance precedes all current heads, while capacity remains.
    fn admit(&mut self, placer: &mut Placer<'a>) {
        while let Some(next) = self.unmerged.peek() {
            let is_next = self.heads.peek().is_none_or(|Reverse((head, _))| next.front < *head);
            if !is_next || !placer.has_capacity_left(self.class) {
                return;
            }
            if let Some(subqueue) = self.unmerged.advance(placer) {
                self.add(placer, subqueue);
            }
        }
    }

    fn add(&mut self, placer: &mut Placer<'a>, subqueue: &'a SubqueueId) {
        if placer.could_place(self.class, subqueue) {
            // Seeks past overdue instances, which stay in the subqueue until their expiry is applied.
            let (in_time, graph) = (placer.now.wall.plus(Span(1)), self.only.unwrap_or(GraphNo(0)));
            self.subqueues.push((subqueue, self.waiting(placer, subqueue, (in_time, graph, NodeNo(0)))));
            self.push_first_head(placer, self.subqueues.len() - 1);
        }
    }

    /// The subqueue's instances from the given position on, except those with an assignment in flight.
    fn waiting(&self, placer: &Placer<'a>, subqueue: &SubqueueId, from: QueuePosition) -> Items<'a> {
        let (ready, in_flight) = (&placer.state.index.ready, placer.in_flight);
        let waits = move |head: &QueueItem| !in_flight.is_assigned(&head.instance);
        let waiting: Box<dyn Iterator<Item = QueueItem> + 'a> = match self.only {
            Some(_) => Box::new(ready.iter_graph(self.class, subqueue, from).filter(waits)),
            None => Box::new(ready.iter_from(self.class, subqueue, from).filter(waits)),
        };
        waiting.peekable()
    }

    fn push_first_head(&mut self, placer: &mut Placer<'a>, at: usize) {
        self.push_head(placer, at);
        let (subqueue, waiting) = &mut self.subqueues[at];
        if let Some(need_slots) = &mut self.need_slots
            && subqueue.size.is_none()
            && let Some(head) = waiting.peek()
            && placer.permits.allow(subqueue)
            && placer.memory.allows(head.instance.graph)
            && placer.would_starve(self.class, subqueue)
        {
            need_slots.insert(at, *head);
        }
    }

    fn push_head(&mut self, placer: &mut Placer<'a>, at: usize) {
        let (subqueue, waiting) = &mut self.subqueues[at];
        let head = waiting.peek().copied();
        if let Some(need_slots) = self.need_slots.as_mut().filter(|_| subqueue.size.is_some()) {
            // Instances with a request are never prefetched. They hold up others only if a slot is all they lack.
            let waits =
                |head: &QueueItem| placer.memory.allows(head.instance.graph) && placer.has_place(self.class, subqueue);
            need_slots.extend(head.filter(waits).map(|head| (at, head)));
            return;
        }
        self.heads.extend(head.map(|head| Reverse((head, at))));
        let Some(need_slots) = &mut self.need_slots else { return };
        if let Some(head) = head
            && placer.memory.allows(head.instance.graph)
            && placer.state.is_never_prefetched(head.instance.graph, head.instance.node)
            && placer.permits.allow(subqueue)
        {
            need_slots.insert(at, head);
        } else {
            need_slots.remove(&at);
        }
    }

    fn place_next(&mut self, placer: &mut Placer<'a>) -> Option<(ForagerNo, InstanceId)> {
        self.admit(placer);
        while let Some(Reverse((head, at))) = self.heads.pop() {
            if self.need_slots.iter().flatten().any(|(_, blocker)| *blocker <= head) {
                return None;
            }
            let subqueue = self.subqueues[at].0;
            let place = if placer.placed_early.contains(&head.instance) {
                Place::SkipInstance
            } else if let Some(early) = placer.place_early(self.class, subqueue, head) {
                self.push_head(placer, at);
                return Some(early);
            } else {
                placer.place_in_turn(self.class, subqueue, head.instance)
            };
            match place {
                Place::At(forager) => {
                    self.subqueues[at].1.next();
                    self.push_head(placer, at);
                    return Some((forager, head.instance));
                }
                Place::SkipInstance => {
                    self.subqueues[at].1.next();
                    self.push_head(placer, at);
                }
                Place::SkipNode => {
                    let InstanceId { graph, node, .. } = head.instance;
                    self.subqueues[at].1 = self.waiting(placer, subqueue, (head.deadline, graph, NodeNo(node.0 + 1)));
                    self.push_head(placer, at);
                }
                Place::SkipGraph => {
                    let end = (head.deadline, head.instance.graph, NodeNo(u32::MAX));
                    self.subqueues[at].1 = self.waiting(placer, subqueue, end);
                    self.push_head(placer, at);
                }
                Place::TooLarge => {
                    let after = (head.deadline, head.instance.graph, NodeNo(head.instance.node.0 + 1));
                    if let Some(next) = placer.next_fitting((self.class, subqueue, self.only), after) {
                        self.subqueues[at].1 = self.waiting(placer, subqueue, next);
                        self.push_head(placer, at);
                    }
                }
                Place::Full if !placer.has_capacity_left(self.class) => return None,
                Place::Full => {}
            }
            if self.blocks_prefetching() {
                return None;
            }
            self.admit(placer);
        }
        None
    }
}

impl<'a> ClassQueue<'a> for Queue<'a> {
    fn next(&mut self, placer: &mut Placer<'a>) -> Option<(ForagerNo, InstanceId)> {
        let next = self.place_next(placer);
        self.is_exhausted = next.is_none();
        next
    }

    fn begin_prefetching(&mut self, placer: &mut Placer<'a>) {
        self.heads.clear();
        (self.need_slots, self.is_exhausted) = (Some(BTreeMap::new()), false);
        (0..self.subqueues.len()).for_each(|subqueue| self.push_first_head(placer, subqueue));
        self.unmerged.begin_prefetching(placer);
        while !self.blocks_prefetching()
            && let Some(subqueue) = self.unmerged.next_possible_blocker(placer)
        {
            self.add(placer, subqueue);
        }
    }

    fn blocks_prefetching(&self) -> bool {
        // The fair order soon gives a waiting graph its slot, so there is no earlier work to prefetch meanwhile.
        let enough = if self.is_exhausted || self.only.is_some() { 1 } else { MAX_BLOCKERS };
        self.need_slots.as_ref().is_some_and(|subqueues| subqueues.len() >= enough)
    }
}
