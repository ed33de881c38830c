//! Request bodies and query strings. Queens reject unknown fields, so that a misspelling is an error.

mod backup;
mod flow;
mod retry;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::views::{DrillResultView, JsonText};
use crate::{DrillState, FaultKind, TokenRole, Verdict};

pub use backup::*;
pub use flow::*;
pub use retry::*;

pub use crate::compat::requests::*;

/// Resolves an instance in `needs_decision`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DecideRequest {
    /// What happens to the instance.
    pub verdict: Verdict,
    /// The fence of the attempt whose outcome is unknown.
    pub fence: u64,
    /// With `retry`: assume that the attempt has stopped, even without proof.
    #[serde(default)]
    pub assume_ended: bool,
    /// With `succeed`: the result. A failed node whose result is used needs one, which may be null.
    #[serde(default, deserialize_with = "even_if_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    pub result: Option<JsonText>,
    /// Who decided.
    #[serde(default)]
    pub by: String,
    /// The reason for the decision.
    #[serde(default)]
    pub why: String,
}

fn even_if_null<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<JsonText>, D::Error> {
    JsonText::deserialize(deserializer).map(Some)
}

/// Runs a finished graph again.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RetryRequest {
    /// The number of the run to retry. If a later run has begun, the request changes nothing. Required if any other
    /// field is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<u32>,
    /// A node to run again together with all its successors, even if it succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Allow repeating irrevocable nodes whose side effects may already have happened.
    #[serde(default)]
    pub repeat_irrevocable: bool,
}

/// Adds a learner, marks one as a spare, or promotes one to voter.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = MemberRequest))]
#[serde(deny_unknown_fields)]
pub struct MemberChangeRequest {
    /// The member id. The id of a removed member cannot be reused.
    #[cfg_attr(test, schema(minimum = 1))]
    pub id: u64,
    /// Address for clients and foragers (`host:port`); optional for an existing learner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// Address for other queens (`host:port`); optional for an existing learner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raft: Option<String>,
    /// Promote an existing learner, which must have caught up.
    #[serde(default)]
    pub voter: bool,
    /// Whether the learner takes the place of a dead voter; unchanged if absent. Needs feature level 3.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spare: Option<bool>,
}

/// Transfers leadership.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TransferRequest {
    /// The new leader; by default the voter with the longest log.
    pub to: Option<u64>,
    /// Used without `to`: transfer only if this member is the current leader, which makes a retry safe.
    pub from: Option<u64>,
}

/// Creates a token. The client generates the secret and sends only its hash, which makes a retry safe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// The token's role.
    pub role: TokenRole,
    /// The SHA-256 hash of the secret's text, in hexadecimal.
    #[cfg_attr(test, schema(pattern = "^[0-9a-fA-F]{64}$"))]
    pub sha256: String,
    /// The token's lifetime, such as `30d`; by default the token never expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<String>,
}

/// Runs a schedule's graph now.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = TriggerRequest))]
#[serde(deny_unknown_fields)]
pub struct TriggerRunRequest {
    /// A deduplication id that the client chooses. Requests with the same id start only one run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_id: Option<u64>,
    /// Values that replace the schedule's `params` for this run, as strings in command-line syntax. At most 8 KiB. Needs
    /// feature level 4.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub params: BTreeMap<String, String>,
}

/// Queues runs for a schedule's past times. A date or a time without an offset is in the schedule's time zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct BackfillRequest {
    /// The start of the range, inclusive.
    #[cfg_attr(test, schema(example = "2026-12-01"))]
    pub from: String,
    /// The end of the range, inclusive. A date includes its whole day.
    #[cfg_attr(test, schema(example = "2026-12-07"))]
    pub to: String,
    /// Return the scheduled times in the range without queuing any run.
    #[serde(default)]
    pub dry_run: bool,
}

/// Starts a drill or postpones its expiry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DrillRequest {
    /// A description of the drill, at most 256 bytes. If it is omitted, the request only renews a running drill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
}

/// Ends a drill, and optionally reports its results.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = EndDrillRequest))]
#[serde(deny_unknown_fields)]
pub struct DrillReportRequest {
    /// `passed`, `failed` or `aborted`.
    pub state: DrillState,
    /// The result of each drill in the run, at most 32. Needs feature level 3.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<DrillResultView>,
}

/// Injects a fault into the receiving queen. The fields taken from `GET /v1/drill` make a retry safe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct FaultRequest {
    /// The kind of fault to inject.
    pub kind: FaultKind,
    /// The fault's duration in milliseconds, from 1 to the queen's `max_fault_ms`.
    pub duration_ms: u64,
    /// The `process` id from `GET /v1/drill`. The request is refused if the queen has restarted since.
    pub process: String,
    /// The `term` from `GET /v1/drill`. The request is refused if the term has changed since.
    pub term: u64,
    /// The fault's sequence number: one more than the `number` of the queen's latest fault, or 1 for the first.
    pub number: u64,
}

