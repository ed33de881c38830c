//! A snapshot of one graph, from which handlers build views without holding the state lock.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use antfarm_api::view;
use antfarm_api::views::{CountsView, Graph, JsonText, MaskedResults, Node, OutputsView, Trouble, WarningView};
use antfarm_model::document::{arguments_as_written, command_as_written};
use antfarm_model::{Dependency, ForagerNo, InstanceName, LogIndex, Name, NodeNo, SHELL_TOOL, failure_cause};
use antfarm_protocol::session::Details;
use antfarm_scheduler::{Ending, FailureKind, GraphRecord, Instance, InstanceId, InstanceState, Pending, Stage, State};

use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::api::resources::archive::lookup::{Loaded, split_reference};
use crate::convert::{ToApi, graph_view, label_map};
use crate::wording::for_display;

/// Views of graphs with more instances than this are built on a blocking thread.
const MAX_INLINE: u32 = 20_000;

/// Maximum number of dependencies listed for a node.
const MAX_DEPENDENCIES: usize = 100;

/// The length to which a `for_each` item is cut.
const MAX_ITEM_CHARS: usize = 100;

/// Maximum number of instances in each list of a graph's view.
pub(super) const MAX_LISTED: usize = 5;

/// A snapshot of one graph. Taking one costs O(log n).
pub(crate) struct GraphSnapshot {
    pub(crate) graph: Arc<GraphRecord>,
    /// The last log index applied to the snapshot.
    pub(crate) at: LogIndex,
    /// Set if the graph was read from the archive.
    pub(crate) archived: Option<Arc<Loaded>>,
    /// The number of instances that wait for an answer.
    pub(super) approvals: u32,
    /// The first [`MAX_LISTED`] of them.
    pub(super) asking: Vec<InstanceId>,
    foragers: Arc<BTreeMap<ForagerNo, Name>>,
    args_limit: usize,
}

/// A node of a graph, or one instance of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeRef {
    pub(crate) node: NodeNo,
    /// The instance's index, or `None` for a whole array node.
    pub(crate) index: Option<u32>,
}

pub(super) fn consecutive(first: NodeNo, len: usize) -> Range<u32> {
    first.0..first.0.saturating_add(u32::try_from(len).unwrap_or(u32::MAX))
}

/// Those of `nodes` that do not precede a page's cursor.
pub(crate) fn nodes_from(nodes: Range<u32>, cursor: Option<NodeRef>) -> impl Iterator<Item = NodeNo> {
    (nodes.start.max(cursor.map_or(0, |cursor| cursor.node.0))..nodes.end).map(NodeNo)
}

impl Api {
    /// Takes a snapshot of the graph with this id, without looking in the archive.
    pub(crate) fn snapshot(&self, id: &str) -> Result<GraphSnapshot, Problem> {
        self.shared.replica.read(|state| GraphSnapshot::of(state, id))
    }

    /// Reads the state that a snapshot was taken from: that of an archived graph, or else the cluster's.
    pub(crate) fn read_source<T>(&self, archived: Option<&Loaded>, f: impl FnOnce(&State) -> T) -> T {
        match archived {
            Some(archived) => f(&archived.state),
            None => self.shared.replica.read(f),
        }
    }

    /// Runs `f` on a snapshot. Uses a blocking thread for a large graph, so that other requests are not delayed.
    pub(crate) async fn build_view<T: Send + 'static>(
        &self,
        snapshot: GraphSnapshot,
        f: impl FnOnce(&GraphSnapshot) -> T + Send + 'static,
    ) -> T {
        if snapshot.graph.counts().total() <= MAX_INLINE {
            f(&snapshot)
        } else {
            self.build_large_view(move || f(&snapshot)).await
        }
    }

    /// Waits for its turn, then runs `f` on a blocking thread. The turn lasts until the caller has the view.
    pub(crate) async fn build_large_view<T: Send + 'static>(&self, f: impl FnOnce() -> T + Send + 'static) -> T {
        let turn = self.large_views.clone().acquire_owned().await;
        self.shared.env.blocking(move || (f(), turn)).await.0
    }
}

