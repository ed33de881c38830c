//! Chooses the forager for an instance.
//!
//! `registry_order` and `spread` take O(log n) for each assignment. `least_loaded` also sorts the foragers that have
//! room, once per decision. A node's labels and secrets are compared with those of each forager that has the tool and
//! capacity. A node with `near_inputs` first tries the foragers of a bounded number of its producers.

mod near_inputs;
mod resources;
mod skips;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, ForagerNo, Placement, ToolNo};

use super::Now;
use super::in_flight::InFlight;
use super::liveness::Liveness;
use super::permits::Permits;
use super::room::Reserver;
use crate::index::{Capacity, PoolId, SubqueueId};
use crate::machine::State;
use crate::state::{CLASSES, ClosedAttempt, Ending, Forager, InstanceId, Requirements};

const NO_FORAGER: ForagerNo = ForagerNo(u32::MAX);

pub(super) enum Place {
    At(ForagerNo),
    /// This instance cannot be placed, but others in its subqueue might be.
    SkipInstance,
    /// No instance of this node can be placed, for example because all free foragers rejected the node. Other nodes in
    /// the subqueue might be.
    SkipNode,
    /// No instance of this graph can be placed.
    SkipGraph,
    /// No forager has the resources for this node, but one may have them for a smaller node in the subqueue.
    TooLarge,
    /// No instance in this subqueue can be placed.
    Full,
}

/// What an instance needs from a forager: a cost class, optionally a tool, and its other requirements.
type Demand = (CostClass, Option<ToolNo>, Requirements);

/// Tracks the remaining slots and prefetch room during one decision.
pub(super) struct Placer<'a> {
    pub(super) state: &'a State,
    pub(super) in_flight: &'a InFlight,
    pub(super) now: Now,
    pub(super) permits: Permits<'a>,
    pub(super) memory: Reserver<'a>,
    /// Whether to ignore the pools and visit every subqueue, which only tests do.
    pub(super) is_exhaustive: bool,
    liveness: &'a Liveness,
    /// Foragers for which this decision proposes `Suspect`, `Trust` or `Lose`. They get no work.
    liveness_changes: &'a BTreeSet<ForagerNo>,
    /// Open attempts with an `End` in flight. They will be closed before the new assignments are applied.
    freed: BTreeMap<ForagerNo, [u32; CLASSES]>,
    /// Whether slots or prefetch room are being allocated.
    wanted: Capacity,
    /// The pending change in each forager's number of open attempts, per class.
    open_delta: BTreeMap<ForagerNo, [i64; CLASSES]>,
    /// For each `Demand`, the first forager that may still have capacity. This cursor only moves forward.
    first: BTreeMap<Demand, ForagerNo>,
    policy: Placement,
    /// For `spread`: the forager that got the last instance.
    last: Option<ForagerNo>,
    /// For `least_loaded`: the foragers with spare capacity, ordered by load. Built on first use.
    by_load: BTreeSet<(i64, ForagerNo)>,
    /// Built on first use.
    ledger: OnceCell<resources::Ledger>,
    skips: skips::Skips,
    /// The instances that this decision has placed ahead of their turn.
    pub(super) placed_early: BTreeSet<InstanceId>,
}

impl<'a> Placer<'a> {
    /// Creates a placer that allocates free slots.
    pub(super) fn new(
        state: &'a State,
        in_flight: &'a InFlight,
        now: Now,
        liveness: &'a Liveness,
        liveness_changes: &'a BTreeSet<ForagerNo>,
    ) -> Self {
        Self {
            state,
            in_flight,
            now,
            permits: Permits::new(state, in_flight, now.elapsed),
            memory: Reserver::new(state, in_flight),
            is_exhaustive: false,
            liveness,
            liveness_changes,
            freed: in_flight.freed(state),
            wanted: Capacity::Slot,
            open_delta: BTreeMap::new(),
            first: BTreeMap::new(),
            policy: state.settings().map_or_default(|settings| settings.placement),
            last: in_flight.last_assigned().or(state.index.last_assigned),
            by_load: BTreeSet::new(),
            ledger: OnceCell::new(),
            skips: skips::Skips::default(),
            placed_early: BTreeSet::new(),
        }
    }

    /// Switches between allocating slots and allocating prefetch room.
    pub(super) fn set_wanted(&mut self, wanted: Capacity) {
        self.wanted = wanted;
        self.first.clear();
        self.skips = skips::Skips::default();
    }

