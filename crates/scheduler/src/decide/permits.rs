//! Tracks how many more attempts the limits of tools and graphs allow during one decision.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{CostClass, Elapsed, GraphNo, ToolNo};

use super::in_flight::{InFlight, Tally};
use crate::index::SubqueueId;
use crate::machine::State;

pub(super) struct Permits<'a> {
    state: &'a State,
    now: Elapsed,
    /// The attempts that the proposals in flight will open.
    opened: Tally,
    closed: Tally,
    /// The remaining permits of each limited tool, computed on first use.
    of_tools: BTreeMap<ToolNo, u32>,
    of_graphs: BTreeMap<GraphNo, u32>,
}

impl<'a> Permits<'a> {
    pub(super) fn new(state: &'a State, in_flight: &InFlight, now: Elapsed) -> Self {
        let (opened, closed) = in_flight.tallies(state);
        Self { state, now, opened, closed, of_tools: BTreeMap::new(), of_graphs: BTreeMap::new() }
    }

    /// Whether the limits allow one more attempt from the subqueue.
    pub(super) fn allow(&mut self, subqueue: &SubqueueId) -> bool {
        self.allow_tool(subqueue.tool) && subqueue.capped.is_none_or(|graph| *self.of_graph(graph) > 0)
    }

    pub(super) fn allow_tool(&mut self, tool: ToolNo) -> bool {
        self.of_tool(tool).is_none_or(|left| *left > 0)
    }

    /// Consumes the permits that [`allow`](Self::allow) found.
    pub(super) fn take(&mut self, subqueue: &SubqueueId) {
        let of_graph = subqueue.capped.and_then(|graph| self.of_graphs.get_mut(&graph));
        self.of_tools.get_mut(&subqueue.tool).into_iter().chain(of_graph).for_each(|left| *left -= 1);
    }

    /// The throttled tools that may have a permit again, because time has passed or an `End` is in flight.
    pub(super) fn released_tools(&self) -> BTreeSet<ToolNo> {
        let throttle = &self.state.index.throttle;
        let tools = throttle.due(self.now).chain(self.closed.tools.keys().copied());
        tools.filter(|tool| throttle.holds_tool(*tool)).collect()
    }

    /// The subqueues of the throttled graphs that have an `End` in flight.
    pub(super) fn released_subqueues(&self, class: CostClass) -> impl Iterator<Item = &'a SubqueueId> {
        let index = &self.state.index;
        let graphs = self.closed.graphs.keys().filter(move |graph| index.throttle.holds_graph(**graph));
        graphs.flat_map(move |graph| index.ready.subqueues_of_graph(class, *graph))
    }

    pub(super) fn graphs_with_ends(&self) -> Vec<GraphNo> {
        self.closed.graphs.keys().copied().collect()
    }

    /// The open attempts that a graph has in a class once everything in flight is applied.
    pub(super) fn open_in(&self, graph: GraphNo, class: CostClass) -> u32 {
        let of = |tally: &Tally| tally.graphs.get(&graph).map_or(0, |counts| counts[class.index()]);
        (self.state.index.open_attempts.open_in(graph)[class.index()] + of(&self.opened))
            .saturating_sub(of(&self.closed))
    }

    fn of_tool(&mut self, tool: ToolNo) -> Option<&mut u32> {
        let limiter = self.state.core.limiter(tool)?;
        Some(self.of_tools.entry(tool).or_insert_with(|| {
            let of = |tally: &Tally| tally.tools.get(&tool).copied().unwrap_or(0);
            let usage = self.state.index.throttle.usage(tool);
            let free = limiter.free(usage.counted().saturating_sub(of(&self.closed)));
            free.min(limiter.due(usage.unstarted, self.now)).saturating_sub(of(&self.opened))
        }))
    }

    fn of_graph(&mut self, graph: GraphNo) -> &mut u32 {
        if !self.of_graphs.contains_key(&graph) {
            let most = self.state.graph(graph).and_then(|graph| graph.shape().max_parallel()).unwrap_or(0);
            let open = CostClass::ALL.into_iter().map(|class| self.open_in(graph, class)).sum();
            let unproven = self.state.index.throttle.unproven.of_graph(graph);
            self.of_graphs.insert(graph, most.saturating_sub(open).saturating_sub(unproven));
        }
        self.of_graphs.entry(graph).or_default()
    }
}
