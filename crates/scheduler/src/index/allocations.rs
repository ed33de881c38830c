//! What is allocated, reserved and left of each forager's capacity.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, ForagerNo, Resources};
use antfarm_planted::{Bug, planted};

use super::size::{DIMENSIONS, Size, upper_bound};
use crate::collections::{ZoneMap, of_map};
use crate::state::{CLASSES, ForagerRecord, ForagerState, Reservation};

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Allocations {
    /// The sum of the requests of each forager's open attempts, unless it is zero.
    allocated: BTreeMap<ForagerNo, Resources>,
    /// The reservation that names each forager.
    pub(crate) reserved: BTreeMap<ForagerNo, Reservation>,
    /// The foragers on which the reserved instance fits now.
    pub(crate) satisfied: BTreeSet<ForagerNo>,
    pub(crate) spare: Spare,
}

/// The ready foragers that have a slot or prefetch room, with the resources that are neither allocated nor reserved.
/// The amounts are inverted, so that the map's minimum is their maximum.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Spare(ZoneMap<ForagerNo, { DIMENSIONS + STEPS.len() }>);

/// Amounts of CPUs, in thousandths. After its size, a forager's entry repeats its memory for each one that it has to
/// spare. A search thus ignores the memory of foragers with too few CPUs.
const STEPS: [u64; 6] = [500, 1_000, 1_500, 2_000, 4_000, 8_000];

impl Allocations {
    pub(crate) fn allocated(&self, forager: ForagerNo) -> Resources {
        self.allocated.get(&forager).cloned().unwrap_or_default()
    }

    /// A forager's capacity without what is allocated.
    pub(crate) fn unallocated(&self, forager: &ForagerRecord) -> Option<Resources> {
        let capacity = &forager.capacity.as_ref()?.resources;
        let allocated = self.allocated.get(&forager.no).filter(|_| !planted(Bug::CapacityNotChecked));
        Some(allocated.map_or_else(|| capacity.clone(), |allocated| capacity.minus(allocated)))
    }

    pub(crate) fn allocate(&mut self, forager: ForagerNo, request: &Resources, attempts: u32) {
        self.allocated.entry(forager).or_default().add(request, attempts);
    }

    pub(crate) fn release(&mut self, forager: ForagerNo, request: &Resources, attempts: u32) {
        let allocated = self.allocated.entry(forager).or_default();
        allocated.subtract(request, attempts);
        if allocated.is_empty() {
            self.allocated.remove(&forager);
        }
    }

    /// Indexes the reservations, and returns the foragers that must be refreshed.
    pub(crate) fn set_reservations(&mut self, all: &[Reservation]) -> Vec<ForagerNo> {
        let reserved = all.iter().filter_map(|one| Some((one.forager?, one.clone()))).collect();
        let before = std::mem::replace(&mut self.reserved, reserved);
        before
            .keys()
            .chain(self.reserved.keys())
            .filter(|no| before.get(no) != self.reserved.get(no))
            .copied()
            .collect()
    }

    pub(super) fn refresh(&mut self, forager: &ForagerRecord) {
        let mut spare = self.unallocated(forager).filter(|_| forager.state() == ForagerState::Ready);
        self.satisfied.remove(&forager.no);
        if let (Some(spare), Some(reservation)) = (&mut spare, self.reserved.get(&forager.no)) {
            self.satisfied.extend(reservation.request.fits(spare).then_some(forager.no));
            spare.subtract(&reservation.request, 1);
        }
        let has_room = || CostClass::ALL.into_iter().any(|class| forager.room(class, &[0; CLASSES]) > 0);
        self.spare.set(forager.no, spare.as_ref().filter(|_| has_room()));
    }

    pub(crate) fn remove(&mut self, forager: ForagerNo) {
        self.satisfied.remove(&forager);
        self.spare.set(forager, None);
    }

    pub(super) fn bytes(&self) -> usize {
        of_map(&self.allocated) + of_map(&self.reserved)
    }
}

impl Spare {
    pub(crate) fn set(&mut self, forager: ForagerNo, spare: Option<&Resources>) {
        let entry = |size @ [cpus, memory, ..]: Size| {
            std::array::from_fn(|at| {
                !size.get(at).copied().unwrap_or_else(|| if cpus >= STEPS[at - DIMENSIONS] { memory } else { 0 })
            })
        };
        self.0.set(forager, spare.map(upper_bound).map(entry));
    }

    /// The first forager from `from` on that may have `size` to spare and is `accepted`.
    pub(crate) fn first(
        &self,
        from: ForagerNo,
        size: &Size,
        accepted: impl Fn(ForagerNo) -> bool,
    ) -> Option<ForagerNo> {
        let [cpus, memory, ..] = *size;
        let step = STEPS.iter().rposition(|step| cpus >= *step).map_or(1, |at| DIMENSIONS + at);
        let has_size =
            |entry: &[u64; _]| memory <= !entry[step] && size.iter().zip(entry).all(|(amount, has)| *amount <= !has);
        self.0.find_map(from, &has_size, &|no| accepted(no).then_some(no))
    }
}
