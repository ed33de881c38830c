//! Responses about graphs.

use antfarm_model::failure_cause;
use serde::{Deserialize, Serialize};

use super::{GraphFlowView, ParamValues, RetryPlan, Revision, is_default};
use crate::{GraphState, InstanceState, OnDeadline, OnFailure};

/// A submitted graph.
///
/// Only the response to a read of one graph has the fields `submitted_by`, `max_parallel`, `masked_results`, `bundle`,
/// `datasets`, `params` and `archived`, and the whole `flow`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Graph {
    /// The graph id.
    pub id: String,
    /// The current state.
    #[cfg_attr(test, schema(value_type = GraphState))]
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
    #[cfg_attr(test, schema(value_type = OnFailure))]
    pub on_failure: String,
    /// How an expired node affects the graph.
    #[cfg_attr(test, schema(value_type = OnDeadline))]
    pub on_deadline: String,
    /// The first instances that failed, expired or need a decision; omitted in lists. Tolerated failures are left out,
    /// and a failure in a sub-graph appears only as the inner node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<Trouble>,
    /// Warnings; only in the response to a submission or a cancellation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<WarningView>,
    /// The name of the token that submitted the graph, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_by: Option<String>,
    /// The run number: 1 for the first run, plus one for each retry. Only in the response to a read or a retry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub run: Option<u32>,
    /// The documents that have replaced the submitted one. Only in the response to a read or a retry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revisions: Vec<Revision>,
    /// Each parameter with the text that was given for it, or null if it took its default. Needs feature level 4.
    #[serde(default, skip_serializing_if = "is_default")]
    #[cfg_attr(test, schema(value_type = std::collections::BTreeMap<String, Option<String>>, required = false))]
    pub params: ParamValues,
    /// The maximum number of concurrently open attempts, if the graph has a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_parallel: Option<u32>,
    /// The instances in whose results a secret was masked; omitted if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub masked_results: Option<MaskedResults>,
    /// The first distinct warnings in the replies of workers, each with its instance as the path. Only in the response to
    /// a read of a finished graph.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub worker_warnings: Vec<WarningView>,
    /// The digest of the bundle with the graph's `files`; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<String>,
    /// The number and size of the files in the bundle's datasets; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub datasets: Option<super::OutputsView>,
    /// For one of a schedule's latest 50 runs that has finished, how to name it in a rerun. Only a single graph has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<ScheduledAs>,
    /// Whether the graph was read from the archive, where it cannot change and has no files; omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub archived: bool,
    /// Whether an automatic backup keeps the graph's objects in the store, even after its removal; omitted if false. Only
    /// in the response to a read of this graph.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub held_by_backup: bool,
    /// The graph's sub-graphs, tolerated failures, approvals and clean-up; omitted if empty. In the list of current
    /// graphs, it has only `tolerated`, `failed_parents` and `approvals`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flow: GraphFlowView,
}

impl Graph {
    /// The number of the current run. A queen that reports none cannot retry graphs.
    pub fn run(&self) -> u32 {
        self.run.unwrap_or(1)
    }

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

/// The text of a graph's current revision.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct GraphDocument {
    /// The YAML or JSON as it was submitted, with its parameters unresolved. The cluster keeps it for a single submission
    /// of at most 64 KiB that has parameters or a node with `run`, from feature level 4. Otherwise it is null.
    pub document: Option<String>,
    /// The revision's number, from 1.
    pub revision: u32,
}

/// The run of a schedule that a graph is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ScheduledAs {
    /// The schedule's id.
    pub id: String,
    /// The time whose dates the run has.
    pub time: String,
}

/// The instances of a graph in whose results a secret was replaced by `***`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MaskedResults {
    /// The number of instances.
    pub count: usize,
    /// The ids of the first five such instances.
    pub first: Vec<String>,
}

