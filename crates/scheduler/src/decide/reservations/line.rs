//! Finds the instances with a request that are next in line.
//!
//! In the order of their cost class, each instance claims a group of the foragers that could run it, until all are
//! claimed. It can reserve only one forager, so the size of the groups limits how much of a cluster drains at once.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use antfarm_model::{CostClass, GraphNo, NodeNo, WallTime};

use super::{Host, Planner, Waiting};
use crate::index::{PoolId, QueueItem, Rank, Size, SubqueueId, size_of_request};
use crate::state::Reservation;

/// The number of foragers that an instance claims in a cluster of up to [`MAX_GROUPS`] such groups.
const GROUP: usize = 8;
const MAX_GROUPS: usize = 32;
/// The most instances of one subqueue that are examined.
const MAX_EXAMINED: usize = 4 * MAX_GROUPS;

/// A subqueue's instances with their places in line.
type Line<'a> = Box<dyn Iterator<Item = (Option<Rank>, QueueItem)> + 'a>;

impl<'a> Planner<'a> {
    /// Adds a reservation for each instance of a class that is next in line and fits nowhere.
    pub(super) fn reserve_next(&self, class: CostClass, all: &mut Vec<Reservation>) {
        let unclaimed = RefCell::new(self.foragers.clone());
        let group = GROUP.max(self.foragers.len().div_ceil(MAX_GROUPS));
        let claim = |waiting: &Waiting| {
            unclaimed.borrow_mut().extract_if(.., |host| self.could_run(host, waiting)).take(group).count() > 0
        };
        // A reservation without a forager claims its group in turn, so that it does not delay a more urgent instance.
        let named = all.iter().filter(|one| one.forager.is_some());
        for waiting in named.filter_map(|one| self.waiting(one.instance)).filter(|it| it.class == class) {
            claim(&waiting);
        }
        let mut lines: Vec<_> = (self.state.index.ready.pools(class).sized())
            .flat_map(|pool| self.within_capacity(class, pool))
            .filter(|(front, subqueue)| !self.waits_for_limit(subqueue, front.instance))
            .map(|(_, subqueue)| self.line(class, subqueue, &unclaimed).take(MAX_EXAMINED))
            .collect();
        let mut heads: BinaryHeap<_> =
            lines.iter_mut().enumerate().filter_map(|(at, line)| Some(Reverse((line.next()?, at)))).collect();
        while let Some(Reverse(((_, QueueItem { instance, .. }), at))) =
            heads.pop().filter(|_| !unclaimed.borrow().is_empty())
        {
            let known = all.iter().find(|one| one.instance == instance);
            if known.is_none_or(|known| known.forager.is_none())
                && let Some(waiting) = self.waiting(instance)
                && claim(&waiting)
                && known.is_none()
                && !self.fits_anywhere(&waiting)
            {
                all.push(Reservation { instance, request: waiting.request, since: self.now.elapsed, forager: None });
            }
            heads.extend(lines[at].next().map(|next| Reverse((next, at))));
        }
    }

    /// The subqueues of a pool, with their first instances, in which a request may fit on an empty forager.
    fn within_capacity(&self, class: CostClass, id: &PoolId) -> impl Iterator<Item = (QueueItem, &SubqueueId)> {
        let pool = self.state.index.ready.pools(class).pool(id);
        let mut next = pool.first();
        std::iter::from_fn(move || {
            let (any, _) = pool.member(next?);
            let found = pool.first_fitting(next?, &|size| self.may_hold(&self.foragers, class, any, size))?;
            let (member, after) = pool.member(found);
            next = after;
            Some((found.front, member))
        })
    }

    fn may_hold(&self, hosts: &[Host<'_>], class: CostClass, subqueue: &SubqueueId, size: &Size) -> bool {
        let holds = |host: &Host<'_>| subqueue.size.as_ref().is_some_and(|of| of.may_fit(size, host.capacity));
        hosts.iter().any(|host| holds(host) && self.serves(host, class, subqueue))
    }

    fn fits_anywhere(&self, waiting: &Waiting) -> bool {
        let fits = |host: &Host<'_>| waiting.request.fits(&self.state.spare_for(host.record.no, waiting.id));
        self.foragers.iter().any(|host| fits(host) && self.could_run(host, waiting))
    }

    /// The instances of a subqueue that an unclaimed forager may be able to run, in the configured order.
    fn line<'b>(
        &'b self,
        class: CostClass,
        subqueue: &'b SubqueueId,
        unclaimed: &'b RefCell<Vec<Host<'a>>>,
    ) -> Line<'b> {
        let ready = &self.state.index.ready;
        let fits = move |size: &Size| self.may_hold(&unclaimed.borrow(), class, subqueue, size);
        let instances = move |rank: Option<Rank>| {
            let mut from = (WallTime(0), GraphNo(0), NodeNo(0));
            let nodes = std::iter::from_fn(move || {
                let next = ready.next_fitting((class, subqueue, rank.map(|rank| rank.graph)), from, &fits)?;
                from = (next.0, next.1, NodeNo(next.2.0 + 1));
                Some(next)
            });
            nodes.flat_map(move |at| {
                (ready.iter_from(class, subqueue, at))
                    .take_while(move |item| (item.instance.graph, item.instance.node) == (at.1, at.2))
                    .filter(|item| !self.in_flight.is_assigned(&item.instance))
                    .take_while(move |item| {
                        self.state.request_of(item.instance).is_some_and(|it| fits(&size_of_request(&it)))
                    })
                    .map(move |item| (rank, item))
            })
        };
        let Some(shares) = &self.state.index.shares else { return Box::new(instances(None)) };
        let graphs =
            shares.waiting_in(class, subqueue).take_while(move |_| ready.least(class, subqueue).is_some_and(fits));
        Box::new(graphs.flat_map(move |rank| instances(Some(*rank))))
    }
}