impl GraphSnapshot {
    pub(crate) fn of(state: &State, id: &str) -> Result<Self, Problem> {
        let no = current_graph(state, id)?.no;
        Ok(Self {
            graph: state.shared_graph(no).ok_or_else(|| no_such_graph(id))?,
            at: state.applied().index,
            archived: None,
            approvals: u32::try_from(state.pending_count(Pending::Approval, Some(no))).unwrap_or(u32::MAX),
            asking: state.pending(Pending::Approval, Some(no), None).take(MAX_LISTED).collect(),
            foragers: state.forager_names(),
            args_limit: state.args_limit(),
        })
    }

    pub(crate) fn of_archived(loaded: Arc<Loaded>, id: &str, at: LogIndex) -> Result<Self, Problem> {
        let (snapshot, foragers) = (Self::of(&loaded.state, id)?, Arc::new(loaded.foragers.iter().cloned().collect()));
        Ok(Self { at, foragers, archived: Some(loaded), ..snapshot })
    }

    /// Resolves a node or instance name from a request path, such as `fan` or `fan[3]`.
    pub(crate) fn node_ref(&self, text: &str) -> Result<NodeRef, Problem> {
        let name =
            InstanceName::with_parents(text).map_err(|error| Problem::bad_request(format!("{text:?}: {error}")))?;
        let shape = self.graph.shape();
        let graph = &shape.graph().id;
        let node = shape.node_named(name.node.as_str());
        let node = node.ok_or_else(|| {
            if let Some(parent) = self.unstarted_parent(&name.node) {
                return Problem::not_found(format!(
                    "there is no node {text}: the sub-graph of {parent} has not started"
                ));
            }
            Problem::not_found(format!(
                "the graph {graph} has no node {}: `antfarm graph show {graph} --nodes` lists them",
                name.node
            ))
        })?;
        match (self.graph.array_len(node), name.index) {
            (None, None) => Ok(NodeRef { node, index: Some(0) }),
            (None, Some(_)) if shape.control(node).is_some_and(|control| control.for_each.is_some()) => {
                Err(Problem::not_found(format!("the for_each list of {} is empty or not known yet", name.node)))
            }
            (None, Some(_)) => Err(Problem::not_found(format!("{} is not an array: leave the index out", name.node))),
            (Some(count), Some(index)) if index >= count => Err(Problem::not_found(format!(
                "{} has {count} instances, numbered from 0: there is no {text}",
                name.node
            ))),
            (Some(_), index) => Ok(NodeRef { node, index }),
        }
    }

    /// Resolves a name from a request path to one instance. Fails for a whole array node.
    pub(crate) fn instance_id(&self, text: &str) -> Result<InstanceId, Problem> {
        let node_ref = self.node_ref(text)?;
        match node_ref.index {
            Some(index) => Ok(InstanceId { graph: self.graph.no, node: node_ref.node, index }),
            None => Err(Problem::bad_request(format!("{text} is an array: name one instance, such as {text}[0]"))),
        }
    }

    /// All instances in order.
    pub(crate) fn instances(&self) -> impl Iterator<Item = (NodeRef, &Instance)> {
        self.instances_of(self.numbers())
    }

