//! Responses about conditions, sub-graphs, optional nodes, approvals and clean-up.

use serde::{Deserialize, Serialize};

use super::{Trouble, is_default};
use crate::PendingKind;

/// A graph's sub-graphs, tolerated failures, approvals and clean-up. Fields that are 0, false or empty are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = GraphFlow))]
#[non_exhaustive]
pub struct GraphFlowView {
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
    pub tolerated_failures: Vec<Trouble>,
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

/// What decides whether and how a node runs. Fields that do not apply are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = NodeFlow))]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent JSON fields")]
pub struct NodeFlowView {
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
    /// `failure`, `always`, `none_failed` or `any_succeeded`.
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
    pub sub_graph: Option<SubGraphs>,
}

/// A node's `if`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ConditionView {
    /// The CEL expression.
    pub expression: String,
    /// Whether each instance has its own verdict, because the expression reads `item`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub per_item: bool,
    /// The expression's value; omitted before the evaluation and after an error.
    #[serde(default, skip_serializing_if = "is_default")]
    pub verdict: Option<bool>,
    /// What the expression read; omitted in lists and before the evaluation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub values: Vec<ConditionValue>,
}

/// A value that a condition reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ConditionValue {
    /// The path in the expression, such as `results.check.rows`.
    pub path: String,
    /// The value as text, which may be shortened, or `missing`.
    pub value: String,
}

/// A node's `approval`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ApprovalView {
    /// The question.
    pub prompt: String,
    /// The names of the tokens that may answer; omitted if any token with the role `submit` may.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tokens: Vec<String>,
    /// Whether the instance, or any instance of a whole array node, waits for an answer now.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pending: bool,
    /// The instance's answer, which may have come before the graph reached it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub answer: Option<AnswerView>,
}

/// The answer to an approval. Its value becomes the node's result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct AnswerView {
    /// False for a rejection.
    pub approved: bool,
    /// Who answered, as the request claimed.
    pub by: String,
    /// The name of the request's token.
    #[serde(default, skip_serializing_if = "is_default")]
    pub token: Option<String>,
    /// The reason, which may be empty.
    pub why: String,
    /// The time of the answer (RFC 3339).
    pub at: String,
}

/// The sub-graphs of a node or instance. The node list's `parent` parameter lists their nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = SubGraphView))]
#[non_exhaustive]
pub struct SubGraphs {
    /// The number of instances whose sub-graph has started.
    pub started: u32,
    /// The innermost node that failed or expired in the first sub-graph that has one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failure: Option<Trouble>,
}

/// An instance that waits for an approval or a decision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Pending))]
pub struct PendingView {
    /// What the instance waits for.
    pub kind: PendingKind,
    /// The graph id.
    pub graph: String,
    /// The instance id.
    pub id: String,
    /// The graph's current run.
    pub run: u32,
    /// An approval's question, or the cause of the unknown outcome that needs a decision.
    pub prompt: String,
    /// The names of the tokens that may answer an approval; omitted if any token with the role `submit` may.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tokens: Vec<String>,
    /// When an approval expires (RFC 3339).
    #[serde(default, skip_serializing_if = "is_default")]
    pub deadline: Option<String>,
    /// The fence of the attempt that a decision is about.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fence: Option<u64>,
}

/// One page of pending approvals and decisions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PendingPage {
    /// The instances on this page.
    pub pending: Vec<PendingView>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
    /// The number of pending approvals in the cluster, or in the selected graph.
    pub approvals: u64,
    /// The number of pending decisions in the cluster, or in the selected graph.
    pub decisions: u64,
}
