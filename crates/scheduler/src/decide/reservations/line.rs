//! Finds the instances with a request that are next in line.
//!
//! In the order of their cost class, each instance claims a group of the foragers that could run it, until all are
//! claimed. It can reserve only one forager, so the size of the groups limits how much of a cluster drains at once.

use std::cell::RefCell;
use std::collections::BTreeMap;

use antfarm_model::{CostClass, GraphNo, NodeNo, WallTime};

use super::{Host, Planner, Waiting};
use crate::index::{Priority, Rank, Size, SubqueueId, size_of_request};
use crate::state::{InstanceId, Reservation};

/// The number of foragers that an instance claims in a cluster of up to [`MAX_GROUPS`] such groups.
const GROUP: usize = 8;
const MAX_GROUPS: usize = 32;
/// The most instances of one subqueue that are examined.
const MAX_EXAMINED: usize = 4 * MAX_GROUPS;

/// A subqueue's instances with their places in line.
type Line<'a> = Box<dyn Iterator<Item = Priority> + 'a>;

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
        for instance in self.in_line(class, &unclaimed) {
            let known = all.iter().find(|one| one.instance == instance);
            if known.is_none_or(|known| known.forager.is_none())
                && let Some(waiting) = self.waiting(instance)
                && claim(&waiting)
                && known.is_none()
                && !self.fits_anywhere(&waiting)
            {
                all.push(Reservation { instance, request: waiting.request, since: self.now.elapsed, forager: None });
            }
        }
    }

    /// The instances that an unclaimed forager may be able to run, in order. A subqueue joins only when its first
    /// instance is reached, so those behind the last claim cost nothing.
    fn in_line<'b>(
        &'b self,
        class: CostClass,
        unclaimed: &'b RefCell<Vec<Host<'a>>>,
    ) -> impl Iterator<Item = InstanceId> {
        let pools = self.state.index.ready.pools(class);
        let mut members: BTreeMap<_, _> =
            pools.sized().map(|id| pools.pool(id)).filter_map(|pool| Some((pool.first()?, pool))).collect();
        let mut lines: BTreeMap<Priority, Line<'b>> = BTreeMap::new();
        let mut advancing: Option<Line<'b>> = None;
        std::iter::from_fn(move || {
            while !unclaimed.borrow().is_empty() {
                lines.extend(advancing.take().and_then(|mut line| Some((line.next()?, line))));
                let is_next = |priority: &Priority| lines.keys().next().is_none_or(|head| priority < head);
                let Some(member) = members.first_entry().filter(|member| is_next(member.key())) else {
                    let (head, line) = lines.pop_first()?;
                    advancing = Some(line);
                    return Some(head.front.instance);
                };
                let (from, pool) = member.remove_entry();
                let (any, _) = pool.member(from);
                let fits = |size: &Size| self.may_hold(&unclaimed.borrow(), class, any, size);
                let Some(found) = pool.first_fitting(from, &fits) else { continue };
                let (subqueue, after) = pool.member(found);
                members.extend(after.map(|after| (after, pool)));
                if !self.waits_for_limit(subqueue, found.front.instance) {
                    advancing = Some(Box::new(self.line(class, subqueue, unclaimed).take(MAX_EXAMINED)));
                }
            }
            None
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
                    .map(move |front| Priority { rank, front })
            })
        };
        let Some(shares) = &self.state.index.shares else { return Box::new(instances(None)) };
        let graphs =
            shares.waiting_in(class, subqueue).take_while(move |_| ready.least(class, subqueue).is_some_and(fits));
        Box::new(graphs.flat_map(move |rank| instances(Some(*rank))))
    }
}
