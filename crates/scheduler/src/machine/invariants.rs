//! The invariants of the state, one function each.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{Dependency, EffectClass, ForagerNo, NodeNo, ToolNo};

use super::State;
use crate::collections::Garbage;
use crate::index::{Index, PoolInputs, Shares, Timers};
use crate::state::{
    AttemptId, Core, Counts, GraphPhase, GraphRecord, Instance, InstanceId, InstanceState, ResultIndex, Stage,
};

/// A state with fewer instances and attempts than this is checked in full after every apply, in an optimized build.
#[cfg(checked_state)]
const SMALL: usize = 1_000;

/// A state above `SMALL` is checked in full once per this many entries.
#[cfg(checked_state)]
const EVERY: u64 = 1_024;

/// How many instances and attempts of a small state are checked per entry, on average. Without optimization, checking
/// all of them would make a queen take seconds to replay a short log.
#[cfg(checked_state)]
const CHECKED_PER_ENTRY: usize = if cfg!(unoptimized) { 8 } else { SMALL };

impl State {
    /// Checks every invariant. O(n log n).
    ///
    /// # Panics
    /// If an invariant is violated. The message names the invariant and the record.
    pub fn check(&self) {
        let core = &self.core;
        let mut at_instances = BTreeMap::new();
        for graph in core.graphs.values() {
            check_instances(graph, &mut at_instances);
            let most = graph.shape.max_parallel().unwrap_or(u32::MAX);
            assert!(self.index.open_attempts.open_of(graph.no) <= most, "graph {}: exceeds max_parallel", graph.no);
            progress_matches_instances(graph);
            gates_wait_for_everything_before(graph);
            results_are_indexed(graph);
            children_end_before_their_parents(graph);
            finished_graphs_are_finished(graph);
        }
        attempts_are_known_on_both_sides(core, &at_instances);
        foragers_keep_their_slots(core);
        tool_users_are_counted(core);
        self.check_leases();
        self.check_access();
        self.check_requests();
        self.check_schedules();
        self.check_files();
        only_active_graphs_have_tasks(core);
        self.tools_are_in_use();
        self.indexes_are_derived();
    }

    #[cfg(checked_state)]
    pub(crate) fn check_after_apply(&self) {
        let instances: usize = self.core.graphs.values().map(|graph| graph.counts.total() as usize).sum();
        let size = instances + self.index.open_attempts.total();
        let period = if size < SMALL { (size / CHECKED_PER_ENTRY + 1) as u64 } else { EVERY };
        if self.core.applied.index.0.is_multiple_of(period) {
            self.check();
        }
    }

    fn tools_are_in_use(&self) {
        for (no, tool) in &self.core.tools {
            let reason = tool.manifest.is_some() || tool.users > 0 || self.index.holders.contains_key(no);
            assert!(reason, "tool {}: without a manifest, in no graph and at no forager", tool.name);
        }
    }

    fn indexes_are_derived(&self) {
        let mut derived = Index::rebuild(&self.core);
        let Index {
            tools,
            holders,
            foragers,
            forager_names,
            graphs,
            datasets,
            schedules,
            open_attempts,
            finished,
            ready,
            timers,
            waits,
            free,
            offers,
            allocations,
            auto_prefetching,
            restricted,
            throttle,
            shares,
            changed: _,
            last_assigned: _,
        } = &self.index;
        assert_eq!(*tools, derived.tools, "the index of tools is derived");
        assert_eq!(*holders, derived.holders, "the holders of tools are derived");
        assert_eq!(*foragers, derived.foragers, "the index of foragers is derived");
        assert_eq!(*forager_names, derived.forager_names, "the names of foragers are derived");
        assert_eq!(*graphs, derived.graphs, "the index of graphs is derived");
        assert_eq!(*datasets, derived.datasets, "the numbers of datasets are derived");
        assert_eq!(*schedules, derived.schedules, "the index of schedules is derived");
        assert_eq!(*open_attempts, derived.open_attempts, "who holds attempts of which graph is derived");
        assert_eq!(*finished, derived.finished, "the index of finished graphs is derived");
        let mut ready = ready.clone();
        ready.advance(usize::MAX, &mut Garbage::default());
        assert_eq!(*offers, derived.offers, "the properties of foragers are derived");
        // Snapshots do not store the turns of the fair order, so the rebuilt queues take the live ranks.
        let inputs = PoolInputs { core: &self.core, offers, free, throttle, shares: shares.as_ref() };
        ready.reorder(inputs);
        if shares.is_some() {
            derived.ready.touch_all();
            derived.ready.reorder(inputs);
        }
        assert_eq!(ready, derived.ready, "the ready queues are derived");
        assert_eq!(*waits, derived.waits, "what waits for the leader or an answer is derived");
        assert_eq!(*throttle, derived.throttle, "what is at a limit is derived");
        assert!(
            self.index.ready.is_moving()
                || shares.as_ref().map(Shares::without_turns) == derived.shares.as_ref().map(Shares::without_turns),
            "the shares of graphs are derived"
        );
        assert_eq!(*free, derived.free, "the index of free slots is derived");
        assert_eq!(*allocations, derived.allocations, "the allocated and spare resources are derived");
        assert_eq!(*auto_prefetching, derived.auto_prefetching, "the foragers that size their prefetch are derived");
        assert_eq!(*restricted, derived.restricted, "the foragers with trials or quarantined commands are derived");
        assert!(timers.covers(&derived.timers, self.core.elapsed), "every timer that is needed is set");
        let of_foragers = |timers: &Timers| timers.of_foragers(self.core.elapsed).cloned().collect::<Vec<_>>();
        assert_eq!(of_foragers(timers), of_foragers(&derived.timers), "foragers have no timer that is not needed");
    }
}