/// The response to a retry.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = RetriedGraph))]
#[non_exhaustive]
pub struct GraphRetry {
    /// The graph.
    #[serde(flatten)]
    pub graph: Graph,
    /// Whether this request started the current run. False if an earlier request started it, or if the graph has
    /// succeeded.
    pub new: bool,
    /// What the run keeps and runs. Omitted by `POST /v1/graphs/{id}/retry`, and for a repeated request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RetryPlan>,
}

/// One page of graphs.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = GraphPage))]
#[non_exhaustive]
pub struct GraphList {
    /// The graphs on this page.
    pub graphs: Vec<Graph>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// Instance counts by state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each field is the state of that name")]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Counts))]
pub struct CountsView {
    pub total: u32,
    pub waiting: u32,
    pub ready: u32,
    pub assigned: u32,
    pub running: u32,
    pub succeeded: u32,
    pub failed: u32,
    pub expired: u32,
    pub cancelled: u32,
    pub skipped: u32,
    pub needs_decision: u32,
}

impl CountsView {
    /// The number of instances in `state`.
    pub fn of(mut self, state: InstanceState) -> u32 {
        self.of_mut(state).map_or(0, |count| *count)
    }

    /// The counter of `state`, unless the state is unrecognized.
    pub fn of_mut(&mut self, state: InstanceState) -> Option<&mut u32> {
        Some(match state {
            InstanceState::Waiting => &mut self.waiting,
            InstanceState::Ready => &mut self.ready,
            InstanceState::Assigned => &mut self.assigned,
            InstanceState::Running => &mut self.running,
            InstanceState::Succeeded => &mut self.succeeded,
            InstanceState::Failed => &mut self.failed,
            InstanceState::Expired => &mut self.expired,
            InstanceState::Cancelled => &mut self.cancelled,
            InstanceState::Skipped => &mut self.skipped,
            InstanceState::NeedsDecision => &mut self.needs_decision,
            InstanceState::Unrecognized => return None,
        })
    }

    /// Adds `number` instances to `state` and to the total.
    pub fn count(&mut self, state: InstanceState, number: u32) {
        self.total += number;
        if let Some(count) = self.of_mut(state) {
            *count += number;
        }
    }
}

/// The response to a batch of graphs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct SubmittedBatch {
    /// The number of new graphs. The others had been submitted before.
    pub created: usize,
    /// Likely mistakes, with paths such as `graphs[3].nodes.report.deadline`.
    #[serde(default)]
    pub warnings: Vec<WarningView>,
}

impl SubmittedBatch {
    /// The maximum number of graphs in a batch.
    pub const MAX_GRAPHS: usize = 1_000;
}

/// A likely mistake in a valid graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct WarningView {
    /// Path in the document, such as `nodes.report.deadline`.
    pub path: String,
    /// The warning.
    pub message: String,
}

/// An instance that failed, expired or needs a decision.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = TroubleView))]
#[non_exhaustive]
pub struct Trouble {
    /// The instance id.
    pub id: String,
    /// The current state.
    #[cfg_attr(test, schema(value_type = InstanceState))]
    pub state: String,
    /// The `for_each` item of the instance, or else of its nearest parent, as JSON that is cut to 100 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    pub item: Option<String>,
    /// Why the instance has no result.
    pub reason: Option<String>,
    /// The cause in `reason`, as one line of at most 500 characters. Queens before 0.3.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The forager of the last attempt; omitted if the instance expired or had no attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forager: Option<String>,
    /// Whether the last attempt failed before its program started, as when a secret cannot be read.
    #[serde(default, skip_serializing_if = "super::is_default")]
    pub not_started: bool,
}

impl Trouble {
    /// The `cause` field, which is derived from `reason` if an older queen omitted it.
    pub fn cause(&self) -> Option<String> {
        self.cause.clone().or_else(|| self.reason.as_deref().map(failure_cause))
    }

    /// The `state` field as an enum.
    pub fn state(&self) -> InstanceState {
        InstanceState::from_name(&self.state)
    }
}
