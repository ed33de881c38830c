//! Speculatively assigns nodes in the entry that makes them ready, which saves one commit on an idle cluster.
//!
//! A wrong guess is harmless: `apply` refuses it, and the next decision assigns what is left. Speculation uses only
//! free slots, and only if no other instance waits for the same foragers, so it overtakes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{CostClass, GraphNo, Name, NodeNo};

use super::Now;
use super::assign::Assignments;
use super::in_flight::InFlight;
use super::liveness::Liveness;
use super::placer::{Place, Placer};
use crate::command::{Command, GraphSource};
use crate::index::{QueueItem, SubqueueId};
use crate::machine::State;
use crate::state::{GraphPhase, GraphRecord, InstanceId, Instances, Shape};

/// Larger graphs are not assigned speculatively, because decoding them takes longer than waiting for the next entry.
const MAX_GRAPH_BYTES: usize = 4_096;

/// Maximum number of edges followed per entry.
const MAX_EDGES: usize = 4_096;

/// Maximum number of a subqueue's instances that `others_wait` examines.
const MAX_ASSIGNED: usize = 64;

/// The speculative assignments that `foresee` returns, for instances that are not ready yet.
#[derive(Debug, Default)]
pub struct Foreseen {
    /// The assignments. They must be applied after the commands that they were derived from.
    pub commands: Vec<Command>,
    /// The cost class of each assigned node, whose graph may not be in the state yet.
    pub(crate) classes: BTreeMap<(GraphNo, NodeNo), CostClass>,
}

impl Foreseen {
    /// Maximum number of instances assigned speculatively per entry.
    #[doc(hidden)]
    pub const MAX_INSTANCES: usize = 256;
}

/// A node that the entry being proposed will make ready.
struct PendingNode {
    shape: Arc<Shape>,
    graph: GraphNo,
    node: NodeNo,
}

/// Speculatively assigns the nodes that `commands` will make ready. The commands belong to proposal number `proposal`
/// and must already be in `in_flight`. Costs O(log n) for each byte of a small graph, each ended attempt and each of at
/// most `MAX_EDGES` edges.
pub fn foresee(
    state: &State,
    in_flight: &InFlight,
    proposal: u64,
    now: Now,
    liveness: &Liveness,
    commands: &[&Command],
) -> Foreseen {
    let no_foragers = BTreeSet::new();
    let mut placer = Placer::new(state, in_flight, now, liveness, &no_foragers);
    if !CostClass::ALL.into_iter().any(|class| placer.has_capacity_left(class)) {
        return Foreseen::default();
    }
    let mut pending = if in_flight.has_other_submission(proposal) { Vec::new() } else { submitted(state, commands) };
    pending.extend(released(state, commands));
    let mut speculation = Speculation { placer, assignments: Assignments::default(), classes: BTreeMap::new() };
    for node in &pending {
        speculation.assign(node);
    }
    let Speculation { assignments, classes, .. } = speculation;
    Foreseen { commands: assignments.into_commands(state), classes }
}

/// The roots of small new graphs. Graph numbers are predicted from the order of the submissions.
fn submitted(state: &State, commands: &[&Command]) -> Vec<PendingNode> {
    let mut pending = Vec::new();
    let mut graph = state.core.next_graph;
    let mut ids: Vec<Name> = Vec::new();
    for command in commands {
        if command.scheduled_graph().is_some() {
            break; // later graph numbers are unpredictable: this run may or may not take one
        }
        if command.may_number_dataset() {
            break;
        }
        if matches!(command, Command::SubmitBatch(_)) {
            break; // decoding it takes longer than waiting for the next entry
        }
        let Command::Submit(source) = command else { continue };
        let GraphSource::Inline(bytes) = source else { break };
        if bytes.len() > MAX_GRAPH_BYTES {
            break;
        }
        let Ok(document) = crate::storage::decode_graph(bytes) else { break };
        if state.is_taken(&document.id) || ids.contains(&document.id) {
            continue;
        }
        if document.bundle.is_some_and(|digest| state.bundle(&digest).is_none()) {
            break; // the submission is refused, unless this entry also puts the bundle
        }
        ids.push(document.id.clone());
        let Ok(shape) = Shape::new(document, |name| state.tool_use(name)).map(Arc::new) else { continue };
        let roots = shape.nodes().map(|(node, _)| node).filter(|node| shape.dependency_count(*node) == 0);
        pending.extend(roots.map(|node| PendingNode { shape: Arc::clone(&shape), graph, node }));
        graph = GraphNo(graph.0 + 1);
    }
    pending
}

