//! Released views of nodes and attempts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::TroubleView;
use crate::views::{
    ApprovalView, ConditionView, CountsView, DecidedView, JsonText, NodeResources, OlderView, OutputsView, is_default,
};
use crate::{AttemptState, CostClass, EffectClass, InstanceState};

/// A node, or one instance of an array node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Node`")]
pub struct NodeView {
    /// The graph id.
    pub graph: String,
    /// The node or instance id, such as `fetch`, `fan` or `fan[3]`.
    pub id: String,
    /// The node id without an index.
    pub node: String,
    /// The index, for an instance of an array node.
    pub index: Option<u32>,
    /// The tool name.
    pub tool: String,
    /// The tool's cost class.
    pub class: String,
    /// The tool's effect class.
    pub effects: String,
    /// The current state. A whole array node takes its state from its instances: an active state outranks a failure,
    /// which outranks success.
    pub state: String,
    /// Instance counts, for a whole array node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<CountsView>,
    /// Number of attempts.
    pub attempts: u32,
    /// Number of failed attempts.
    pub failures: u32,
    /// The forager of the newest open attempt.
    pub forager: Option<String>,
    /// The fence of the newest open attempt.
    pub fence: Option<u64>,
    /// Expiry time (RFC 3339).
    pub deadline: Option<String>,
    /// Earliest start time (RFC 3339).
    pub not_before: Option<String>,
    /// Time limit of each attempt.
    pub timeout: String,
    /// Retries allowed after the first attempt.
    pub retries: u32,
    /// The only forager that may run the node.
    pub pin: Option<String>,
    /// Why the instance has no result.
    pub reason: Option<String>,
    /// The first 100 dependencies; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<Vec<String>>,
    /// Total number of dependencies; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs_count: Option<usize>,
    /// Arguments with references resolved, or null while they cannot be resolved; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub args: Option<JsonText>,
    /// The result, or null; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<JsonText>,
}

impl NodeView {
    /// The `class` field as an enum.
    pub fn class(&self) -> CostClass {
        CostClass::from_name(&self.class)
    }

    /// The `effects` field as an enum.
    pub fn effects(&self) -> EffectClass {
        EffectClass::from_name(&self.effects)
    }

    /// The `state` field as an enum.
    pub fn state(&self) -> InstanceState {
        InstanceState::from_name(&self.state)
    }
}

/// A node with the labels that it requires.
///
/// serde cannot read a [`JsonText`] through `flatten`, so the two parts are read from the same text one after the other.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[deprecated(since = "0.3.0", note = "use `Node`")]
pub struct NodeDetails {
    /// The node.
    #[serde(flatten)]
    pub node: NodeView,
    /// The node's requirements for a forager.
    #[serde(flatten)]
    pub requirements: Requirements,
}

/// A node with its requirements and its files. Like [`NodeDetails`], it is read in parts from the same text.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[deprecated(since = "0.3.0", note = "use `Node`")]
pub struct NodeReport {
    /// The node with its requirements.
    #[serde(flatten)]
    pub details: NodeDetails,
    /// The node's files.
    #[serde(flatten)]
    pub stored: StoredFiles,
    /// The node's condition, approval, sub-graph and parent; omitted if empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flow: NodeFlow,
    /// The node's request and usage; omitted if it has neither.
    #[serde(default, skip_serializing_if = "is_default")]
    pub resources: NodeResources,
}

/// The files that a node has stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Node`")]
pub struct StoredFiles {
    /// The committed outputs; omitted if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outputs: Option<OutputsView>,
}

/// What a node requires of a forager.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Node`")]
pub struct Requirements {
    /// The labels that a forager must have to run the node.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub requires: BTreeMap<String, String>,
}

/// One page of nodes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `NodeList`")]
pub struct NodePage {
    /// The nodes on this page.
    pub nodes: Vec<NodeView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A node after a decision.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `NodeDecision`")]
pub struct DecidedNode {
    /// False if the same decision was already recorded.
    pub new: bool,
    /// The node.
    pub node: NodeView,
}

/// What decides whether and how a node runs. Fields that do not apply are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent JSON fields")]
#[deprecated(since = "0.3.0", note = "use `NodeFlowView`")]
pub struct NodeFlow {
    /// The node's `description`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: Option<String>,
    /// Whether the node has `optional: true`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub optional: bool,
    /// Whether the node failed or expired, and it or one of its parents is optional.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tolerated: bool,
    /// Whether the node declares `outputs`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_outputs: bool,
    /// Whether the node's `run` starts a persistent worker.
    #[serde(default, skip_serializing_if = "is_default")]
    pub persistent: bool,
    /// `failure`, `always` or `none_failed`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub when: Option<String>,
    /// The instance whose sub-graph the node belongs to.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Option<String>,
    /// The node's `if`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub condition: Option<ConditionView>,
    /// The node's `approval`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub approval: Option<ApprovalView>,
    /// The node's `graph`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sub_graph: Option<SubGraphView>,
}

/// The sub-graphs of a node or instance. The node list's `parent` parameter lists their nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `SubGraphs`")]
pub struct SubGraphView {
    /// The number of instances whose sub-graph has started.
    pub started: u32,
    /// The innermost node that failed or expired in the first sub-graph that has one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failure: Option<TroubleView>,
}

/// A node in a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Node`")]
pub struct ListedNode {
    /// The node.
    #[serde(flatten)]
    pub node: NodeView,
    /// The node's condition, approval, sub-graph and parent; omitted if empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flow: NodeFlow,
}

/// One page of nodes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `NodeList`")]
pub struct ListedNodePage {
    /// The nodes on this page.
    pub nodes: Vec<ListedNode>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// One attempt to run an instance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Attempt`")]
pub struct AttemptView {
    /// The fencing token.
    pub fence: u64,
    /// The epoch of the leader that assigned the attempt.
    pub epoch: u64,
    /// The forager name.
    pub forager: String,
    /// `open`, or how the attempt ended.
    pub state: String,
    /// The kind of failure or rejection, or `masked` for a success whose result was changed by masking a secret.
    pub manner: Option<String>,
    /// Assignment time (RFC 3339).
    pub assigned_at: String,
    /// Time at which the attempt's start was recorded (RFC 3339).
    pub started_at: Option<String>,
    /// Time at which the attempt was closed (RFC 3339).
    pub closed_at: Option<String>,
    /// Details of the outcome.
    pub message: Option<String>,
    /// The decision that resolved an unknown outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided: Option<DecidedView>,
}

impl AttemptView {
    /// Whether the attempt succeeded and a secret was masked in its result.
    pub fn is_masked(&self) -> bool {
        self.manner.as_deref() == Some("masked")
    }

    /// The `state` field as an enum.
    pub fn state(&self) -> AttemptState {
        AttemptState::from_name(&self.state)
    }
}

/// The attempts of an instance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `AttemptList`")]
pub struct AttemptPage {
    /// Retained attempts, oldest first.
    pub attempts: Vec<AttemptView>,
    /// Counts of earlier attempts that are no longer retained.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<OlderView>,
}

/// An attempt with the files that it stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `Attempt`")]
pub struct AttemptReport {
    /// The attempt.
    #[serde(flatten)]
    pub attempt: AttemptView,
    /// The instance's outputs, if this attempt's result committed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outputs: Option<OutputsView>,
}

/// An [`AttemptPage`] with the files of each attempt.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `AttemptList`")]
pub struct AttemptReportPage {
    /// Retained attempts, oldest first.
    pub attempts: Vec<AttemptReport>,
    /// Counts of earlier attempts that are no longer retained.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<OlderView>,
}