    /// All node numbers. Those of a sub-graph that a retry has discarded have no node and no instances.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = NodeNo> + use<> {
        self.all_nodes().map(NodeNo)
    }

    pub(crate) fn all_nodes(&self) -> Range<u32> {
        consecutive(NodeNo(0), self.graph.shape().node_count())
    }

    pub(crate) fn instances_of(
        &self,
        nodes: impl Iterator<Item = NodeNo>,
    ) -> impl Iterator<Item = (NodeRef, &Instance)> {
        nodes.flat_map(|node| self.instances_from(node, 0))
    }

    /// The instances of `nodes` that follow a page's cursor. Earlier ones are not visited.
    pub(crate) fn instances_after(
        &self,
        nodes: Range<u32>,
        cursor: Option<NodeRef>,
    ) -> impl Iterator<Item = (NodeRef, &Instance)> {
        nodes_from(nodes, cursor).flat_map(move |node| {
            let own = cursor.filter(|cursor| cursor.node == node);
            self.instances_from(node, own.map_or(0, |cursor| cursor.index.map_or(u32::MAX, |index| index + 1)))
        })
    }

    fn instances_from(&self, node: NodeNo, first: u32) -> impl Iterator<Item = (NodeRef, &Instance)> {
        (first..self.graph.instance_count(node))
            .filter_map(move |index| Some((NodeRef { node, index: Some(index) }, self.graph.instance(node, index)?)))
    }

    /// Refers to a whole node: without an index for an array node, and with index 0 otherwise.
    pub(crate) fn whole_node(&self, node: NodeNo) -> NodeRef {
        NodeRef { node, index: self.graph.array_len(node).is_none().then_some(0) }
    }

    /// The display name of a node or instance, such as `fan[3]`.
    pub(crate) fn name(&self, node_ref: NodeRef) -> String {
        let Some(spec) = self.graph.shape().node(node_ref.node) else { return "?".into() };
        match (self.graph.array_len(node_ref.node), node_ref.index) {
            (Some(_), Some(index)) => format!("{}[{index}]", spec.id),
            (Some(_) | None, _) => spec.id.to_owned(),
        }
    }

    /// The start of the `for_each` item of an instance, or else of its nearest parent.
    fn item(&self, NodeRef { node, index }: NodeRef) -> Option<String> {
        let parents = self.graph.shape().owners(node).map(antfarm_scheduler::Child::parent);
        let mut instances = index.map(|index| (node, index)).into_iter().chain(parents);
        let item = instances.find_map(|(node, index)| self.graph.array_len(node).and(self.graph.item(node, index)))?;
        Some(item.chars().take(MAX_ITEM_CHARS).collect())
    }

    /// The name of a forager, or its number if it has been removed from the registry.
    pub(crate) fn forager(&self, number: ForagerNo) -> String {
        if number == antfarm_scheduler::Activation::UNKNOWN_FORAGER {
            return "(unknown)".to_owned();
        }
        self.foragers.get(&number).map_or_else(|| format!("#{} (forgotten)", number.0), ToString::to_string)
    }

    pub(crate) fn node_view(&self, node_ref: NodeRef) -> Node {
        let shape = self.graph.shape();
        let spec = shape.node(node_ref.node).expect("a NodeRef refers to an existing node");
        let tool = shape.tool(node_ref.node);
        let (state, instances) = self.states(node_ref);
        let instance = node_ref.index.and_then(|index| self.graph.instance(node_ref.node, index));
        let open = instance.and_then(|instance| instance.open.last());
        let (reason, cause) = self.reason_and_cause(node_ref).unzip();
        view!(Node {
            graph: shape.graph().id.to_string(),
            id: self.name(node_ref),
            node: spec.id.to_string(),
            index: self.graph.array_len(node_ref.node).and(node_ref.index),
            item: self.item(node_ref),
            tool: spec.tool.to_string(),
            class: tool.class.to_api().into(),
            effects: tool.effects.to_api().into(),
            state: state.to_api().into(),
            instances,
            attempts: instance.map_or(0, |instance| instance.attempts),
            failures: instance.map_or(0, |instance| instance.failures),
            forager: open.map(|open| self.forager(open.forager)),
            fence: open.map(|open| open.fence.0),
            deadline: spec.deadline.map(|at| at.to_string()),
            not_before: spec.not_before.map(|at| at.to_string()),
            timeout: shape.timeout(node_ref.node).to_string(),
            retries: shape.retries(node_ref.node),
            pin: spec.pin.map(ToString::to_string),
            reason,
            cause,
        })
    }

    /// Like `node_view`, with dependencies, arguments and result.
    pub(crate) fn detailed_node_view(&self, node_ref: NodeRef) -> Node {
        let spec = self.graph.shape().node(node_ref.node).expect("a NodeRef refers to an existing node");
        let needs: Vec<Dependency> = spec.needs().collect();
        let names = needs.iter().take(MAX_DEPENDENCIES).map(|of| self.name(NodeRef { node: of.node, index: of.index }));
        let args = self
            .graph
            .arguments_within(
                node_ref.node,
                node_ref.index.filter(|_| self.graph.array_len(node_ref.node).is_some()),
                self.args_limit,
            )
            .ok();
        let is_shell = spec.tool.as_str() == SHELL_TOOL;
        let written = args.as_deref().filter(|_| is_shell).and_then(arguments_as_written);
        let args = written.or(args).map(Into::into);
        let result = node_ref.index.and_then(|index| self.graph.instance(node_ref.node, index)?.result().cloned());
        let mut view = self.node_view(node_ref);
        (view.needs, view.needs_count) = (Some(names.collect()), Some(needs.len()));
        if is_shell && let Some((command, shell)) = command_as_written(spec.json()) {
            (view.command, view.shell) = (Some(command), Some(shell.to_owned()));
        }
        view.args = Some(args.map_or_else(JsonText::null, JsonText::shared));
        view.result = Some(result.map_or_else(JsonText::null, JsonText::shared));
        view
    }

    /// The view with all fields. It may parse results, so a node with a condition needs a blocking thread.
    pub(crate) fn full_node_view(&self, node_ref: NodeRef) -> Node {
        let mut view = self.detailed_node_view(node_ref);
        view.requires = label_map(self.graph.shape().requires(node_ref.node).map(AsRef::as_ref));
        view.secrets = self.graph.shape().secrets(node_ref.node).as_slice().to_vec();
        view.outputs = self.outputs(node_ref);
        view.flow = self.node_flow(node_ref);
        view.flow.condition = self.condition_with_values(node_ref);
        view.resources = self.node_resources(node_ref);
        view
    }

    /// The indexes of the instances that `node_ref` selects.
    pub(crate) fn indexes(&self, node_ref: NodeRef) -> Range<u32> {
        node_ref.index.map_or_else(|| 0..self.graph.instance_count(node_ref.node), |index| index..index + 1)
    }

    /// The committed outputs of an instance, or their sum for a whole array node. `None` if no instance has any.
    pub(crate) fn outputs(&self, node_ref: NodeRef) -> Option<OutputsView> {
        self.graph.shape().has_outputs().then_some(())?;
        self.indexes(node_ref)
            .filter_map(|index| self.graph.producer(node_ref.node, index)?.outputs())
            .map(|outputs| OutputsView { files: outputs.files.into(), bytes: outputs.bytes })
            .reduce(|sum, one| OutputsView { files: sum.files + one.files, bytes: sum.bytes.saturating_add(one.bytes) })
    }

    /// The command that runs a node and its successors again.
    pub(crate) fn rerun_command(&self, node: NodeNo) -> String {
        let (graph, node) = (&self.graph.shape().graph().id, self.name(NodeRef { node, index: None }));
        format!("antfarm graph retry {graph} --from {node}")
    }

    /// The state of a node or instance. For a whole array node, also the instance counts by state.
    pub(crate) fn states(&self, node_ref: NodeRef) -> (InstanceState, Option<CountsView>) {
        let state_of = |index| self.graph.instance(node_ref.node, index).map(|one| self.graph.state_of(one));
        if let Some(index) = node_ref.index {
            return (state_of(index).unwrap_or_default(), None);
        }
        let mut counts = CountsView::default();
        let number = self.graph.instance_count(node_ref.node);
        (0..number).filter_map(state_of).for_each(|state| counts.count(state.to_api(), 1));
        // Items that the node's `if` filtered out do not make the others look skipped.
        let is_filtered =
            |index| self.graph.instance(node_ref.node, index).is_some_and(|it| it.stage() == Stage::Filtered);
        if counts.skipped > 0
            && counts.succeeded > 0
            && (0..number).all(|index| is_filtered(index) || state_of(index) == Some(InstanceState::Succeeded))
        {
            return (InstanceState::Succeeded, Some(counts));
        }
        let least_advanced = STATE_PRECEDENCE.into_iter().find(|state| counts.of(state.to_api()) > 0);
        (least_advanced.unwrap_or_default(), Some(counts))
    }

    pub(crate) fn masked_results(&self) -> Option<MaskedResults> {
        let count = self.graph.masked_results();
        let masked = self.instances().filter(|(_, one)| one.has_masked_result()).take(count.min(MAX_LISTED));
        (count > 0).then(|| MaskedResults { count, first: masked.map(|(node_ref, _)| self.name(node_ref)).collect() })
    }

    /// Empty until the graph has finished, because it visits every instance.
    pub(crate) fn worker_warnings(&self) -> Vec<WarningView> {
        let instances = self.instances().take_while(|_| self.graph.finished_at.is_some());
        let warnings = instances.filter_map(|(node_ref, one)| {
            let json = one.observed(one.closed.last()?.fence)?.details.as_deref()?;
            let details = json.contains(r#""warning":"#).then(|| serde_json::from_str::<Details>(json).ok())??;
            Some((node_ref, details.warning?))
        });
        let mut seen = BTreeSet::new();
        let distinct = warnings.filter(|(_, message)| seen.insert(message.clone())).take(MAX_LISTED);
        distinct.map(|(node_ref, message)| WarningView { path: self.name(node_ref), message }).collect()
    }

    pub(crate) fn graph_view(&self) -> Graph {
        let mut view = graph_view(&self.graph);
        if NEEDS_ATTENTION.iter().any(|state| view.nodes.of(state.to_api()) > 0) {
            let troubles = self.instances().filter(|(node_ref, one)| {
                NEEDS_ATTENTION.contains(&one.state) && self.excuse(*node_ref, one.state).is_none()
            });
            view.troubles = troubles.take(MAX_LISTED).map(|(node_ref, one)| self.trouble(node_ref, one)).collect();
            // The failure that ended the graph must not be hidden behind others.
            if let Some(id) = self.graph.stopped_by.filter(|_| view.troubles.len() == MAX_LISTED)
                && let Some(one) =
                    self.graph.instance(id.node, id.index).filter(|it| NEEDS_ATTENTION.contains(&it.state))
            {
                let cause = self.trouble(NodeRef { node: id.node, index: Some(id.index) }, one);
                if view.troubles.iter().all(|trouble| trouble.id != cause.id) {
                    view.troubles[MAX_LISTED - 1] = cause;
                }
            }
        }
        view
    }

    pub(super) fn trouble(&self, node_ref: NodeRef, instance: &Instance) -> Trouble {
        let (reason, cause) = self.reason_and_cause(node_ref).unzip();
        let last = instance.closed.last().filter(|_| instance.attempts > 0 && instance.state != InstanceState::Expired);
        view!(Trouble {
            id: self.name(node_ref),
            item: self.item(node_ref),
            state: instance.state.to_api().into(),
            reason,
            cause,
            forager: last.map(|attempt| self.forager(attempt.forager)),
            not_started: last.is_some_and(|attempt| attempt.ending == Ending::Failed(FailureKind::NotStarted)),
        })
    }

    /// Why an instance has no result, in full and as one line.
    fn reason_and_cause(&self, NodeRef { node, index }: NodeRef) -> Option<(String, String)> {
        self.graph.instance(node, index?).filter(|one| one.state != InstanceState::Succeeded)?;
        let reason = for_display(&self.graph.failure_message(node, index?)?);
        let cause = failure_cause(&reason);
        Some((reason, cause))
    }
}

