//! Yields the subqueues that a decision must look at, in order, and skips the pools that it cannot serve.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, btree_map};
use std::iter::Peekable;
use std::sync::Arc;

use antfarm_model::CostClass;

use super::placer::Placer;
use crate::index::{Cap, Pool, PoolId, Priority, SubqueueId};

/// The subqueues of a cost class that a decision has not looked at yet.
pub(super) struct Unvisited<'a> {
    class: CostClass,
    /// The open pools that have no cursor yet.
    pools: Peekable<btree_map::Iter<'a, Priority, Arc<PoolId>>>,
    cursors: Vec<Cursor<'a>>,
    /// The next member of each cursor whose pool may still have a place.
    heads: BinaryHeap<Reverse<(Priority, usize)>>,
    /// The members with requests that were yielded. Prefetching reads their pools again, for those that were skipped.
    sized: BTreeSet<Priority>,
    /// The number of cursors that `next_possible_blocker` is done with.
    checked: usize,
}

struct Cursor<'a> {
    id: &'a PoolId,
    pool: &'a Pool,
    next: Option<Priority>,
}

impl<'a> Unvisited<'a> {
    pub(super) fn empty(class: CostClass) -> Self {
        let (cursors, heads, sized, checked) = Default::default();
        Self { class, pools: btree_map::Iter::default().peekable(), cursors, heads, sized, checked }
    }

    /// Also returns the subqueues that must be visited at once, because no open pool lists them.
    pub(super) fn of_class(placer: &Placer<'a>, class: CostClass) -> (Self, Vec<&'a SubqueueId>) {
        let (index, mut unvisited) = (&placer.state.index, Self::empty(class));
        let tools = placer.permits.released_tools();
        let mut at_once: Vec<_> = placer.permits.released_subqueues(class).collect();
        if placer.is_exhaustive {
            at_once.extend(index.ready.subqueues(class).filter(|it| {
                (!index.throttle.holds_tool(it.tool) || tools.contains(&it.tool))
                    && it.capped.is_none_or(|graph| !index.throttle.holds_graph(graph))
            }));
            return (unvisited, at_once);
        }
        let pools = index.ready.pools(class);
        unvisited.pools = pools.open().iter().peekable();
        for id in tools.into_iter().flat_map(|tool| pools.of_tool(tool)).filter(|id| id.cap != Cap::Reached) {
            unvisited.open(placer, id);
        }
        (unvisited, at_once)
    }

    /// A lower bound on the priority of the next subqueue.
    pub(super) fn peek(&mut self) -> Option<Priority> {
        let head = self.heads.peek().map(|Reverse((priority, _))| *priority);
        head.into_iter().chain(self.pools.peek().map(|(priority, _)| **priority)).min()
    }

    /// Makes progress at the priority that [`peek`](Self::peek) returns. Returns a subqueue if one must be visited now.
    pub(super) fn advance(&mut self, placer: &mut Placer<'a>) -> Option<&'a SubqueueId> {
        let first = self.peek()?;
        if self.pools.peek().is_some_and(|(priority, _)| **priority == first) {
            while self.pools.next().is_some_and(|(_, id)| !self.open(placer, id)) {}
            if self.heads.peek().is_none_or(|Reverse((head, _))| *head != first) {
                return None;
            }
        }
        let Reverse((_, at)) = self.heads.pop()?;
        if awaits_old_leases(placer, self.cursors[at].id) {
            return None;
        }
        let placeable = self.first_placeable(placer, at, first)?;
        self.cursors[at].next = Some(placeable);
        let subqueue = if placeable == first { self.take(at, first) } else { None };
        self.heads.extend(self.cursors[at].next.map(|next| Reverse((next, at))));
        subqueue
    }

    /// Prepares for prefetching. The caller must then exhaust [`Self::next_possible_blocker`], or stop prefetching.
    pub(super) fn begin_prefetching(&mut self, placer: &Placer<'a>) {
        while let Some((_, id)) = self.pools.next() {
            self.open(placer, id);
        }
        self.heads.clear();
        for cursor in self.cursors.iter_mut().filter(|cursor| cursor.id.size.is_some()) {
            cursor.next = cursor.pool.first();
        }
    }

    /// The next subqueue, in any order, that may wait for a slot. [`Self::advance`] yields the others.
    pub(super) fn next_possible_blocker(&mut self, placer: &mut Placer<'a>) -> Option<&'a SubqueueId> {
        loop {
            let at = self.checked;
            let Cursor { id, pool, next } = *self.cursors.get(at)?;
            let blocker = next.and_then(|next| match id.cap {
                Cap::Below { may_be_irrevocable, .. } if id.size.is_none() => {
                    let may_block = may_be_irrevocable
                        || placer.state.has_rate(id.tool)
                        || placer.would_starve(self.class, pool.member(next).0);
                    self.heads.extend((!may_block).then_some(Reverse((next, at))));
                    (may_block && placer.permits.allow_tool(id.tool)).then_some(next)
                }
                Cap::None | Cap::Below { .. } | Cap::Reached => self.first_placeable(placer, at, next),
            });
            match blocker.map(|priority| self.take(at, priority)) {
                Some(Some(subqueue)) => return Some(subqueue),
                Some(None) => {}
                None => self.checked += 1,
            }
        }
    }

    /// Adds a cursor for a pool, unless all its foragers are full. Returns whether it did.
    fn open(&mut self, placer: &Placer<'a>, id: &'a PoolId) -> bool {
        let has_room = placer.could_serve(self.class, id);
        if has_room {
            let pool = placer.state.index.ready.pools(self.class).pool(id);
            self.heads.extend(pool.first().map(|first| Reverse((first, self.cursors.len()))));
            self.cursors.push(Cursor { id, pool, next: pool.first() });
        }
        has_room
    }

    /// The first member of a pool, from `from` on, that may have a place. Members that graphs share are not tested:
    /// they are few, and the fair order needs all of them.
    fn first_placeable(&self, placer: &mut Placer<'a>, at: usize, from: Priority) -> Option<Priority> {
        let Cursor { id, pool, .. } = self.cursors[at];
        if id.cap == Cap::None {
            return Some(from);
        }
        let (member, _) = pool.member(from);
        if !placer.permits.allow_tool(id.tool) {
            None
        } else if id.size.is_some() {
            pool.first_fitting(from, &|size| placer.room_for(self.class, member, size).is_some())
        } else {
            placer.first_forager(self.class, member).map(|_| from)
        }
    }

    /// Moves a cursor past a member. Returns that member, unless it was yielded before.
    fn take(&mut self, at: usize, priority: Priority) -> Option<&'a SubqueueId> {
        let cursor = &mut self.cursors[at];
        let (member, next) = cursor.pool.member(priority);
        cursor.next = next;
        (cursor.id.size.is_none() || self.sized.insert(priority)).then_some(member)
    }
}

/// Whether all members of the pool wait for the leases of the cluster before a restore.
fn awaits_old_leases(placer: &Placer<'_>, id: &PoolId) -> bool {
    let Cap::Below { restore_grace: Some(grace), .. } = id.cap else { return false };
    placer.state.core.counts_lingering() && placer.state.previous_cluster_wait(grace, placer.now.elapsed).is_some()
}
