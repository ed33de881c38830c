//! Released views of graphs.

use serde::{Deserialize, Serialize};

use crate::views::{CountsView, MaskedResults, PendingView, WarningView, is_default};
use crate::{GraphState, InstanceState, OnDeadline, OnFailure};

/// A submitted graph.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Graph`")]
pub struct GraphView {
    /// The graph id.
    pub id: String,
    /// The current state.
    pub state: String,
    /// Submission time (RFC 3339).
    pub submitted_at: String,
    /// Completion time (RFC 3339).
    pub finished_at: Option<String>,
    /// Instance counts by state.
    pub nodes: CountsView,
    /// Sequence number among all submissions.
    pub number: u64,
    /// Digest of the graph's canonical form.
    pub digest: String,
    /// How a failed node affects the graph.
    pub on_failure: String,
    /// How an expired node affects the graph.
    pub on_deadline: String,
    /// The first instances that failed, expired or need a decision; omitted in lists. Tolerated failures are left out,
    /// and a failure in a sub-graph appears only as the inner node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<TroubleView>,
    /// Warnings; only in the response to a submission or a cancellation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<WarningView>,
}

impl GraphView {
    /// The `state` field as an enum.
    pub fn state(&self) -> GraphState {
        GraphState::from_name(&self.state)
    }

    /// The `on_failure` field as an enum.
    pub fn on_failure(&self) -> OnFailure {
        OnFailure::from_name(&self.on_failure)
    }

    /// The `on_deadline` field as an enum.
    pub fn on_deadline(&self) -> OnDeadline {
        OnDeadline::from_name(&self.on_deadline)
    }
}

/// A graph with its submitter.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Graph`")]
pub struct GraphDetails {
    /// The graph.
    #[serde(flatten)]
    pub graph: GraphView,
    /// The name of the token that submitted the graph, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_by: Option<String>,
    /// The run number: 1 for the first run, plus one for each retry.
    #[serde(default = "first_run")]
    pub run: u32,
    /// The maximum number of concurrently open attempts, if the graph has a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_parallel: Option<u32>,
}

/// A graph's details, its masked results and its bundle. Later versions add fields.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
#[deprecated(since = "0.3.0", note = "use `Graph`")]
pub struct GraphReport {
    /// The graph with its submitter.
    #[serde(flatten)]
    pub details: GraphDetails,
    /// The instances in whose results a secret was masked; omitted if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub masked_results: Option<MaskedResults>,
    /// The digest of the bundle with the graph's `files`; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<String>,
    /// Whether the graph was read from the archive, where it cannot change and has no files; omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub archived: bool,
    /// The graph's sub-graphs, tolerated failures, approvals and clean-up; omitted if empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flow: GraphFlow,
}

/// The response to a retry.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `GraphRetry`")]
pub struct RetriedGraph {
    /// The graph.
    #[serde(flatten)]
    pub graph: GraphView,
    /// The graph's current run.
    pub run: u32,
    /// Whether this request started the current run. False if an earlier request started it, or if the graph has
    /// succeeded.
    pub new: bool,
}

/// One page of graphs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `GraphList`")]
pub struct GraphPage {
    /// The graphs on this page.
    pub graphs: Vec<GraphView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// An instance that failed, expired or needs a decision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Trouble`")]
pub struct TroubleView {
    /// The instance id.
    pub id: String,
    /// The current state.
    pub state: String,
    /// Why the instance has no result.
    pub reason: Option<String>,
}

impl TroubleView {
    /// The `state` field as an enum.
    pub fn state(&self) -> InstanceState {
        InstanceState::from_name(&self.state)
    }
}

/// A graph's sub-graphs, tolerated failures, approvals and clean-up. Fields that are 0, false or empty are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
#[deprecated(since = "0.3.0", note = "use `GraphFlowView`")]
pub struct GraphFlow {
    /// Whether the graph was cancelled and still runs its nodes with `when: always`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cleaning_up: bool,
    /// Whether the graph has `on_cancel: cleanup`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cleanup_on_cancel: bool,
    /// The number of instances with `when: always` that have not ended, or that the graph's cancellation left out.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cleanup_left: u32,
    /// The number of sub-graphs that have started, at all depths.
    #[serde(default, skip_serializing_if = "is_default")]
    pub children: u32,
    /// The number of instances that failed or expired in or below an optional node, excluding `failed_parents`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerated: u32,
    /// The first five of the `tolerated` instances.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerated_failures: Vec<TroubleView>,
    /// The number of instances that failed or expired because a node of their sub-graph did.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failed_parents: u32,
    /// The number of approvals that wait for an answer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub approvals: u32,
    /// The first five of those approvals.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pending_approvals: Vec<PendingView>,
    /// The ids of the graph's `troubles` that failed without an attempt, such as a rejected approval. They have no log.
    #[serde(default, skip_serializing_if = "is_default")]
    pub without_attempt: Vec<String>,
    /// The ids of the graph's `troubles` that failed at their memory limit. A retry has the same limit.
    #[serde(default, skip_serializing_if = "is_default")]
    pub out_of_memory: Vec<String>,
}

/// The part of a graph's `flow` that qualifies its instance counts. Fields that are 0 are omitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
#[deprecated(since = "0.3.0", note = "use `GraphFlowView`")]
pub struct FlowCounts {
    /// The number of instances that failed or expired in or below an optional node, excluding `failed_parents`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerated: u32,
    /// The number of instances that failed or expired because a node of their sub-graph did.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failed_parents: u32,
    /// The number of approvals that wait for an answer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub approvals: u32,
}

/// A graph in a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Graph`")]
pub struct ListedGraph {
    /// The graph.
    #[serde(flatten)]
    pub graph: GraphView,
    /// Its tolerated failures and pending approvals; omitted if empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flow: FlowCounts,
}

/// One page of current graphs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `GraphList`")]
pub struct ListedGraphPage {
    /// The graphs on this page.
    pub graphs: Vec<ListedGraph>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// The states of the nodes in a graph's structure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `GraphProgress`")]
pub struct Progress {
    /// The graph's sequence number.
    pub number: u64,
    /// Consecutive nodes in the same state, in submission order.
    pub ranges: Vec<StateRange>,
}

/// Consecutive nodes in one state, or one array node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `NodeRange`")]
pub struct StateRange {
    /// The state of the nodes. An array node takes its state from its instances: an active state outranks a failure,
    /// which outranks success.
    pub state: InstanceState,
    /// The number of nodes.
    pub nodes: u32,
    /// Instance counts, for an array node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<CountsView>,
}

/// The states of the nodes in a graph's structure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `GraphProgress`")]
pub struct ProgressReport {
    /// The graph's sequence number.
    pub number: u64,
    /// Consecutive nodes in the same state, in submission order.
    pub ranges: Vec<RangeReport>,
}

/// Consecutive nodes in one state, with their tolerated failures and pending approvals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `NodeRange`")]
pub struct RangeReport {
    /// The nodes and their state.
    #[serde(flatten)]
    pub range: StateRange,
    /// Whether each node has an instance that failed or expired, and is optional or below an optional node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerated: bool,
    /// The number of instances of each node that wait for an answer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub approvals: u32,
}

const fn first_run() -> u32 {
    1
}

impl From<GraphDetails> for GraphReport {
    fn from(details: GraphDetails) -> Self {
        Self { details, masked_results: None, bundle: None, archived: false, flow: GraphFlow::default() }
    }
}

impl From<GraphFlow> for FlowCounts {
    fn from(GraphFlow { tolerated, failed_parents, approvals, .. }: GraphFlow) -> Self {
        Self { tolerated, failed_parents, approvals }
    }
}