/// Checks a graph's instances in one pass, and adds their open attempts to `attempts`.
fn check_instances(graph: &GraphRecord, attempts: &mut BTreeMap<AttemptId, ForagerNo>) {
    let mut counts = Counts::default();
    for (id, instance) in graph.each_instance() {
        counts.add(instance.state, 1);
        open_attempts_have_open_states(id, instance);
        outputs_belong_to_their_instance(graph, id, instance);
        for open in instance.open.as_slice() {
            only_some_effects_overlap(graph, id, instance);
            attempts.insert(AttemptId { instance: id, fence: open.fence }, open.forager);
        }
    }
    assert_eq!(counts, graph.counts, "graph {}: the counts of its instances are true", graph.no);
}

fn open_attempts_have_open_states(id: InstanceId, instance: &Instance) {
    let needs_one = matches!(instance.state, InstanceState::Assigned | InstanceState::Running);
    assert!(!needs_one || !instance.open.is_empty(), "{id}: {} without an open attempt", instance.state);
    let has_none = matches!(instance.state, InstanceState::Waiting | InstanceState::NeedsDecision);
    assert!(!has_none || instance.open.is_empty(), "{id}: {} with an open attempt", instance.state);
    let undecided = instance.closed.last().is_some_and(|last| last.decided.is_none());
    let needs_decision = instance.state == InstanceState::NeedsDecision;
    assert!(!needs_decision || undecided, "{id}: {} about nothing, or what was decided", instance.state);
    assert!(instance.closed.len() <= Instance::MAX_CLOSED, "{id}: remembers {} attempts", instance.closed.len());
}

fn only_some_effects_overlap(graph: &GraphRecord, id: InstanceId, instance: &Instance) {
    let effects = graph.shape.tool(id.node).effects;
    let most = if effects.may_overlap() { 2 } else { 1 };
    assert!(instance.open.len() <= most, "{id}: {} open attempts of a tool that is {effects}", instance.open.len());
    let guarded = matches!(effects, EffectClass::Guarded | EffectClass::Irrevocable);
    let reissued = instance.state == InstanceState::Ready && !instance.open.is_empty();
    assert!(!guarded || !reissued, "{id}: ready again while an attempt of a tool that is {effects} is open");
}

fn outputs_belong_to_their_instance(graph: &GraphRecord, id: InstanceId, instance: &Instance) {
    let Some(outputs) = instance.outputs() else { return };
    assert!(instance.state == InstanceState::Succeeded, "{id}: {} with outputs", instance.state);
    assert!(graph.shape.may_have_outputs_at(id.node), "{id}: has outputs that its node does not declare");
    assert_eq!(graph.instance_now(&outputs.key.into()), Some(id), "outputs have their instance's key");
}

fn progress_matches_instances(graph: &GraphRecord) {
    for node in (0..).map(NodeNo).take(graph.shape.node_count()) {
        let progress = graph.progress(node).expect("every node has its progress");
        let succeeded = (0..graph.instance_count(node))
            .filter_map(|index| graph.instance(node, index))
            .filter(|instance| instance.state == InstanceState::Succeeded)
            .count();
        let settled = graph.instance_count(node) - progress.unsettled + graph.unreleased_count(node);
        assert!(settled as usize >= succeeded, "graph {}, node {node}: a result counts as settled", graph.no);
        assert!(
            progress.unresolved <= graph.shape.dependency_count(node),
            "graph {}, node {node}: dependencies",
            graph.no
        );
    }
}