    /// Whether any forager has the wanted capacity left in this class, for any tool.
    pub(super) fn has_capacity_left(&mut self, class: CostClass) -> bool {
        self.first_for((class, None, Requirements::NONE)).is_some()
    }

    /// Whether any forager may have a free slot or prefetch room, in any class.
    pub(super) fn has_room_anywhere(&self) -> bool {
        CostClass::ALL
            .into_iter()
            .any(|class| self.candidates(Capacity::Room, class, None, ForagerNo(0)).next().is_some())
    }

    /// Whether any forager may have a free slot or prefetch room for the subqueue at any point in this decision.
    pub(super) fn could_place(&self, class: CostClass, subqueue: &SubqueueId) -> bool {
        let meets = |no| self.meets(no, subqueue);
        match &subqueue.pin {
            Some(_) => self.pinned(subqueue).is_some_and(|no| self.has(Capacity::Room, class, no)),
            None => self.candidates(Capacity::Room, class, Some(subqueue.tool), ForagerNo(0)).any(meets),
        }
    }

    /// Like [`Self::could_place`], for all subqueues of a pool.
    pub(super) fn could_serve(&self, class: CostClass, PoolId { tool, foragers, .. }: &PoolId) -> bool {
        let Some(foragers) = foragers else {
            return self.candidates(Capacity::Room, class, Some(*tool), ForagerNo(0)).next().is_some();
        };
        let serves = |no| foragers.contains(no) && self.state.forager(no).is_some_and(|it| it.may_use(*tool));
        self.state.index.free.has_room_among(class, *tool, foragers) || self.freed.keys().copied().any(serves)
    }

    /// Whether the limits allow another attempt from the subqueue, and a forager that could run it has the wanted
    /// capacity.
    pub(super) fn has_place(&mut self, class: CostClass, subqueue: &SubqueueId) -> bool {
        if self.skips.has_given_up(class, subqueue) {
            return false;
        }
        if subqueue.size.is_some() {
            return self.permits.allow(subqueue) && self.may_fit_any(class, subqueue);
        }
        self.first_place(class, subqueue).is_some()
    }

    /// Whether the subqueue would starve, because its foragers prefetch only other tools and so never have a free slot.
    pub(super) fn would_starve(&self, class: CostClass, subqueue: &SubqueueId) -> bool {
        if self.state.index.auto_prefetching.is_empty() {
            return false;
        }
        let pinned = subqueue.pin.as_ref().map(|_| self.pinned(subqueue));
        let mut prefetching = (self.candidates(Capacity::Room, class, Some(subqueue.tool), ForagerNo(0)))
            .filter(|no| pinned.is_none_or(|pinned| pinned == Some(*no)) && self.meets(*no, subqueue))
            .filter(|no| self.state.forager(*no).is_some_and(|forager| forager.prefetch > 0))
            .peekable();
        prefetching.peek().is_some() && !prefetching.any(|no| self.state.prefetch_covers(no, subqueue.tool))
    }

    pub(super) fn place(&mut self, class: CostClass, subqueue: &SubqueueId, id: InstanceId) -> Place {
        if self.state.restore_wait(id, self.now.elapsed).is_some() {
            return Place::Full; // the rest of the subqueue uses the same tool, so it waits too
        }
        if self.state.graph_restore_wait(id.graph, self.now.elapsed).is_some() || !self.memory.allows(id.graph) {
            return Place::SkipGraph;
        }
        if subqueue.size.is_some() {
            return self.place_request(class, subqueue, id);
        }
        let Some(first) = self.first_place(class, subqueue) else { return Place::Full };
        let from = |start| self.candidates(self.wanted, class, Some(subqueue.tool), start);
        let near = self.near_inputs(subqueue, id);
        let place = match (self.policy, self.last) {
            _ if subqueue.pin.is_some() => self.choose(class, subqueue, id, first, [first].into_iter()),
            (Placement::Spread, Some(last)) if last >= first => {
                let in_turn = from(ForagerNo(last.0.saturating_add(1))).chain(from(first).take_while(|no| *no <= last));
                self.choose(class, subqueue, id, first, near.chain(in_turn))
            }
            (Placement::RegistryOrder | Placement::Spread, _) => {
                let others = [ForagerNo(first.0.saturating_add(1))].into_iter().flat_map(from);
                self.choose(class, subqueue, id, first, near.chain([first]).chain(others))
            }
            (Placement::LeastLoaded, _) => {
                self.sort_by_load();
                let may_use =
                    |no: &ForagerNo| self.state.forager(*no).is_some_and(|forager| forager.may_use(subqueue.tool));
                let by_load = self.by_load.iter().map(|(_, no)| *no).filter(may_use);
                self.choose(class, subqueue, id, first, near.chain(by_load))
            }
        };
        if let Place::At(no) = place {
            self.permits.take(subqueue);
            self.memory.take(id.graph);
            self.take(class, no);
        }
        place
    }

