//! Graphs, commands and time limits that several tests share.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use antfarm_testkit::{Cluster, Ledger, Running, Workflow, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

/// The largest of the generated workflows: 2,122 tasks.
pub(crate) const MONTAGE: &str = "montage";

/// The time limit for a graph of a few thousand nodes, including any failovers.
pub(crate) const GRAPH_TIMEOUT: Duration = Duration::from_mins(2);

/// The time limit for an operation that takes only a few network round trips.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_secs(20);

/// How far a loaded machine may shift a timed event. Exact bounds are tested on virtual clocks, in the queen and forager crates.
pub(crate) const SLACK_MS: u64 = 1_000;

/// A graph with one array node, named `each`.
pub(crate) fn array(id: &str, tool: &str, count: usize, args: &Value) -> Value {
    json!({"id": id, "nodes": {"each": {"tool": tool, "array": {"count": count}, "args": args}}})
}

/// A graph with one node, named `only`.
pub(crate) fn single(id: &str, tool: &str, args: &Value) -> Value {
    json!({"id": id, "nodes": {"only": {"tool": tool, "args": args}}})
}

/// The arguments of an `append` node that records its start and end in `ledger`, and runs for `ms` milliseconds.
pub(crate) fn append(ledger: &Ledger, ms: u64) -> Value {
    json!({"path": ledger.path(), "ms": ms})
}

/// Starts `antfarm submit --wait` for a workflow whose tasks run as `append` nodes that take `ms` each.
pub(crate) fn submit_workflow(cluster: &Cluster, workflow: &Workflow, ledger: &Ledger, ms: u64) -> Running {
    let args = append(ledger, ms).to_string();
    let command =
        ["submit", "--format", "wfformat", "--tool", "append", "--args", &args, "--wait", "--json", workflow.file()];
    cluster.command(&command).within(GRAPH_TIMEOUT).start()
}

/// Waits until a ledger has `lines` lines: two for each finished attempt, and one for each running attempt.
pub(crate) fn wait_for_lines(ledger: &Ledger, lines: usize) {
    wait_until(&format!("{lines} lines in the ledger"), GRAPH_TIMEOUT, || {
        let found = ledger.len();
        ensure!(found >= lines, "there are {found}");
        Ok(())
    });
}

/// Asserts that every task of a workflow ran once, and none before its parents.
pub(crate) fn assert_ran_once_in_order(workflow: &Workflow, ledger: &Ledger) {
    ledger.each_node_started_exactly_once(workflow.name(), workflow.nodes());
    ledger.children_after_parents(workflow.name(), workflow.links());
}

/// Milliseconds since 1970.
pub(crate) fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is later than 1970");
    u64::try_from(now.as_millis()).expect("it is earlier than the year 500,000,000")
}
