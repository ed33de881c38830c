//! Places instances that have a request.
//!
//! Zone maps over the foragers' spare resources and over the waiting requests keep both searches near O(log n),
//! however many distinct sizes there are.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, ForagerNo, GraphNo, Placement, Resources};

use super::{Place, Placer};
use crate::decide::reservations::is_assignable;
use crate::index::{Capacity, QueuePosition, Size, Spare, SubqueueId, is_within, size_of_request, upper_bound};
use crate::state::InstanceId;

/// The number of recent sizes without room that a search compares the next one with.
const MAX_MISSES: usize = 8;

/// The most foragers in [`Ledger::freed`].
const MAX_FREED: usize = 64;

/// The resources that are left after the proposals in flight and this decision.
pub(super) struct Ledger {
    /// The unallocated resources of the foragers on which they differ from the state.
    unallocated: BTreeMap<ForagerNo, Resources>,
    spare: Spare,
    /// Some foragers with an `End` in flight, in order, whose entries in `spare` are stale. In a full cluster they have
    /// nearly all the room, and listing them is cheaper than copying parts of the map.
    freed: Vec<(ForagerNo, Size)>,
    /// The instances that this decision has placed on their reserved foragers.
    served: BTreeSet<InstanceId>,
}

/// The reserved instances that fit now.
#[derive(Default)]
pub(in crate::decide) struct Reserved {
    pub(in crate::decide) placed: Vec<(CostClass, ForagerNo, InstanceId)>,
    /// Whether one waits for a slot, which prefetching would keep from it.
    pub(in crate::decide) needs_slot: bool,
}

