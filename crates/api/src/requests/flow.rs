//! Requests about approvals, sub-graphs and clean-up.

use serde::{Deserialize, Deserializer, Serialize};

use crate::views::JsonText;

/// Approves a node with `approval`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ApproveRequest {
    /// The node's result, at most `limits.result_bytes`; `true` if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "keeping_null")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    pub value: Option<JsonText>,
    /// Who approves, at most 1,024 bytes; by default the token's name.
    #[serde(default)]
    pub by: String,
    /// The reason, at most 1,024 bytes.
    #[serde(default)]
    pub why: String,
    /// The run of the graph that the answer is for; by default the current one. It has no effect on another run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<u32>,
}

/// Rejects a node with `approval`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RejectRequest {
    /// Who rejects, at most 1,024 bytes; by default the token's name.
    #[serde(default)]
    pub by: String,
    /// The reason, at most 1,024 bytes.
    #[serde(default)]
    pub why: String,
    /// The run of the graph that the answer is for; by default the current one. It has no effect on another run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<u32>,
}

/// The query for cancelling a graph.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct CancelQuery {
    /// Whether the nodes with `when: always` still run; by default the graph's `on_cancel` decides. `false` also stops
    /// a clean-up in progress.
    pub cleanup: Option<bool>,
}

/// The query parameter that selects a sub-graph.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[non_exhaustive]
pub struct ParentQuery {
    /// Only the nodes in the sub-graph of this instance, such as `each[3]`; if empty, only the submitted nodes. In the
    /// node list, a whole array node selects its instances.
    pub parent: Option<String>,
}

/// The query parameter that the pending list accepts in addition to those of a [`Page`](super::Page).
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[non_exhaustive]
pub struct PendingQuery {
    /// Only the graph with this id.
    pub graph: Option<String>,
}

fn keeping_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<JsonText>, D::Error> {
    JsonText::deserialize(deserializer).map(Some)
}
