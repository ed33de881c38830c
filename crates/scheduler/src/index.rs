//! Indexes derived from the state, so that lookups never scan the state.
//!
//! Snapshots do not store indexes. [`Index::rebuild`] recomputes them, and `State::check` compares the live indexes
//! with rebuilt ones.

mod allocations;
mod finished;
mod forager_set;
mod free;
mod needs;
mod offers;
mod open_attempts;
mod pools;
mod ready;
mod roots;
mod schedules;
mod shares;
mod size;
mod stretch;
mod subqueues;
mod throttle;
mod timers;
mod unproven;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{ForagerNo, GraphNo, LogIndex, Name, Order, ToolNo};

use crate::collections::{of_map, of_set};
use crate::state::{Core, ForagerRecord, ToolUsage};
use free::FreeSlots;
use open_attempts::OpenAttempts;
use ready::ReadyQueues;
use schedules::ScheduleIndex;
use throttle::Throttle;
use unproven::Unproven;

pub(crate) use allocations::Spare;
pub(crate) use free::Capacity;
pub(crate) use pools::{Cap, Pool, PoolId, PoolInputs, Priority};
pub use ready::Demand;
pub(crate) use roots::Roots;
pub(crate) use shares::{Rank, Shares};
pub(crate) use size::{Size, is_within, size_of_request, upper_bound};
pub(crate) use subqueues::{QueueItem, QueuePosition, SubqueueId};
pub(crate) use timers::{Timer, Timers};
pub(crate) use waits::Wait;

/// All indexes.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Index {
    pub(crate) tools: BTreeMap<Name, ToolNo>,
    /// How many foragers have each tool.
    pub(crate) holders: BTreeMap<ToolNo, u32>,
    pub(crate) foragers: BTreeMap<Name, ForagerNo>,
    /// Shared with the readers of graphs, which name foragers without the state lock.
    pub(crate) forager_names: Arc<BTreeMap<ForagerNo, Name>>,
    pub(crate) graphs: BTreeMap<Name, GraphNo>,
    /// The numbers that datasets have.
    pub(crate) datasets: BTreeSet<GraphNo>,
    pub(crate) schedules: ScheduleIndex,
    pub(crate) open_attempts: OpenAttempts,
    pub(crate) finished: finished::Finished,
    pub(crate) ready: ReadyQueues,
    pub(crate) timers: Timers,
    pub(crate) waits: waits::Waits,
    pub(crate) free: FreeSlots,
    pub(crate) offers: offers::Offers,
    pub(crate) allocations: allocations::Allocations,
    /// The foragers that choose their prefetch depth automatically.
    pub(crate) auto_prefetching: BTreeSet<ForagerNo>,
    /// The foragers with a trial or a quarantined command.
    pub(crate) restricted: BTreeSet<ForagerNo>,
    pub(crate) changed: Changed,
    pub(crate) throttle: Throttle,
    /// The ranks of waiting graphs; `None` unless the order is `fair`.
    pub(crate) shares: Option<Shares>,
    /// The forager after which `spread` placement continues. This field is not stored, and `apply` never reads it.
    pub(crate) last_assigned: Option<ForagerNo>,
}

