//! Keeps large requests from starving, without estimates of how long attempts take.
//!
//! An instance that is next in line and fits nowhere gets a reservation. While the attempts from before that time are
//! in its way, keeping resources idle would not help it, so smaller instances overtake. Once only later attempts are
//! in its way on some forager, that forager keeps the request free. Each phase lasts at most one attempt.

mod line;

use std::cell::{LazyCell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, Elapsed, ForagerNo, GraphNo, Resources, ToolNo};
use antfarm_planted::{Bug, planted};

use super::room::{Growth, Room};
use super::{InFlight, Liveness, Now};
use crate::command::{Command, ResourceCommand};
use crate::index::SubqueueId;
use crate::machine::State;
use crate::state::{Forager, ForagerRecord, ForagerState, InstanceId, Reservation};

/// Bounds the size of the command.
const MAX_BYTES: usize = 32 << 10;

/// The command that brings the reservations up to date, if they are not. While requests wait, this costs O(foragers)
/// for each reservation and each pool with requests, plus O(open attempts).
pub(super) fn update(state: &State, in_flight: &InFlight, now: Now, liveness: &Liveness) -> Option<Command> {
    let has_requests = |class| state.index.ready.pools(class).sized().next().is_some();
    if in_flight.changes_reservations()
        || planted(Bug::NoReservation)
        || (state.reservations().is_empty() && !CostClass::ALL.into_iter().any(has_requests))
    {
        return None;
    }
    let planner = Planner::new(state, in_flight, now, liveness);
    let mut all: Vec<Reservation> = state.reservations().iter().filter_map(|one| planner.renew(one)).collect();
    planner.name_foragers(&mut all);
    for class in CostClass::ALL {
        planner.reserve_next(class, &mut all);
    }
    let mut bytes = 0;
    all.retain(|one| {
        bytes += one.request.bytes();
        bytes <= MAX_BYTES
    });
    (all != state.reservations()).then(|| ResourceCommand::Reserve(all).into())
}

/// Whether only a forager and the limits stand between an instance and its assignment.
pub(super) fn is_assignable(state: &State, in_flight: &InFlight, now: Now, id: InstanceId) -> bool {
    state.awaits_forager(id)
        && !in_flight.is_assigned(&id)
        && state.graph(id.graph).and_then(|graph| graph.shape().deadline(id.node)).is_none_or(|at| at > now.wall)
        && state.restore_wait(id, now.elapsed).or(state.graph_restore_wait(id.graph, now.elapsed)).is_none()
        // Room that attempts have reserved comes back by itself, so only the state's size ends a reservation.
        && !(in_flight.room.zip(state.graph(id.graph)))
            .is_some_and(|(room, graph)| Room { attempts: 0, ..room }.holds(state, graph, Growth::Attempt))
}

struct Planner<'a> {
    state: &'a State,
    in_flight: &'a InFlight,
    now: Now,
    /// The ready foragers, with their capacities. They need no session yet, so that a new leader keeps its
    /// predecessor's reservations.
    foragers: Vec<Host<'a>>,
    latest: OnceCell<LatestOpen>,
}

#[derive(Clone, Copy)]
struct Host<'a> {
    record: &'a ForagerRecord,
    capacity: &'a Resources,
}

/// A ready instance with what it needs from a forager.
struct Waiting {
    id: InstanceId,
    class: CostClass,
    subqueue: SubqueueId,
    request: Resources,
}

/// The last instance in submission order that has an open attempt, of each tool and each graph.
#[derive(Default)]
struct LatestOpen {
    tools: BTreeMap<ToolNo, InstanceId>,
    graphs: BTreeMap<GraphNo, InstanceId>,
}

impl<'a> Planner<'a> {
    fn new(state: &'a State, in_flight: &'a InFlight, now: Now, liveness: &Liveness) -> Self {
        let foragers = (state.core.foragers.values())
            .filter(|it| it.state() == ForagerState::Ready && liveness.contact(it).is_none_or(|it| !it.draining))
            .filter_map(|record| Some(Host { record, capacity: &record.capacity.as_ref()?.resources }));
        Self { state, in_flight, now, foragers: foragers.collect(), latest: OnceCell::new() }
    }

    /// The instance, if it can be assigned and a reservation could help it.
    fn waiting(&self, id: InstanceId) -> Option<Waiting> {
        let shape =
            self.state.graph(id.graph).filter(|_| is_assignable(self.state, self.in_flight, self.now, id))?.shape();
        let (class, subqueue) = (shape.tool(id.node).class, SubqueueId::of(shape, id.graph, id.node));
        let request = shape.request(id.node).filter(|_| !self.waits_for_limit(&subqueue, id))?;
        Some(Waiting { id, class, subqueue, request })
    }

    /// Whether a limit holds an instance back. One that later instances fill does not: they have overtaken it.
    fn waits_for_limit(&self, subqueue: &SubqueueId, id: InstanceId) -> bool {
        let throttle = &self.state.index.throttle;
        let latest = || self.latest.get_or_init(|| LatestOpen::of(self.state));
        (throttle.holds_tool(subqueue.tool) && latest().tools.get(&subqueue.tool) <= Some(&id))
            || (throttle.holds_graph(id.graph) && latest().graphs.get(&id.graph) <= Some(&id))
    }

