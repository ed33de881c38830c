//! Divides the queens' memory between graphs. Only the leader's decisions use this; `apply` never does.
//!
//! The state and the largest possible results of all open attempts stay below a ceiling of 125 % of the limit. A graph
//! may grow while the room below that ceiling is at least a quarter of its own size. So a graph that is alone can
//! reach the limit, and larger graphs are held before smaller ones.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::GraphNo;

use super::in_flight::InFlight;
use crate::command::{Command, FlowCommand};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::GraphRecord;

/// The work budget that nearly stops the backlog below feature level 4. No other cause sets this value, so a new leader
/// knows that it may raise it again.
const THROTTLED_WORK_BUDGET: u32 = 3;

/// The work budget is the limit divided by this. The entries in flight are proposed before their growth is measured,
/// so a larger budget could take the reserve of small graphs.
const BYTES_PER_WORK_UNIT: u64 = 4_096;

/// The leader sets no lower budget except to throttle, and leaves alone a lower one that a simulation has set.
const MIN_WORK_BUDGET: u32 = 4_096;

/// The use of memory, as the leader has measured it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Room {
    /// The lowest `limits.state_bytes` of all members.
    pub limit: u64,
    /// The size of the state and of the submissions in progress.
    pub used: u64,
    /// The most that the end of one attempt adds.
    pub attempt_bytes: u64,
    /// The number of open attempts.
    pub attempts: u64,
}

/// A way in which an accepted graph grows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Growth {
    /// One more attempt.
    Attempt,
    /// Expansions, verdicts and failures without an attempt.
    Bookkeeping,
}

impl Room {
    /// The bytes that are used or reserved.
    pub const fn committed(&self) -> u64 {
        self.used + self.attempts * self.attempt_bytes
    }

    /// Whether any graph may be held.
    pub const fn is_short(&self) -> bool {
        self.committed() > self.limit
    }

    /// The size above which a graph is never admitted beyond the limit.
    const fn large_bytes(limit: u64) -> u64 {
        limit / 16
    }

    /// The size up to which a graph may use the reserve.
    pub fn small_bytes(limit: u64) -> u64 {
        (limit / 512).max(8 << 10).min(limit / 128)
    }

    /// The size up to which a graph may use all of the reserve. Many small graphs, such as those of a batch, could
    /// otherwise fill it with a few results each, and then wait for good.
    fn tiny_bytes(&self) -> u64 {
        let small = Self::small_bytes(self.limit);
        (small / 8).max(16 << 10).min(small)
    }

    /// `count` 32nds of the limit.
    const fn parts(&self, count: u64) -> u64 {
        self.limit / 32 * count
    }

    /// Whether `bytes` stay free below the ceiling.
    const fn leaves(&self, bytes: u64) -> bool {
        self.committed() + bytes <= self.limit + self.limit / 4
    }

    /// Whether there is room for `bytes` more in a graph that then has `size` bytes. The limit gives way only to graphs
    /// that are smaller than those which have filled the state. `others` has the sizes of those that are not small.
    pub fn admits(&self, bytes: u64, size: u64, others: impl Iterator<Item = u64>) -> bool {
        let large = Self::large_bytes(self.limit);
        // The margin of tiny graphs is wide, because another leader may measure the same state as a few percent larger.
        let (beyond, to_leave) = match size {
            _ if size <= self.tiny_bytes() => (self.parts(7).min(others.sum()), self.parts(1)),
            _ if size <= Self::small_bytes(self.limit) => (self.parts(4).min(others.sum()), self.parts(2)),
            _ if size <= large => (self.parts(3).min(others.filter(|other| *other > large).sum()), self.parts(2)),
            _ => (0, self.parts(2)),
        };
        self.used + bytes <= self.limit + beyond && self.leaves(bytes + to_leave)
    }

    /// Whether a graph must wait for room. O(1) unless room is short.
    pub fn holds(&self, state: &State, graph: &GraphRecord, growth: Growth) -> bool {
        self.is_short() && !self.leaves(self.to_leave(Size::of(state, graph), growth))
    }

    /// The room that a graph must leave to the others.
    fn to_leave(self, size: Size, growth: Growth) -> u64 {
        let bytes = size.bytes + if growth == Growth::Attempt { size.attempts * self.attempt_bytes } else { 0 };
        let share = (bytes / 4).max(self.parts(5));
        match growth {
            _ if bytes <= self.tiny_bytes() => 0,
            _ if bytes <= Self::small_bytes(self.limit) || size.is_ending => self.parts(3),
            Growth::Attempt => share,
            // Deadlines and failures must still take effect when attempts have reserved all that they may.
            Growth::Bookkeeping => share - self.parts(1),
        }
    }