impl Placer<'_> {
    /// Places up to `budget` instances on their reserved foragers, ahead of the order.
    pub(in crate::decide) fn place_reserved(&mut self, budget: usize) -> Reserved {
        let (state, mut reserved) = (self.state, Reserved::default());
        let allocations = &state.index.allocations;
        let freed = self.freed.keys().filter(|no| allocations.reserved.contains_key(no));
        let foragers: BTreeSet<ForagerNo> = allocations.satisfied.iter().chain(freed).copied().collect();
        for (no, reservation) in foragers.into_iter().filter_map(|no| Some((no, allocations.reserved.get(&no)?))) {
            let (id, request) = (reservation.instance, &reservation.request);
            let waits = reserved.placed.len() < budget
                && is_assignable(state, self.in_flight, self.now, id)
                && self.memory.allows(id.graph);
            let Some(shape) = state.graph(id.graph).filter(|_| waits).map(|graph| &graph.shape) else { continue };
            let (class, subqueue) = (shape.tool(id.node).class, SubqueueId::of(shape, id.graph, id.node));
            if !request.fits(&self.unallocated(self.ledger(), no)) || !self.permits.allow(&subqueue) {
                continue;
            }
            reserved.needs_slot |= !self.has(Capacity::Slot, class, no);
            let usable = self.may_take(class, &subqueue, no).then_some(no);
            if let Place::At(no) = self.choose(class, &subqueue, id, no, usable.into_iter()) {
                self.ledger.get_mut().map(|ledger| ledger.served.insert(id));
                self.memory.take(id.graph);
                self.take_request(class, &subqueue, no, request);
                reserved.placed.push((class, no, id));
            }
        }
        reserved
    }

    pub(super) fn place_request(&mut self, class: CostClass, subqueue: &SubqueueId, id: InstanceId) -> Place {
        let Some(request) = self.state.request_of(id).filter(|_| self.permits.allow(subqueue)) else {
            return Place::Full;
        };
        if self.ledger().served.contains(&id) {
            return Place::SkipInstance;
        }
        let (size, fits) = (size_of_request(&request), |spare: &Resources| request.fits(spare));
        let Some(first) = self.first_fitting(class, subqueue, ForagerNo(0), &size, &fits) else {
            return Place::TooLarge;
        };
        if self.policy == Placement::LeastLoaded {
            self.sort_by_load();
        }
        let (this, size, fits) = (&*self, &size, &fits);
        let after = move |mut last: ForagerNo| {
            std::iter::from_fn(move || {
                last = this.first_fitting(class, subqueue, ForagerNo(last.0.saturating_add(1)), size, fits)?;
                Some(last)
            })
        };
        let in_order = [first].into_iter().chain(after(first));
        let usable = |no: &ForagerNo| fits(&this.spare(this.ledger(), *no)) && this.may_take(class, subqueue, *no);
        let near = self.near_inputs(subqueue, id).filter(usable);
        let place = match (self.policy, self.last) {
            (Placement::Spread, Some(last)) => {
                let in_turn = after(last).chain(in_order.take_while(|no| *no <= last));
                self.choose(class, subqueue, id, first, near.chain(in_turn))
            }
            (Placement::LeastLoaded, _) if subqueue.pin.is_none() => {
                let by_load = self.by_load.iter().map(|(_, no)| *no).filter(usable);
                self.choose(class, subqueue, id, first, near.chain(by_load))
            }
            (_, _) => self.choose(class, subqueue, id, first, near.chain(in_order)),
        };
        if let Place::At(no) = place {
            self.memory.take(id.graph);
            self.take_request(class, subqueue, no, &request);
        }
        place
    }

    /// The first node from `from` on, in one graph or in any, for which a forager may have the resources.
    pub(in crate::decide) fn next_fitting(
        &self,
        (class, subqueue, only): (CostClass, &SubqueueId, Option<GraphNo>),
        from: QueuePosition,
    ) -> Option<QueuePosition> {
        // Most sizes are decided by the last forager that had room, or by a smaller size that fitted nowhere.
        let (room, misses) = (Cell::new(None), RefCell::new(Vec::new()));
        let fits = |size: &Size| {
            if room.get().is_some_and(|room| is_within(size, &room)) {
                return true;
            }
            let mut misses = misses.borrow_mut();
            if misses.iter().rev().take(MAX_MISSES).any(|miss| is_within(miss, size)) {
                return false;
            }
            let found = self.room_for(class, subqueue, size);
            if found.is_some() {
                room.set(found);
            } else {
                misses.push(*size);
            }
            found.is_some()
        };
        self.state.index.ready.next_fitting((class, subqueue, only), from, &fits)
    }

    /// Whether a forager may have the resources for any node of a subqueue.
    pub(super) fn may_fit_any(&self, class: CostClass, subqueue: &SubqueueId) -> bool {
        self.state.index.ready.least(class, subqueue).is_some_and(|size| self.room_for(class, subqueue, size).is_some())
    }

    /// The spare resources of the first forager that may have room for a request of this size.
    pub(in crate::decide) fn room_for(&self, class: CostClass, subqueue: &SubqueueId, size: &Size) -> Option<Size> {
        let room = Cell::new(None);
        let fits = |spare: &Resources| {
            room.set(subqueue.size.as_ref().and_then(|of| of.largest_within(spare)));
            room.get().is_some_and(|room| is_within(size, &room))
        };
        self.first_fitting(class, subqueue, ForagerNo(0), size, &fits).and(room.get())
    }

    /// The first forager from `from` on that may take work of the subqueue, and whose spare resources `fit`. Those
    /// with less than `size` are not considered.
    fn first_fitting(
        &self,
        class: CostClass,
        subqueue: &SubqueueId,
        from: ForagerNo,
        size: &Size,
        fit: &impl Fn(&Resources) -> bool,
    ) -> Option<ForagerNo> {
        let ledger = self.ledger();
        let accepted = |no| self.may_take(class, subqueue, no) && fit(&self.spare(ledger, no));
        if subqueue.pin.is_some() {
            return self.pinned(subqueue).filter(|no| *no >= from && accepted(*no));
        }
        let mut freed =
            ledger.freed.iter().filter(|(no, spare)| is_within(size, spare) && *no >= from).map(|(no, _)| *no);
        let freed = freed.find(|no| accepted(*no));
        let other = ledger.spare.first(from, size, |no| freed.is_some_and(|freed| freed <= no) || accepted(no));
        freed.into_iter().chain(other).min()
    }

    /// Whether a forager has the tool, the labels, the file support and the wanted slot or room.
    fn may_take(&self, class: CostClass, subqueue: &SubqueueId, no: ForagerNo) -> bool {
        self.state.forager(no).is_some_and(|forager| forager.may_use(subqueue.tool))
            && self.meets(no, subqueue)
            && self.has(self.wanted, class, no)
    }

    fn take_request(&mut self, class: CostClass, subqueue: &SubqueueId, no: ForagerNo, request: &Resources) {
        self.permits.take(subqueue);
        self.take(class, no);
        let mut ledger = self.ledger.take().unwrap_or_else(|| self.open_ledger());
        ledger.unallocated.entry(no).or_insert_with(|| self.state.unallocated(no)).subtract(request, 1);
        self.refresh(&mut ledger, no);
        self.ledger = ledger.into();
    }

    fn ledger(&self) -> &Ledger {
        self.ledger.get_or_init(|| self.open_ledger())
    }

    fn open_ledger(&self) -> Ledger {
        let left = |(no, allocated)| Some((no, self.state.forager_capacity(no)?.resources.minus(&allocated)));
        let unallocated: BTreeMap<_, _> = self.in_flight.allocations(self.state).into_iter().filter_map(left).collect();
        let changed: BTreeSet<ForagerNo> = unallocated.keys().chain(self.freed.keys()).copied().collect();
        let freed = self.freed.keys().take(MAX_FREED).map(|no| (*no, Size::default())).collect();
        let mut ledger =
            Ledger { unallocated, freed, spare: self.state.index.allocations.spare.clone(), served: BTreeSet::new() };
        for no in changed {
            self.refresh(&mut ledger, no);
        }
        ledger
    }

    fn refresh(&self, ledger: &mut Ledger, no: ForagerNo) {
        if let Ok(at) = ledger.freed.binary_search_by_key(&no, |(no, _)| *no) {
            ledger.freed[at].1 = upper_bound(&self.spare(ledger, no));
            return;
        }
        let Some(forager) = self.state.forager(no) else { return };
        let delta = self.open_delta(no);
        let has_room = CostClass::ALL.into_iter().any(|class| forager.room(class, &delta) > 0);
        let spare = has_room.then(|| self.spare(ledger, no));
        ledger.spare.set(no, spare.as_ref());
    }

    fn unallocated(&self, ledger: &Ledger, no: ForagerNo) -> Resources {
        ledger.unallocated.get(&no).cloned().unwrap_or_else(|| self.state.unallocated(no))
    }

    /// What a forager has neither allocated nor reserved.
    fn spare(&self, ledger: &Ledger, no: ForagerNo) -> Resources {
        let mut spare = self.unallocated(ledger, no);
        if let Some(reservation) = self.state.index.allocations.reserved.get(&no)
            && !ledger.served.contains(&reservation.instance)
            && !self.in_flight.is_assigned(&reservation.instance)
        {
            spare.subtract(&reservation.request, 1);
        }
        spare
    }
}