impl Index {
    /// Derives all indexes from the state. O(n log n).
    pub(crate) fn rebuild(core: &Core) -> Self {
        let mut index = Self::default();
        for (no, tool) in &core.tools {
            index.tools.insert(tool.name.clone(), *no);
        }
        index.allocations.set_reservations(&core.reservations);
        for forager in core.foragers.values() {
            for tool in forager.tools.iter() {
                *index.holders.entry(*tool).or_default() += 1;
            }
            index.foragers.insert(forager.name.clone(), forager.no);
            Arc::make_mut(&mut index.forager_names).insert(forager.no, forager.name.clone());
            for (class, open) in forager.open.iter().enumerate() {
                for id in open.keys() {
                    index.open_attempts.open(id.instance.graph, class, forager.no, 1);
                    let graph = core.graphs.get(&id.instance.graph);
                    if let Some(request) = graph.and_then(|graph| graph.shape().request(id.instance.node)) {
                        index.allocations.allocate(forager.no, &request, 1);
                    }
                }
            }
            index.offers.touch(forager.no);
            index.refresh_forager(forager, core.applied.index);
            index.timers.add_forager(core, forager);
        }
        for graph in core.graphs.values() {
            index.graphs.insert(graph.shape().graph().id.clone(), graph.no);
            if let Some((_, elapsed)) = graph.finished_at {
                index.finished.insert((elapsed, graph.no), graph.state());
            }
            index.ready.add_graph(graph);
            index.timers.add_graph(graph);
            index.waits.add_graph(graph);
        }
        index.count_lingering(core);
        index.count_usage(core, core.limited_tools());
        index.sync_fair_order(core);
        index.refresh_limits(core, core.limited_tools().collect(), core.graphs.keys().collect());
        for (upload, parts) in &core.uploads {
            index.timers.at_elapsed(parts.dropped_at, Timer::Upload(*upload));
        }
        for (digest, bundle) in core.files.bundles.iter().filter(|(_, bundle)| bundle.kept_until > core.elapsed) {
            index.timers.at_elapsed(bundle.kept_until, Timer::Bundle(Box::new(*digest)));
        }
        for (digest, dataset) in core.files.datasets.iter() {
            index.datasets.insert(dataset.number);
            if dataset.kept_until > core.elapsed {
                index.timers.at_elapsed(dataset.kept_until, Timer::Dataset(Box::new(*digest)));
            }
        }
        for (name, tombstone) in core.tombstones.iter() {
            index.timers.at_elapsed(tombstone.until, Timer::Tombstone(name.clone()));
        }
        index
    }

    /// Updates the indexes for a forager that the entry at log index `at` has changed.
    pub(crate) fn refresh_forager(&mut self, forager: &ForagerRecord, at: LogIndex) {
        self.free.refresh(forager);
        self.allocations.refresh(forager);
        self.changed.touch(forager.no, at);
        if forager.standing.restricts_nodes() {
            self.restricted.insert(forager.no);
        } else {
            self.restricted.remove(&forager.no);
        }
        if forager.prefetch_tools.is_some() {
            self.auto_prefetching.insert(forager.no);
        } else {
            self.auto_prefetching.remove(&forager.no);
        }
    }

    /// Rebuilds the indexes that depend on [`Core::counts_lingering`]. The caller must then pass all limited tools and
    /// graphs to `refresh_limits`.
    pub(crate) fn count_lingering(&mut self, core: &Core) {
        self.schedules = ScheduleIndex::rebuild(core, |graph| self.open_attempts.open_of(graph) > 0);
        self.throttle.unproven = Unproven::rebuild(core);
    }

    /// The count that `max_parallel` limits: a graph's open attempts, plus instances whose programs may still be
    /// running.
    pub(crate) fn parallel(&self, graph: GraphNo) -> u32 {
        self.open_attempts.open_of(graph) + self.throttle.unproven.of_graph(graph)
    }

    /// Counts the attempts of newly limited tools. O(open attempts).
    pub(crate) fn count_usage(&mut self, core: &Core, tools: impl IntoIterator<Item = ToolNo>) {
        let mut counted: BTreeMap<ToolNo, ToolUsage> =
            tools.into_iter().map(|tool| (tool, ToolUsage::default())).collect();
        if counted.keys().any(|tool| core.tools.get(tool).is_some_and(|record| record.users > 0)) {
            for (id, attempt) in core.foragers.values().flat_map(|forager| forager.attempts()) {
                let tool = core.graphs.get(&id.instance.graph).map(|graph| graph.shape().tool(id.instance.node).tool);
                if let Some(usage) = tool.and_then(|tool| counted.get_mut(&tool)) {
                    usage.open += 1;
                    usage.unstarted += u32::from(attempt.started_at.is_none());
                }
            }
        }
        self.throttle.usage.extend(counted);
    }

