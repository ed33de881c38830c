//! The lists and the kinds of waiting work that are measured.

use super::contents::Contents::{
    self, AfterRestore, Archived, Array, Foragers, Graphs, Holders, Nodes, Outputs, Paused, Revoked, Schedules, Tokens,
    Tools,
};
use super::restored::Restored;

pub(super) struct Case {
    pub(super) name: &'static str,
    /// The default of the smaller size.
    pub(super) size: u32,
    pub(super) contents: Contents,
    pub(super) work: Work,
}

/// The work whose cost is measured.
#[derive(Clone, Copy)]
pub(super) enum Work {
    /// Runs a chain of no-op nodes.
    Chain,
    /// Restarts a forager, and runs a node on it.
    Restart,
    /// Reads all pages of a route. If `list` names a field, that must have an entry for each item.
    Read { path: &'static str, list: Option<&'static str> },
}

impl Work {
    pub(super) const fn unit(self) -> &'static str {
        match self {
            Self::Chain => "step",
            Self::Restart => "restart",
            Self::Read { .. } => "item",
        }
    }
}

const REVIEW: &str = "/v1/cluster/restore";
const NOOP: &str = r#""tool":"noop""#;
const APPROVAL: &str = r#""approval":{"prompt":"Continue?"}"#;
const FINISHED: Contents = Nodes(NOOP, "succeeded");
const UNMATCHED: Contents = Nodes(r#""tool":"noop","requires":{"host":"h%"}"#, "no_forager_with_labels");

pub(super) const CASES: &[Case] = &[
    beside("labels", 3_000, UNMATCHED),
    beside("pins", 3_000, Nodes(r#""tool":"noop","pin":"absent-%""#, "pin_not_met")),
    beside("missing-tools", 500, Tools),
    beside("full-forager", 500, Graphs(r#""tool":"noop","pin":"forager-2""#, "pin_not_met")),
    beside(
        "sizes",
        500,
        Graphs(r#""tool":"noop","resources":{"memory":"1%0000MiB","gpus":1}"#, "no_forager_with_resources"),
    ),
    beside("resources", 3_000, Nodes(r#""tool":"noop","resources":{"seats-%":1}"#, "no_forager_with_resources")),
    beside("tool-limit", 500, Graphs(r#""tool":"sleep","args":{"ms":1}"#, "tool_at_limit")),
    beside("tool-rate", 500, Graphs(r#""tool":"echo","array":{"count":2}"#, "rate_limited")),
    beside("max-parallel", 200, Holders),
    beside("paused", 500, Paused),
    beside("backoff", 1_000, Nodes(r#""tool":"fail","retries":1,"backoff":"1h""#, "held_back")),
    beside("not-before", 3_000, Nodes(r#""tool":"noop","not_before":"1%0m""#, "not_before")),
    beside("deadlines", 3_000, Nodes(r#""tool":"noop","pin":"absent","deadline":"1%0m""#, "pin_not_met")),
    beside("approvals", 500, Graphs(APPROVAL, "needs_approval")),
    beside("conditions", 1_000, Nodes(r#""tool":"noop","pin":"absent-%","if":"% >= 0""#, "pin_not_met")),
    beside("sub-graphs", 500, Nodes(r#""graph":{"nodes":{"a":{"tool":"noop","pin":"absent-%"}}}"#, "runs_sub_graph")),
    beside("workers", 500, Graphs(r#""run":"worker-%","persistent":true"#, "no_forager_with_tool")),
    beside("idle-schedules", 500, Schedules),
    beside("restored", 500, AfterRestore(Restored::Paused)),
    beside("decisions", 500, AfterRestore(Restored::UndecidedGraphs)),
    beside("old-leases", 500, AfterRestore(Restored::OldLeases)),
    Case { name: "forager-restart", size: 3_000, contents: UNMATCHED, work: Work::Restart },
    list("results", 50_000, Array, "/v1/graphs/g0/results", "results"),
    list("instances", 20_000, Array, "/v1/graphs/g0/nodes?state=succeeded", "nodes"),
    list("nodes", 5_000, FINISHED, "/v1/graphs/g0/nodes", "nodes"),
    // Both sizes exceed the queen's cache of listings.
    list("files", 300, Outputs, "/v1/graphs/g0/nodes/n0/files", "files"),
    list("graphs", 500, Graphs(APPROVAL, "needs_approval"), "/v1/graphs", "graphs"),
    list("pending", 3_000, Nodes(APPROVAL, "needs_approval"), "/v1/pending", "pending"),
    list("pending-decisions", 3_000, AfterRestore(Restored::UndecidedNodes), "/v1/pending", "pending"),
    list("review-graphs", 500, AfterRestore(Restored::Paused), REVIEW, "paused_graphs"),
    list("review-undecided", 3_000, AfterRestore(Restored::UndecidedNodes), REVIEW, "undecided"),
    // The larger size fits into one forager's history.
    list("review-attempts", 1_500, AfterRestore(Restored::LostAttempts), REVIEW, "attempts"),
    list("schedules", 500, Schedules, "/v1/schedules", "schedules"),
    list("tools", 500, Tools, "/v1/tools", "tools"),
    list("foragers", 30, Foragers, "/v1/foragers", "foragers"),
    list("revoked-foragers", 200, Revoked, "/v1/revoked-foragers", "revoked"),
    list("tokens", 100, Tokens, "/v1/tokens", "tokens"),
    list("archived-graphs", 300, Archived, "/v1/archive/graphs", "graphs"),
    list("archived-changes", 300, Archived, "/v1/archive/changes", "changes"),
    view("structure", 1_000, FINISHED, "/v1/graphs/g0/structure"),
    view("progress", 1_000, FINISHED, "/v1/graphs/g0/progress"),
    view("timeline", 10_000, Array, "/v1/graphs/g0/timeline"),
    view("durations", 10_000, Array, "/v1/graphs/g0/durations"),
    view("backup", 500, Graphs(APPROVAL, "needs_approval"), "/v1/cluster/backup"),
    view("metrics", 3_000, UNMATCHED, "/metrics"),
];

const fn beside(name: &'static str, size: u32, contents: Contents) -> Case {
    Case { name, size, contents, work: Work::Chain }
}

const fn list(name: &'static str, size: u32, contents: Contents, path: &'static str, field: &'static str) -> Case {
    Case { name, size, contents, work: Work::Read { path, list: Some(field) } }
}

const fn view(name: &'static str, size: u32, contents: Contents, path: &'static str) -> Case {
    Case { name, size, contents, work: Work::Read { path, list: None } }
}
