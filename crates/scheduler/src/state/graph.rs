//! The replicated record of one submitted graph.

use std::ops::Range;
use std::sync::Arc;

use antfarm_model::pointer::PointerIndex;
use antfarm_model::{EffectClass, Elapsed, GraphNo, Name, NodeNo, Results, WallTime};
use antfarm_planted::{Bug, planted};
use serde::{Deserialize, Serialize};

use super::backlog::Checkpoint;
use super::flow::{ApprovalAnswer, ChildProgress};
use super::gate::Gate;
use super::ids::{InstanceId, Instances};
use super::instance::{Instance, InstanceState};
use super::restore::Continuation;
use super::result_index::ResultIndex;
use super::shape::Shape;
use crate::collections::{Chunked, SharedMap};

/// The state of a graph as reported to clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GraphState {
    /// The graph's nodes are being run.
    Running,
    /// No instances are assigned until the graph is resumed.
    Paused,
    /// Every node succeeded.
    Succeeded,
    /// A node failed.
    Failed,
    /// A client cancelled the graph.
    Cancelled,
    /// A deadline passed.
    Expired,
}

impl GraphState {
    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
            Self::Expired => "expired",
        }
    }
}

impl std::fmt::Display for GraphState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.as_str())
    }
}

/// The lifecycle phase of a graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum GraphPhase {
    /// The graph's nodes are being run.
    Running,
    /// No instances are assigned until the graph is resumed.
    Paused,
    /// The graph's final state is decided; the value is never `Running` or `Paused`. Remaining attempts are being
    /// cancelled.
    Stopped(GraphState),
}

/// The number of instances in each state, by the order of [`InstanceState::ALL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counts(pub(crate) [u32; InstanceState::ALL.len()]);

impl Counts {
    /// The number of instances in `state`.
    pub const fn of(&self, state: InstanceState) -> u32 {
        self.0[state as usize]
    }

    /// The total number of instances.
    pub fn total(&self) -> u32 {
        self.0.iter().sum()
    }

    pub(crate) fn add(&mut self, state: InstanceState, number: u32) {
        self.0[state as usize] += number;
    }

    pub(crate) fn remove(&mut self, state: InstanceState, number: u32) {
        self.0[state as usize] -= number;
    }

    pub(crate) fn shift(&mut self, from: InstanceState, to: InstanceState, number: u32) {
        self.0[from as usize] -= number;
        self.0[to as usize] += number;
    }
}

/// A node's dependency and completion counters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NodeProgress {
    /// The number of dependencies that the node still waits for.
    pub unresolved: u32,
    /// The number of the node's instances that have neither succeeded nor expired under `on_deadline: continue`.
    pub unsettled: u32,
    /// Whether the node was skipped and will not run.
    pub skipped: bool,
}

/// A submitted graph.
#[derive(Debug, Clone, PartialEq)]
pub struct GraphRecord {
    /// The graph's number, assigned in submission order.
    pub no: GraphNo,
    /// When the graph was submitted, by the cluster's wall clock.
    pub submitted_at: WallTime,
    /// When the graph finished, by the cluster's wall and monotonic clocks.
    pub finished_at: Option<(WallTime, Elapsed)>,
    /// The digest of the submitted graph's canonical form. A revision does not change it.
    pub digest: [u8; 32],
    /// The graph's lifecycle phase.
    pub phase: GraphPhase,
    /// The instance whose failure or expiry ended the graph early, if any. If this is set but `phase` is not `Stopped`,
    /// the graph is *halted*: only its [handlers](Shape::is_handler) still run.
    pub stopped_by: Option<InstanceId>,
    pub(crate) shape: Arc<Shape>,
    pub(crate) counts: Counts,
    pub(crate) progress: Chunked<NodeProgress>,
    pub(crate) instances: Chunked<Instance>,
    pub(crate) checkpoint: Checkpoint,
    pub(crate) results: ResultIndex,
    /// The instances of each `for_each` node whose list came from a result and was not empty. They replace the node's one
    /// entry in `instances`.
    pub(crate) expanded: SharedMap<NodeNo, Chunked<Instance>>,
    pub(crate) gates: Chunked<Gate>,
    /// The progress of each child, by its number.
    pub(crate) children: Chunked<ChildProgress>,
    pub(crate) answers: SharedMap<(NodeNo, u32), Arc<ApprovalAnswer>>,
    pub(crate) cleaning_up: bool,
    /// The current run number. It starts at 1, and each retry of the graph increments it.
    pub(crate) run: u32,
    /// The revisions from the second on.
    pub(crate) revisions: Vec<Arc<super::Revision>>,
    /// Whether idempotency keys derive from `for_each` items, as decided at submission: see [`Self::has_item_keys`].
    pub(crate) item_keys: bool,
    pub(crate) continuation: Option<Box<Continuation>>,
    /// The nodes whose arguments exceeded [`Self::MAX_ARGS_BYTES`] when they became ready.
    pub(crate) large_arguments: SharedMap<NodeNo, ()>,
    /// The name of the token that submitted the graph.
    pub(crate) submitter: Option<Name>,
    /// The schedule that submitted the graph, which may have been deleted since.
    pub(crate) schedule: Option<Name>,
}