    /// Builds or drops the index of the fair order, to match the configured order. O(graphs) when it builds the index.
    pub(crate) fn sync_fair_order(&mut self, core: &Core) {
        if core.settings.is_none_or(|settings| settings.order != Order::Fair) {
            if self.shares.take().is_some() {
                self.ready.touch_all();
            }
        } else if self.shares.is_none() {
            self.shares = Some(Shares::default());
            self.ready.changed.extend(core.graphs.keys());
        }
    }

    /// Updates the indexes that only `decide` reads, after the attempts or limits of these tools and graphs have
    /// changed.
    pub(crate) fn refresh_limits(&mut self, core: &Core, mut tools: BTreeSet<ToolNo>, mut graphs: BTreeSet<GraphNo>) {
        let most = |graph| core.graphs.get(&graph).and_then(|graph| graph.shape().max_parallel());
        tools.extend(self.throttle.due(core.elapsed));
        tools.retain(|tool| self.throttle.refresh_tool(*tool, core.limiter(*tool), core.elapsed));
        tools.extend(self.free.toggled.drain(..));
        for &graph in &graphs {
            let is_throttled = most(graph).is_some_and(|most| self.parallel(graph) >= most);
            if self.throttle.refresh_graph(graph, is_throttled) {
                self.ready.touch_graph(graph);
            }
        }
        let Self { ready, throttle, open_attempts, shares, offers, free, .. } = self;
        if let Some(shares) = shares {
            graphs.extend(&ready.changed);
            for graph in graphs {
                shares.refresh(graph, ready, open_attempts);
                if most(graph).is_some() {
                    ready.touch_graph(graph);
                }
            }
        }
        let changes = offers.refresh(core);
        let inputs = PoolInputs { core, offers, free, throttle, shares: shares.as_ref() };
        if !changes.is_empty() {
            ready.rematch(&changes, inputs);
        }
        ready.reorder(inputs);
        for tool in tools {
            ready.refresh_tool(tool, inputs);
        }
    }

    /// Memory use in bytes. O(graphs).
    pub(crate) fn bytes(&self) -> usize {
        let graphs = of_map(&self.graphs) + of_set(&self.datasets) + self.finished.bytes() + self.schedules.bytes();
        let foragers = of_map(&self.foragers)
            + of_map(&self.forager_names)
            + of_map(&self.changed.of)
            + of_set(&self.changed.order)
            + self.free.bytes();
        let limits = of_map(&self.throttle.usage)
            + self.throttle.unproven.bytes()
            + self.shares.as_ref().map_or(0, Shares::bytes);
        graphs
            + foragers
            + limits
            + self.open_attempts.bytes()
            + self.ready.bytes()
            + self.timers.bytes()
            + self.waits.bytes()
            + self.offers.bytes()
            + self.allocations.bytes()
    }
}

/// The log index at which each forager or its attempts last changed.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Changed {
    of: BTreeMap<ForagerNo, LogIndex>,
    order: BTreeSet<(LogIndex, ForagerNo)>,
}

impl Changed {
    pub(crate) fn touch(&mut self, forager: ForagerNo, index: LogIndex) {
        if let Some(before) = self.of.insert(forager, index) {
            self.order.remove(&(before, forager));
        }
        self.order.insert((index, forager));
    }

    pub(crate) fn forget(&mut self, forager: ForagerNo) {
        if let Some(before) = self.of.remove(&forager) {
            self.order.remove(&(before, forager));
        }
    }

    pub(crate) fn since(&self, index: LogIndex) -> impl Iterator<Item = ForagerNo> {
        self.order.range((LogIndex(index.0.saturating_add(1)), ForagerNo(0))..).map(|(_, forager)| *forager)
    }
}