    fn held_backlogs<'a>(&'a self, state: &'a State) -> impl Iterator<Item = GraphNo> {
        let all = state.core.backlog.tasks.keys().take_while(|_| self.is_short()).filter_map(|no| state.graph(*no));
        all.filter(|graph| self.holds(state, graph, Growth::Bookkeeping)).map(|graph| graph.no)
    }

    /// The held graphs in which the end of an attempt can end a child, whose result is a copy.
    fn held_parents<'a>(&'a self, state: &'a State) -> impl Iterator<Item = GraphNo> {
        let all = state.index.open_attempts.graphs().take_while(|_| self.is_short()).filter_map(|no| state.graph(no));
        let parents = all.filter(|graph| graph.shape.children().next().is_some());
        parents.filter(|graph| self.holds(state, graph, Growth::Bookkeeping)).map(|graph| graph.no)
    }

    /// Whether a graph that may grow has work in the backlog.
    pub fn allows_backlog(&self, state: &State) -> bool {
        self.held_backlogs(state).count() < state.core.backlog.tasks.len()
    }

    /// The commands that the next entry needs, so that it does not continue the backlog of held graphs, and grows the
    /// others by little.
    pub fn backlog_commands(&self, state: &State) -> Vec<Command> {
        self.deferral(state).into_iter().chain(self.budget_change(state)).collect()
    }

    fn deferral(&self, state: &State) -> Option<Command> {
        if !state.follows(Rule::MemoryBudget) {
            return None;
        }
        let held: BTreeSet<GraphNo> = self.held_backlogs(state).chain(self.held_parents(state)).collect();
        (!held.is_empty()).then(|| Command::Flow(Box::new(FlowCommand::Defer { graphs: held.into_iter().collect() })))
    }

    /// Below feature level 4, only the whole backlog can be slowed down, which is done at the ceiling.
    fn budget_change(&self, state: &State) -> Option<Command> {
        let (can_defer, budget) = (state.follows(Rule::MemoryBudget), state.core.backlog.budget);
        let throttles = !can_defer && !self.leaves(0) && self.held_backlogs(state).next().is_some();
        let units = if throttles { THROTTLED_WORK_BUDGET } else { self.work_budget() };
        let may_change = throttles || budget == THROTTLED_WORK_BUDGET || budget >= MIN_WORK_BUDGET;
        (may_change && units != budget && state.follows(Rule::WorkBudget)).then_some(Command::SetWorkBudget { units })
    }

    fn work_budget(&self) -> u32 {
        let units = u32::try_from(self.limit / BYTES_PER_WORK_UNIT).unwrap_or(u32::MAX);
        units.clamp(MIN_WORK_BUDGET, State::DEFAULT_WORK_BUDGET)
    }

    /// The command that fails a held graph which would not fit even alone. It waits for the graph's open attempts, so
    /// that their results are kept. `shared` is the part of the state that no graph owns. O(instances).
    ///
    /// The reservations of other graphs count up to an eighth of the limit. A busy cluster always has some, but larger
    /// ones could hold a graph long before its need is known.
    pub fn failure(&self, graph: &GraphRecord, shared: u64) -> Option<Command> {
        let size = Size { bytes: graph.bytes() as u64, attempts: 0, is_ending: graph.is_ending() };
        let lasting = Self { used: self.committed().min(self.used + self.parts(4)), attempts: 0, ..*self };
        if graph.has_running() || lasting.leaves(self.to_leave(size, Growth::Attempt)) {
            return None;
        }
        let needed = size.bytes + graph.expected_growth() + shared.min(self.parts(2));
        let instance = graph.held_instance().filter(|_| needed > self.limit)?;
        Some(Command::Flow(Box::new(FlowCommand::Outgrown { instance, run: graph.run, needed, limit: self.limit })))
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Size {
    bytes: u64,
    attempts: u64,
    is_ending: bool,
}

impl Size {
    fn of(state: &State, graph: &GraphRecord) -> Self {
        let attempts = state.index.open_attempts.open_of(graph.no).into();
        Self { bytes: graph.bytes() as u64, attempts, is_ending: graph.is_ending() }
    }
}

/// Reserves room for the results of the attempts that one decision opens.
pub(super) struct Reserver<'a> {
    state: &'a State,
    in_flight: &'a InFlight,
    room: Option<Room>,
    /// The attempts that this decision has opened.
    opened: BTreeMap<GraphNo, u64>,
    /// The sizes before this decision, computed on first use.
    sizes: BTreeMap<GraphNo, Size>,
}

impl<'a> Reserver<'a> {
    pub(super) fn new(state: &'a State, in_flight: &'a InFlight) -> Self {
        let room = in_flight.room.map(|room| Room { attempts: room.attempts + in_flight.assigned_count(), ..room });
        Self { state, in_flight, room, opened: BTreeMap::new(), sizes: BTreeMap::new() }
    }

    /// Whether the graph, which may not be in the state yet, has room for another attempt.
    pub(super) fn allows(&mut self, graph: GraphNo) -> bool {
        let Some(room) = self.room.filter(Room::is_short) else { return true };
        let mut size = *self.sizes.entry(graph).or_insert_with(|| {
            let size = self.state.graph(graph).map_or_default(|record| Size::of(self.state, record));
            Size { attempts: size.attempts + self.in_flight.assigned_in(graph), ..size }
        });
        size.attempts += self.opened.get(&graph).copied().unwrap_or(0);
        room.leaves(room.to_leave(size, Growth::Attempt))
    }

    /// Whether not even a small graph has room.
    pub(super) fn is_exhausted(&self) -> bool {
        self.room.is_some_and(|room| !room.leaves(0))
    }

    pub(super) fn take(&mut self, graph: GraphNo) {
        if let Some(room) = &mut self.room {
            room.attempts += 1;
            *self.opened.entry(graph).or_default() += 1;
        }
    }
}