/// Checks that each gate's `pending` count is never too low. The count may still include dependencies whose gates have
/// opened.
fn gates_wait_for_everything_before(graph: &GraphRecord) {
    for (node, spec) in graph.shape.nodes() {
        let Some(gate) = graph.gates.get(node.0 as usize) else { return };
        let has_ended = |id: &InstanceId| graph.instance(node, id.index).is_some_and(Instance::has_ended);
        let running = graph.all_of(node).iter().filter(|id| !has_ended(id)).count();
        let is_closed = |of: &Dependency| graph.gates.get(of.node.0 as usize).is_some_and(|gate| gate.pending > 0);
        let dependencies = spec.dependencies();
        let least = running + dependencies.keys().filter(|of| is_closed(of)).count();
        let range = least..=running + dependencies.len();
        assert!(range.contains(&(gate.pending as usize)), "graph {}, node {node}: {gate:?}, not {range:?}", graph.no);
    }
}

fn children_end_before_their_parents(graph: &GraphRecord) {
    for child in graph.shape.children() {
        let ((node, index), pending) = (child.parent(), graph.child_progress(child).pending);
        let parent = graph.instance(node, index).expect("a child has its parent");
        let is_closed = |node: &NodeNo| graph.gates.get(node.0 as usize).is_some_and(|gate| gate.pending > 0);
        assert!(pending as usize >= child.nodes().filter(is_closed).count(), "graph {}: child {}", graph.no, child.no);
        let has_ended = parent.state.is_final() && pending == 0;
        assert!(
            has_ended || parent.stage == Stage::InChild,
            "graph {}: child {} outlives its parent",
            graph.no,
            child.no
        );
    }
}

fn finished_graphs_are_finished(graph: &GraphRecord) {
    assert_eq!(
        graph.finished_at.is_some(),
        !graph.has_unfinished(),
        "graph {}: finished when nothing is left",
        graph.no
    );
    let stopped = matches!(graph.phase, GraphPhase::Stopped(_));
    assert!(stopped || graph.finished_at.is_none(), "graph {}: a finished graph has a fate", graph.no);
}

fn attempts_are_known_on_both_sides(core: &Core, at_instances: &BTreeMap<AttemptId, ForagerNo>) {
    let at_foragers: BTreeMap<AttemptId, ForagerNo> =
        core.foragers.values().flat_map(|forager| forager.attempts().map(|(id, _)| (*id, forager.no))).collect();
    assert_eq!(*at_instances, at_foragers, "instances and foragers agree on the open attempts");
}

fn foragers_keep_their_slots(core: &Core) {
    for forager in core.foragers.values() {
        for (id, attempt) in forager.attempts() {
            assert_eq!(attempt.incarnation, forager.incarnation, "{id}: addressed to the incarnation that counts");
        }

        let has = |tool| forager.tools.contains(&tool);
        assert!(forager.standing.is_within_bounds(has), "forager {}: what speaks against it is bounded", forager.name);
        for (work, failures) in forager.standing.failing() {
            let is_on_trial = failures.trial_until.is_some();
            assert!(!is_on_trial || failures.quarantined_until.is_none(), "{work:?}: a quarantine ends its trial");
        }
    }
}

fn tool_users_are_counted(core: &Core) {
    let mut users: BTreeMap<ToolNo, u32> = core.tools.keys().map(|tool| (*tool, 0)).collect();
    for tool in core.graphs.values().map(Arc::as_ref).flat_map(|graph| graph.shape().tools()) {
        *users.get_mut(&tool.tool).expect("a tool that is used is known") += 1;
    }
    assert!(core.tools.values().map(|tool| tool.users).eq(users.into_values()), "the users of every tool are counted");
}

fn results_are_indexed(graph: &GraphRecord) {
    assert!(graph.results == ResultIndex::of(graph), "graph {}: result index", graph.no);
}

fn only_active_graphs_have_tasks(core: &Core) {
    for (no, tasks) in &core.backlog.tasks {
        let active = core.graphs.get(no).is_some_and(|graph| !matches!(graph.phase, GraphPhase::Stopped(_)));
        assert!(active && !tasks.is_empty(), "graph {no}: in the backlog with nothing to do");
    }
}