/// The new addresses of a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct MoveMemberRequest {
    /// The address for clients and foragers (`host:port`).
    pub http: String,
    /// The address for the other queens (`host:port`).
    pub raft: String,
}

/// Deletes another cluster's objects.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PruneRequest {
    /// Delete them even if that cluster was active in the last 10 minutes.
    #[serde(default)]
    pub force: bool,
}

/// The query of the store's status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct StoreQuery {
    /// Makes the leader read from its store and write to it first. Otherwise the latest results are returned.
    #[cfg_attr(test, param(required = false))]
    pub check: bool,
}

/// The query of an adoption.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct AdoptQuery {
    /// Adopts the leader's store even if other queens or foragers still see the cluster's, or it is an incomplete copy.
    #[cfg_attr(test, param(required = false))]
    pub force: bool,
}

/// The query parameter that routes accept in addition to their own parameters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub struct CommonQuery {
    /// `stale` reads the responding queen's state without contacting the leader.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub consistency: Consistency,
}

/// The consistency level of a read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Consistency {
    /// Reflects every write acknowledged before the read began.
    #[default]
    Linearizable,
    /// May lag behind the leader.
    Stale,
}

/// The query of an operation that has no parameters of its own.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NoQuery {}

/// Selects one page of a list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct Page {
    /// The `next` value of the previous page.
    pub after: Option<String>,
    /// Maximum number of items.
    pub limit: Option<usize>,
    /// Only items in this state.
    pub state: Option<String>,
}

impl Page {
    /// The page size if `limit` is absent.
    pub const DEFAULT_LIMIT: usize = 100;

    /// The largest `limit`.
    pub const MAX_LIMIT: usize = 1_000;

    /// The first page, with the default size.
    pub fn first() -> Self {
        Self::default()
    }
}

/// The query parameters that the graph list accepts in addition to those of a [`Page`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[non_exhaustive]
pub struct GraphFilter {
    /// Only graphs whose id contains this text, ignoring case.
    pub search: Option<String>,
    /// The sort order, by submission time.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub order: Order,
}

impl GraphFilter {
    /// The query keys that belong to this filter.
    pub const KEYS: [&str; 2] = ["search", "order"];
}

/// The query parameter that the archive's lists accept in addition to those of a [`Page`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[non_exhaustive]
pub struct SearchQuery {
    /// Only graphs whose id, or changes whose token, action or subject, contains this text, ignoring case.
    pub search: Option<String>,
}

/// The order of a list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// The oldest first.
    #[default]
    Oldest,
    /// The newest first.
    Newest,
}

/// The query for one graph.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct GraphQuery {
    /// How long to wait for the graph to finish, such as `30s`; capped at 60 seconds.
    pub wait: Option<String>,
}

/// Selects a part of a graph's timeline, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct TimelineQuery {
    /// The start of the time range. Defaults to the graph's submission time, which is also the minimum.
    pub from_ms: Option<u64>,
    /// The end of the time range. Defaults to the graph's completion time or the current time, which is also the
    /// maximum.
    pub to_ms: Option<u64>,
}

/// The query for resuming a graph.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct ResumeQuery {
    /// What to do with deadlines that passed during the pause: `waive` lifts them, and `expire` expires their nodes.
    /// Required if a restored graph with conditional nodes has such a deadline.
    #[cfg_attr(test, param(inline))]
    pub deadlines: Option<crate::Deadlines>,
}

/// The query for the review of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct RestoreQuery {
    /// Only the graph with this id.
    pub graph: Option<String>,
    /// Whether to fetch the foragers' attempt histories; true by default.
    pub foragers: Option<bool>,
}

/// The query for a chunk of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct LogQuery {
    /// The `next_offset` of the previous chunk; by default the start of the log.
    pub offset: Option<u64>,
}

/// The query for one output file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct FileQuery {
    /// The file's `path` in the list of files.
    pub path: String,
}

/// The query that names the bundle of a graph or schedule.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct BundleQuery {
    /// The digest of the uploaded bundle that holds the graph's `files`.
    #[cfg_attr(test, param(pattern = "^[0-9a-f]{64}$"))]
    pub bundle: Option<String>,
}

/// The query for the event stream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct EventsQuery {
    /// Start after this log index; by default, after the latest entry.
    pub since: Option<u64>,
    /// Only events of this graph.
    pub graph: Option<String>,
}

/// The query for the cluster status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct ClusterQuery {
    /// `member` returns only the responding queen's own status.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub scope: Scope,
}

/// The members that a status response covers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// Every member.
    #[default]
    Cluster,
    /// The responding queen.
    Member,
}

/// The query for removing a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct RemoveMemberQuery {
    /// Remove the member even if no quorum of the remaining voters is reachable.
    #[serde(default)]
    pub force: bool,
}
