//! Responses about retries and revisions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a retry keeps and what it runs. Each list of names has at most 1,000.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct RetryPlan {
    /// The run that the plan continues. Send it as `run` to apply exactly this plan.
    pub run: u32,
    /// The number of instances that run.
    pub runs: u64,
    /// The number of instances that keep their results.
    pub keeps: u64,
    /// The number of kept results that came from another bundle.
    pub from_older_code: u64,
    /// What becomes of each node. Of more than 1,000 steps, those that run come first.
    pub steps: Vec<RetryStep>,
    /// The number of steps that are not listed.
    pub more_steps: u64,
    /// The nodes that the new document lacks. Their results and files are deleted.
    pub removed: Vec<String>,
    /// The paths that are new, changed or missing in the new bundle.
    pub changed_files: Vec<String>,
    /// The irrevocable nodes that may have had their effect, and that run again, are removed or get another class. They
    /// need `repeat_irrevocable`.
    pub irrevocable: Vec<String>,
    /// The approvals that are removed or weakened, or whose answers would cover changed work. They need
    /// `bypass_approvals`.
    pub approvals: Vec<String>,
    /// Kept nodes whose work a clean-up may have undone. Name them in `from` to run them again.
    pub cleaned_up: Vec<String>,
}

/// The instances of one node that a retry treats alike.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct RetryStep {
    /// The node. In a sub-graph, `*` stands for the indexes of its parents.
    pub node: String,
    /// `run`, `keep`, or `skip` for an instance that was skipped and runs only if its condition now holds.
    pub action: String,
    /// Why it runs: `unfinished`, `requested`, `new`, `changed`, `items_changed`, `files_changed`, `downstream`,
    /// `outdated`, `sub_graph` or `asks_again`. For a kept result from another bundle, `older_code`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The number of instances.
    pub count: u64,
    /// The names of the first five.
    pub examples: Vec<String>,
}

/// A replacement of a graph's document. The submitted document is revision 1.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Revision {
    /// The revision's number, from 2.
    pub number: u32,
    /// Its first run.
    pub run: u32,
    /// When it was made (RFC 3339).
    pub at: String,
    /// Who made it, in the request's own words.
    pub by: String,
    /// The name of the request's token, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// The digest of its canonical form.
    pub digest: String,
}

/// The past runs of a schedule in a range of times.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Reruns {
    /// The runs, oldest first. Times that have had no graph are left out.
    pub runs: Vec<PastRun>,
}

/// The latest graph for one scheduled time.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct PastRun {
    /// The scheduled time (RFC 3339).
    pub time: String,
    /// The graph's id.
    pub graph: String,
    /// The graph's state, `queued` before it starts, or `unknown` if it is gone without a record.
    pub state: String,
    /// The number of the graph's current run; omitted if the graph is queued, archived or removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<u32>,
    /// The graph and its plan, if the range has only this run and it can be continued.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<super::GraphRetry>,
}

/// Each parameter of a graph with the text that was given for it, or null if it took its default.
pub type ParamValues = BTreeMap<String, Option<String>>;