    /// What is still valid of a reservation.
    fn renew(&self, reservation: &Reservation) -> Option<Reservation> {
        if self.in_flight.is_assigned(&reservation.instance) {
            return Some(reservation.clone()); // the assignment ends it, unless it is refused
        }
        let waiting = self.waiting(reservation.instance)?;
        let could_run = |host: &Host<'_>| self.could_run(host, &waiting);
        let named = self.foragers.iter().find(|host| Some(host.record.no) == reservation.forager);
        let forager = reservation.forager.filter(|_| named.is_some_and(could_run));
        self.foragers.iter().any(could_run).then(|| Reservation { forager, ..reservation.clone() })
    }

    /// Gives each due reservation a forager on which only later attempts are in its way: the one with the fewest.
    fn name_foragers(&self, all: &mut [Reservation]) {
        let mut named: BTreeSet<ForagerNo> = all.iter().filter_map(|one| one.forager).collect();
        let Some(oldest) = all.iter().filter(|one| one.forager.is_none()).map(|one| one.since).min() else { return };
        let loads = LazyCell::new(|| {
            let load =
                |host: &Host<'a>| (*host, self.state.allocated(host.record.no), self.requests_after(host, oldest));
            self.foragers.iter().map(load).collect::<Vec<_>>()
        });
        for one in
            all.iter_mut().filter(|it| it.forager.is_none() && it.since.plus(Reservation::DELAY) <= self.now.elapsed)
        {
            let Some(waiting) = self.waiting(one.instance) else { continue };
            let usable = loads.iter().filter_map(|(host, allocated, recent)| {
                let later = recent.iter().filter(|(at, _)| *at > one.since);
                let earlier = later.clone().fold(allocated.clone(), |sum, (_, request)| sum.minus(request));
                let is_usable = one.request.fits(&host.capacity.minus(&earlier)) && !named.contains(&host.record.no);
                (is_usable && self.could_run(host, &waiting)).then(|| (later.count(), host.record.no))
            });
            // A forager with nothing in the way may be between two attempts of a stretch.
            let (shares, due) = (self.state.index.shares.as_ref(), one.since.plus(Reservation::DELAY));
            let awaits_stretch = shares.is_some_and(|it| it.has_stretch_from(waiting.class, due, self.now.elapsed));
            one.forager = usable.filter(|(later, _)| *later > 0 || !awaits_stretch).min().map(|(_, no)| no);
            named.extend(one.forager);
        }
    }

    /// The requests of the open attempts that a forager was assigned after `time`, with their own times.
    fn requests_after(&self, host: &Host<'_>, time: Elapsed) -> Vec<(Elapsed, Resources)> {
        let later = host.record.attempts().filter(|(_, attempt)| attempt.assigned_at > time);
        let timed = later.map(|(id, attempt)| (self.stretch_time(id.instance).unwrap_or(attempt.assigned_at), id));
        timed.filter_map(|(at, id)| Some((at, self.state.request_of(id.instance)?))).collect()
    }

    /// The attempts of a stretch of the fair order count as one. It precedes each reservation that was not yet due when
    /// it began, so that the next graph in line does not cut it short.
    fn stretch_time(&self, id: InstanceId) -> Option<Elapsed> {
        let shares = self.state.index.shares.as_ref()?;
        let shape = self.state.graph(id.graph)?.shape();
        let began = shares.stretch_began(shape.tool(id.node).class, id.graph, self.now.elapsed)?;
        shape.has_worker_with_request(id.node).then_some(Elapsed(began.0.saturating_sub(Reservation::DELAY.0)))
    }

    /// Whether the forager would take the instance if it ran nothing else.
    fn could_run(&self, host: &Host<'_>, Waiting { id, class, subqueue, request }: &Waiting) -> bool {
        request.fits(host.capacity)
            && self.serves(host, *class, subqueue)
            && host.record.standing.backs_off(id.graph, id.node, self.now.elapsed).is_none()
            && self.state.withheld_until(host.record.no, *id, self.now.elapsed).is_none()
    }

    fn serves(&self, Host { record, .. }: &Host<'_>, class: CostClass, subqueue: &SubqueueId) -> bool {
        record.may_use(subqueue.tool)
            && record.class_slots[class.index()] != Some(0)
            && subqueue.pin.as_ref().is_none_or(|pin| *pin == record.name)
            && self.state.satisfies(record.no, &subqueue.requirements)
    }
}

impl LatestOpen {
    fn of(state: &State) -> Self {
        let mut latest = Self::default();
        for id in state.foragers().flat_map(Forager::attempts).map(|(id, _)| id.instance) {
            let Some(graph) = state.graph(id.graph) else { continue };
            let tool = graph.shape().tool(id.node).tool;
            for last in [latest.tools.entry(tool).or_insert(id), latest.graphs.entry(id.graph).or_insert(id)] {
                *last = id.max(*last);
            }
        }
        latest
    }
}