/// The graph in the state that `ID` or `ID@NUMBER` refers to.
pub(crate) fn current_graph<'a>(state: &'a State, reference: &str) -> Result<&'a GraphRecord, Problem> {
    let (id, number) = split_reference(reference);
    let graph = state.graph_named(id).filter(|graph| number.is_none_or(|number| number == graph.no.0));
    graph.ok_or_else(|| no_such_graph(reference))
}

pub(crate) fn no_such_graph(id: &str) -> Problem {
    Problem::not_found(format!(
        "there is no graph {id:?}: it was never submitted, or has been removed; `antfarm graph list` shows the existing \
         ones"
    ))
}

/// The states of the instances that a graph view lists in its `troubles` field.
const NEEDS_ATTENTION: [InstanceState; 3] =
    [InstanceState::Failed, InstanceState::Expired, InstanceState::NeedsDecision];

/// An array node reports the first of these states that any instance has: active states, then failures, then success.
const STATE_PRECEDENCE: [InstanceState; 10] = [
    InstanceState::Running,
    InstanceState::Assigned,
    InstanceState::Ready,
    InstanceState::Waiting,
    InstanceState::NeedsDecision,
    InstanceState::Failed,
    InstanceState::Expired,
    InstanceState::Cancelled,
    InstanceState::Skipped,
    InstanceState::Succeeded,
];