    /// The first forager in registry order with capacity for the subqueue, if the limits allow another attempt.
    fn first_place(&mut self, class: CostClass, subqueue: &SubqueueId) -> Option<ForagerNo> {
        if self.permits.allow(subqueue) { self.first_forager(class, subqueue) } else { None }
    }

    /// The first forager in registry order with capacity for the subqueue.
    pub(super) fn first_forager(&mut self, class: CostClass, subqueue: &SubqueueId) -> Option<ForagerNo> {
        match &subqueue.pin {
            Some(_) => self.pinned(subqueue).filter(|no| self.accepts(class, Some(subqueue.tool), *no)),
            None => self.first_for((class, Some(subqueue.tool), subqueue.requirements.clone())),
        }
    }

    /// The forager that the subqueue is pinned to, if that forager has the tool and meets the requirements.
    fn pinned(&self, subqueue: &SubqueueId) -> Option<ForagerNo> {
        let forager = self.state.forager_named(subqueue.pin.as_ref()?.as_str())?;
        (forager.may_use(subqueue.tool) && self.meets(forager.no, subqueue)).then_some(forager.no)
    }

    fn meets(&self, no: ForagerNo, subqueue: &SubqueueId) -> bool {
        self.state.satisfies(no, &subqueue.requirements)
    }

    fn first_for(&mut self, demand: Demand) -> Option<ForagerNo> {
        let (class, tool, requirements) = &demand;
        let known = |demand| self.first.get(demand).copied().unwrap_or_default();
        let from = known(&demand).max(known(&(*class, None, Requirements::NONE)));
        let fits = |no: &ForagerNo| self.accepts(*class, *tool, *no) && self.state.satisfies(*no, requirements);
        let found = self.candidates(self.wanted, *class, *tool, from).find(fits);
        if found != Some(from) {
            self.first.insert(demand, found.unwrap_or(NO_FORAGER));
        }
        found
    }

    /// Chooses a forager for the instance from `foragers`, which have the subqueue's tool and are in order of
    /// preference. `first` is known to have capacity.
    fn choose(
        &self,
        class: CostClass,
        subqueue: &SubqueueId,
        id: InstanceId,
        first: ForagerNo,
        foragers: impl Iterator<Item = ForagerNo>,
    ) -> Place {
        let history = self.state.instance(id).map(|(_, instance)| instance);
        let mut all_back_off = true;
        let eligible = foragers.filter(|&no| {
            let fits = no == first || (self.accepts(class, Some(subqueue.tool), no) && self.meets(no, subqueue));
            if !fits || self.avoids(no, id) {
                return false;
            }
            all_back_off = false;
            !history.is_some_and(|history| history.open.iter().any(|open| open.forager == no))
        });
        match with_fewest_failures(eligible, history.map_or(&[], |history| &history.closed)) {
            Some(no) => Place::At(no),
            None if all_back_off => Place::SkipNode,
            None => Place::SkipInstance,
        }
    }

    fn sort_by_load(&mut self) {
        if self.by_load.is_empty() {
            let with_room = |class| self.candidates(Capacity::Room, class, None, ForagerNo(0));
            let foragers: BTreeSet<ForagerNo> = CostClass::ALL.into_iter().flat_map(with_room).collect();
            self.by_load = foragers.into_iter().map(|no| (self.load(no), no)).collect();
        }
    }

    /// The share of a forager's slots that is in use, in units of 2⁻²⁴.
    fn load(&self, no: ForagerNo) -> i64 {
        self.state.forager(no).map_or(i64::MAX, |forager| {
            let open = i64::from(forager.open_count()) + self.open_delta(no).iter().sum::<i64>();
            (open << 24) / i64::from(forager.slots.max(1))
        })
    }