/// The nodes that wait only for instances that succeed in this entry.
fn released(state: &State, commands: &[&Command]) -> Vec<PendingNode> {
    let mut pending = Vec::new();
    let mut settled: BTreeMap<(GraphNo, NodeNo), u32> = BTreeMap::new();
    let mut resolved: BTreeMap<(GraphNo, NodeNo), u32> = BTreeMap::new();
    let mut edges_left = MAX_EDGES;
    for (graph, id) in succeeded(state, commands) {
        let shape = graph.shape();
        let settled = settled.entry((id.graph, id.node)).or_default();
        *settled += 1;
        let all_are = graph.progress(id.node).is_some_and(|progress| progress.unsettled == *settled);
        let of_all = if all_are { shape.successors_of_all(id.node) } else { &[] };
        let of_one = shape.successors_of_one(id.node, id.index);
        let Some(left) = edges_left.checked_sub(of_all.len() + of_one.len()) else { continue };
        edges_left = left;
        for successor in of_all.iter().chain(of_one) {
            let resolved = resolved.entry((id.graph, successor.node)).or_default();
            *resolved += 1;
            let progress = graph.progress(successor.node);
            if progress.is_some_and(|progress| !progress.skipped && progress.unresolved == *resolved) {
                pending.push(PendingNode { shape: Arc::clone(&graph.shape), graph: id.graph, node: successor.node });
            }
        }
    }
    pending
}

/// The instances that have successors and whose success `apply` will accept, with their graphs.
fn succeeded<'a>(state: &'a State, commands: &'a [&Command]) -> impl Iterator<Item = (&'a GraphRecord, InstanceId)> {
    let ends = commands.iter().filter_map(|command| {
        let Command::End { forager, attempts, outcome } = command else { return None };
        outcome.result()?;
        let graph = state.graph(attempts.instances.graph)?;
        let matters = graph.phase == GraphPhase::Running && graph.shape().has_successors(attempts.instances.node);
        let is_behind = state.core.backlog.tasks.contains_key(&graph.no);
        (matters && !is_behind).then_some((graph, *forager, attempts))
    });
    ends.flat_map(move |(graph, forager, attempts)| {
        let accepted = attempts.iter().filter(move |id| state.holder(id) == Some(forager));
        accepted.map(move |id| (graph, id.instance))
    })
}

struct Speculation<'a> {
    placer: Placer<'a>,
    assignments: Assignments,
    classes: BTreeMap<(GraphNo, NodeNo), CostClass>,
}

impl Speculation<'_> {
    fn assign(&mut self, pending: &PendingNode) {
        let PendingNode { shape, graph, node } = pending;
        let (graph, node) = (*graph, *node);
        let Placer { state, now, .. } = self.placer;
        let Some(spec) = shape.node(node) else { return };
        let too_early = spec.not_before.is_some_and(|moment| moment > now.wall);
        let too_late = spec.deadline.is_some_and(|deadline| deadline <= now.wall);
        let (class, subqueue) = (shape.tool(node).class, SubqueueId::of(shape, graph, node));
        let is_limited =
            subqueue.capped.is_some() || subqueue.size.is_some() || state.core.limiter(subqueue.tool).is_some();
        if too_early || too_late || is_limited || !shape.is_unconditional(node) || self.others_wait(class, &subqueue) {
            return;
        }
        for instance in (Instances { graph, node, start: 0, len: spec.instances() }).iter() {
            if self.assignments.len() == Foreseen::MAX_INSTANCES {
                return;
            }
            let Place::At(forager) = self.placer.place(class, &subqueue, instance) else { return };
            self.assignments.push(forager, instance);
            self.classes.insert((graph, node), class);
        }
    }

    /// Whether the subqueue has a ready instance without an assignment in flight.
    fn others_wait(&self, class: CostClass, subqueue: &SubqueueId) -> bool {
        let mut items = self.placer.state.index.ready.iter_subqueue(class, subqueue);
        let is_assigned = |item: QueueItem| self.placer.in_flight.is_assigned(&item.instance);
        items.by_ref().take(MAX_ASSIGNED).any(|item| !is_assigned(item)) || items.next().is_some()
    }
}