impl Results for GraphRecord {
    fn array(&self, node: NodeNo) -> Option<u32> {
        self.array_len(node)
    }

    fn result(&self, node: NodeNo, index: u32) -> Option<&str> {
        self.instance(node, index)?.result().map(AsRef::as_ref)
    }

    fn pointer_index(&self, node: NodeNo, index: u32) -> Option<&PointerIndex> {
        self.results.pointers(node, index)
    }
}

impl GraphRecord {
    /// The size limit of resolved arguments at feature level 1, and for foragers of protocol level 1. See
    /// [`State::args_limit`](crate::State::args_limit).
    pub const MAX_ARGS_BYTES: usize = 1 << 20;

    /// The immutable part of the graph.
    pub fn shape(&self) -> &Shape {
        &self.shape
    }

    /// The state as reported to clients.
    pub fn state(&self) -> GraphState {
        match self.phase {
            GraphPhase::Running => GraphState::Running,
            GraphPhase::Paused => GraphState::Paused,
            GraphPhase::Stopped(state) => state,
        }
    }

    /// The number of instances in each state, as reported to clients.
    pub fn counts(&self) -> Counts {
        let mut counts = self.counts;
        for from in [InstanceState::Waiting, InstanceState::Ready] {
            counts.shift(from, self.shown(from), counts.of(from));
        }
        counts
    }

    /// The number of instances whose result was changed by masking a secret. O(1).
    #[doc(hidden)]
    pub fn masked_results(&self) -> usize {
        self.results.masked
    }

    /// An instance; `None` if there is no such index.
    pub fn instance(&self, node: NodeNo, index: u32) -> Option<&Instance> {
        match self.expanded.get(&node) {
            Some(instances) => instances.get(index as usize),
            None => self.instances.get(self.shape.position(node, index)?),
        }
    }

    /// The number of instances of a node, or 0 if there is no such node. A `for_each` node has one instance while its
    /// list is unknown or empty.
    pub fn instance_count(&self, node: NodeNo) -> u32 {
        self.expanded_len(node).unwrap_or_else(|| self.shape.instances(node))
    }

    /// The number of instances, if the node is an array or a `for_each` node with items.
    pub fn array_len(&self, node: NodeNo) -> Option<u32> {
        self.expanded_len(node).or_else(|| self.shape.node(node)?.array)
    }

    /// An instance's name within its graph, such as `fetch` or `shard[2]`.
    #[doc(hidden)]
    pub fn instance_name(&self, node: NodeNo, index: u32) -> String {
        let name = self.shape.node(node).map_or("", |node| node.id);
        if self.array_len(node).is_some() { format!("{name}[{index}]") } else { name.to_owned() }
    }

    fn expanded_len(&self, node: NodeNo) -> Option<u32> {
        self.expanded.get(&node).and_then(|instances| u32::try_from(instances.len()).ok())
    }

    /// The current run number. It starts at 1, and each retry of the graph increments it.
    pub fn run(&self) -> u32 {
        self.run
    }

    /// All instances of a node.
    pub(crate) fn all_of(&self, node: NodeNo) -> Instances {
        Instances { graph: self.no, node, start: 0, len: self.instance_count(node) }
    }

    /// Whether all instances in the range exist.
    pub(crate) fn contains(&self, instances: &Instances) -> bool {
        self.locate(instances).is_some()
    }

    /// The vector that holds a range of existing instances, and their positions in it.
    pub(crate) fn locate(&self, instances: &Instances) -> Option<(&Chunked<Instance>, Range<usize>)> {
        let Some(expanded) = self.expanded.get(&instances.node) else {
            return Some((&self.instances, self.shape.positions(instances)?));
        };
        let positions = instances.start as usize..instances.start as usize + instances.len as usize;
        (!positions.is_empty() && positions.end <= expanded.len()).then_some((expanded, positions))
    }

    pub(crate) fn locate_mut(&mut self, instances: &Instances) -> Option<(&mut Chunked<Instance>, Range<usize>)> {
        let (_, positions) = self.locate(instances)?;
        Some((self.expanded.get_mut(&instances.node).unwrap_or(&mut self.instances), positions))
    }