    /// The foragers that may have the wanted capacity, now or after the proposals in flight, in registry order.
    fn candidates(
        &self,
        wanted: Capacity,
        class: CostClass,
        tool: Option<ToolNo>,
        first: ForagerNo,
    ) -> impl Iterator<Item = ForagerNo> {
        let may_use = move |forager: &Forager| tool.is_none_or(|tool| forager.may_use(tool));
        let runs = move |no: &ForagerNo| self.state.forager(*no).is_some_and(may_use);
        let mut free = self.state.index.free.with(wanted, class, tool, first).peekable();
        let mut freed = self.freed.range(first..).map(|(no, _)| *no).filter(runs).peekable();
        std::iter::from_fn(move || match (free.peek().copied(), freed.peek().copied()) {
            (Some(one), Some(other)) if other < one => freed.next(),
            (Some(one), other) => {
                freed.next_if(|_| other == Some(one));
                free.next()
            }
            (None, _) => freed.next(),
        })
    }

    /// Whether a forager has the wanted capacity, for `tool` if one is given.
    fn accepts(&self, class: CostClass, tool: Option<ToolNo>, no: ForagerNo) -> bool {
        let is_covered = self.wanted == Capacity::Slot || tool.is_none_or(|tool| self.state.prefetch_covers(no, tool));
        is_covered && self.has(self.wanted, class, no)
    }

    fn has(&self, wanted: Capacity, class: CostClass, no: ForagerNo) -> bool {
        let Some(forager) = self.state.forager(no) else { return false };
        self.liveness.accepts_work(forager)
            && wanted.available(forager, class, &self.open_delta(no)) > 0
            && !self.liveness_changes.contains(&no)
            && !self.in_flight.touches_forager(no)
    }

    /// Whether the forager rejected the node recently, keeps failing it, or has too low a protocol level for it.
    fn avoids(&self, no: ForagerNo, id: InstanceId) -> bool {
        let standing = self.state.forager(no).map(|forager| &forager.standing);
        standing.is_some_and(|standing| standing.backs_off(id.graph, id.node, self.now.elapsed).is_some())
            || self.state.is_too_old_for(no, id)
            || self.state.withheld_until(no, id, self.now.elapsed).is_some()
            // The work of a graph whose submission is still in flight is unknown.
            || (self.state.index.restricted.contains(&no) && self.state.graph(id.graph).is_none())
    }

    fn open_delta(&self, no: ForagerNo) -> [i64; CLASSES] {
        self.open_delta.get(&no).copied().unwrap_or_else(|| in_flight_delta(self.in_flight, &self.freed, no))
    }

    fn take(&mut self, class: CostClass, no: ForagerNo) {
        let is_sorted = !self.by_load.is_empty() && self.by_load.remove(&(self.load(no), no));
        let (in_flight, freed) = (self.in_flight, &self.freed);
        self.open_delta.entry(no).or_insert_with(|| in_flight_delta(in_flight, freed, no))[class.index()] += 1;
        if is_sorted {
            self.by_load.insert((self.load(no), no));
        }
        self.last = Some(no);
    }
}

/// The first of the foragers on which the instance has failed least often, so that one broken host does not use up the
/// instance's retries. Stops at the first forager without a failure.
fn with_fewest_failures(foragers: impl Iterator<Item = ForagerNo>, closed: &[ClosedAttempt]) -> Option<ForagerNo> {
    let mut best = None;
    for no in foragers {
        let there = closed.iter().filter(|attempt| attempt.forager == no);
        let failures = there.filter(|attempt| matches!(attempt.ending, Ending::Failed(_) | Ending::TimedOut)).count();
        if failures == 0 {
            return Some(no);
        }
        best = best.into_iter().chain([(failures, no)]).min();
    }
    best.map(|(_, no)| no)
}

/// The change in a forager's number of open attempts once all proposals in flight are applied.
fn in_flight_delta(in_flight: &InFlight, freed: &BTreeMap<ForagerNo, [u32; CLASSES]>, no: ForagerNo) -> [i64; CLASSES] {
    let (taken, freed) = (in_flight.taken(no), freed.get(&no).copied().unwrap_or_default());
    std::array::from_fn(|class| i64::from(taken[class]) - i64::from(freed[class]))
}
