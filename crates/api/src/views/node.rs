//! Responses about nodes and their instances.

use std::collections::BTreeMap;

use antfarm_model::failure_cause;
use serde::{Deserialize, Serialize};

use super::{CountsView, JsonText, NodeFlowView, NodeResources, OutputsView, is_default};
use crate::{CostClass, EffectClass, InstanceState, Obstacle, Reason};

/// A node, or one instance of an array node.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Node {
    /// The graph id.
    pub graph: String,
    /// The node or instance id, such as `fetch`, `fan` or `fan[3]`.
    pub id: String,
    /// The node id without an index.
    pub node: String,
    /// The index, for an instance of an array node.
    pub index: Option<u32>,
    /// The `for_each` item of the instance, or else of its nearest parent, as JSON that is cut to 100 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub item: Option<String>,
    /// The tool name.
    pub tool: String,
    /// The tool's cost class.
    #[cfg_attr(test, schema(value_type = CostClass))]
    pub class: String,
    /// The tool's effect class.
    #[cfg_attr(test, schema(value_type = EffectClass))]
    pub effects: String,
    /// The current state. A whole array node takes its state from its instances: an active state outranks a failure,
    /// which outranks success.
    #[cfg_attr(test, schema(value_type = InstanceState))]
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
    /// The cause in `reason`, as one line of at most 500 characters. Queens before 0.3.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The node's `run`, as its author wrote it; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The shell that runs `command`: `sh` or `bash`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shell: Option<String>,
    /// The first 100 dependencies; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<Vec<String>>,
    /// Total number of dependencies; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs_count: Option<usize>,
    /// Arguments with references resolved, or null while they cannot be resolved; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    pub args: Option<JsonText>,
    /// The result, or null; omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    pub result: Option<JsonText>,
    /// The labels that a forager must have to run the node; omitted in lists.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub requires: BTreeMap<String, String>,
    /// The names of the secrets that the node's attempts get, sorted; omitted in lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// The committed outputs; omitted in lists, and if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outputs: Option<OutputsView>,
    /// The node's condition, approval, sub-graph and parent; omitted if empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flow: NodeFlowView,
    /// The node's request and usage; omitted in lists, and if it has neither.
    #[serde(default, skip_serializing_if = "is_default")]
    pub resources: NodeResources,
}

impl Node {
    /// The `cause` field, which is derived from `reason` if an older queen omitted it.
    pub fn cause(&self) -> Option<String> {
        self.cause.clone().or_else(|| self.reason.as_deref().map(failure_cause))
    }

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

/// One page of nodes.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = NodePage))]
#[non_exhaustive]
pub struct NodeList {
    /// The nodes on this page.
    pub nodes: Vec<Node>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// Why an instance is in its current state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ExplanationView {
    /// The instance id.
    pub id: String,
    /// The current state.
    #[cfg_attr(test, schema(value_type = InstanceState))]
    pub state: String,
    /// The reason as a code.
    #[cfg_attr(test, schema(value_type = Reason))]
    pub reason: String,
    /// The reason as a sentence.
    pub explanation: String,
    /// The event or action that would change the instance's state, if any.
    pub change: Option<String>,
    /// Expiry time of an unfinished instance (RFC 3339).
    pub deadline: Option<String>,
    /// The first few candidate foragers, each with the reason why it cannot take the instance.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub foragers: Vec<ObstacleView>,
}

impl ExplanationView {
    /// The `state` field as an enum.
    pub fn state(&self) -> InstanceState {
        InstanceState::from_name(&self.state)
    }

    /// The `reason` field as an enum.
    pub fn reason(&self) -> Reason {
        Reason::from_name(&self.reason)
    }
}

/// Why a forager cannot take an instance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ObstacleView {
    /// The forager name.
    pub name: String,
    /// The obstacle as a code.
    #[cfg_attr(test, schema(value_type = Obstacle))]
    pub obstacle: String,
    /// Upper bound on the obstacle's remaining duration in milliseconds, if known.
    pub left_ms: Option<u64>,
}

impl ObstacleView {
    /// The `obstacle` field as an enum.
    pub fn obstacle(&self) -> Obstacle {
        Obstacle::from_name(&self.obstacle)
    }
}

/// The response to a decision, an approval or a rejection.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = DecidedNode))]
#[non_exhaustive]
pub struct NodeDecision {
    /// False if the same decision was already recorded.
    pub new: bool,
    /// The node.
    pub node: Node,
}

/// The result of one instance.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ResultView {
    /// The instance id.
    pub id: String,
    /// The result.
    #[cfg_attr(test, schema(value_type = Value))]
    pub result: JsonText,
}

/// One page of results.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ResultPage {
    /// The results on this page.
    pub results: Vec<ResultView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}