    /// Every instance, in order. O(n).
    pub(crate) fn each_instance(&self) -> impl Iterator<Item = (InstanceId, &Instance)> {
        let ids = (0..).map(NodeNo).take(self.shape.node_count()).flat_map(|node| self.all_of(node).iter());
        ids.filter_map(|id| Some((id, self.instance(id.node, id.index)?)))
    }

    /// An instance's state as reported to clients. Unstarted instances appear as cancelled or skipped in a stopped
    /// graph, and as waiting in a paused one.
    pub fn state_of(&self, instance: &Instance) -> InstanceState {
        self.shown(instance.state)
    }

    fn shown(&self, state: InstanceState) -> InstanceState {
        let unstarted = matches!(state, InstanceState::Waiting | InstanceState::Ready);
        match self.phase {
            GraphPhase::Stopped(GraphState::Cancelled) if unstarted => InstanceState::Cancelled,
            GraphPhase::Stopped(_) if unstarted => InstanceState::Skipped,
            GraphPhase::Paused if unstarted => InstanceState::Waiting,
            GraphPhase::Running | GraphPhase::Paused | GraphPhase::Stopped(_) => state,
        }
    }

    /// A node's dependency and completion counters.
    pub fn progress(&self, node: NodeNo) -> Option<&NodeProgress> {
        self.progress.get(node.0 as usize)
    }

    /// Whether only the graph's handlers or its clean-up may still run.
    #[doc(hidden)]
    pub fn is_ending(&self) -> bool {
        self.cleaning_up || self.stopped_by.is_some()
    }

    /// Whether an instance waits for the result of an attempt.
    pub(crate) fn has_running(&self) -> bool {
        self.counts.of(InstanceState::Assigned) + self.counts.of(InstanceState::Running) > 0
    }

    /// Whether any instance can still change state.
    pub(crate) fn has_unfinished(&self) -> bool {
        let unfinished = [InstanceState::Assigned, InstanceState::Running, InstanceState::NeedsDecision];
        let unstarted = [InstanceState::Waiting, InstanceState::Ready];
        unfinished.iter().any(|state| self.counts.of(*state) > 0)
            || (!matches!(self.phase, GraphPhase::Stopped(_))
                && unstarted.iter().any(|state| self.counts.of(*state) > 0))
    }

    /// Splits a range into subranges of identical instances, which have the same state and history.
    pub(crate) fn equal_ranges<'a>(&'a self, instances: &Instances) -> impl Iterator<Item = Instances> + use<'a> {
        let mut left = *instances;
        std::iter::from_fn(move || {
            let (all, positions) = (left.len > 0).then(|| self.locate(&left))??;
            let equal = if left.len == 1 { 1 } else { all.equal(positions).count() };
            Some(left.take_first(u32::try_from(equal.max(1)).unwrap_or(left.len)))
        })
    }

    /// Modifies identical instances together, so that they stay identical and share one history.
    pub(crate) fn change_equal(&mut self, instances: &Instances, change: impl FnOnce(&mut Instance)) {
        if let Some((all, positions)) = self.locate_mut(instances) {
            all.change_equal(positions, change);
        }
    }

    pub(crate) fn instance_mut(&mut self, id: InstanceId) -> Option<&mut Instance> {
        let (all, positions) = self.locate_mut(&Instances::one(id))?;
        all.get_mut(positions.start)
    }

    pub(crate) fn progress_mut(&mut self, node: NodeNo) -> Option<&mut NodeProgress> {
        self.progress.get_mut(node.0 as usize)
    }

    /// Whether the idempotency keys of a node's instances derive from their items rather than their indexes. They do if
    /// the list came from a result and item keys were enabled when the graph was submitted. A literal list changes
    /// only in a revision, so until then its indexes identify its items. The nodes of a child also have the items of its parents.
    #[doc(hidden)]
    pub fn has_item_keys(&self, node: NodeNo) -> bool {
        let mut lists = self.shape.owners(node).map(|child| child.origin.node).chain([node]);
        self.item_keys && lists.any(|list| self.expanded.contains_key(&list)) && !planted(Bug::KeyFollowsIndex)
    }

    /// Whether the leader computes the node's keys, because they do not follow from its name and an index.
    #[doc(hidden)]
    pub fn has_computed_keys(&self, node: NodeNo) -> bool {
        self.has_item_keys(node) || self.has_revised_items(node)
    }

    /// Whether the node needs a forager that supports item keys. A pure tool does not, because it has no effect to
    /// deduplicate.
    #[doc(hidden)]
    pub fn needs_item_keys(&self, node: NodeNo) -> bool {
        self.has_computed_keys(node) && self.shape.tool(node).effects != EffectClass::Pure
    }
}
