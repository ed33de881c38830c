//! The cluster for the hostile-input tests, and the assertions that the input did not affect it.

use std::sync::atomic::{AtomicU64, Ordering};

use std::time::Duration;

use antfarm_testkit::{Cluster, ClusterSpec, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::hostile::memory::peak_mib;

/// The time limit for a graph of a few nodes, with slack for a loaded machine.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_mins(1);

/// The limit on a queen's peak memory while it refuses input. Parsing a document of the maximum size uses most of this
/// limit.
const QUEEN_MIB: u64 = 1_024;

/// The bound on a forager's peak memory, whatever its tools print.
const FORAGER_MIB: u64 = 256;

/// The builder for a cluster with one forager and testkit's long election timeouts.
pub(crate) fn one_forager_spec() -> ClusterSpec {
    Cluster::spec().foragers(1)
}

/// Runs `attack`, and asserts that graphs submitted before and after it succeed, the leader and its term are unchanged,
/// no process restarted, and memory stayed within bounds.
pub(crate) fn assert_cluster_survives<T>(cluster: &Cluster, attack: impl FnOnce() -> T) -> T {
    assert_cluster_survives_in_mib(QUEEN_MIB, cluster, attack)
}

/// Like `assert_cluster_survives`, with `queen_mib` as the bound on a queen's memory.
pub(crate) fn assert_cluster_survives_in_mib<T>(queen_mib: u64, cluster: &Cluster, attack: impl FnOnce() -> T) -> T {
    let leader = cluster.leader();
    let epoch = leader.epoch();
    let pids = pids(cluster);
    let before = submit_well_behaved(cluster);
    let result = attack();
    let after = submit_well_behaved(cluster);
    for id in [before, after] {
        let _ = cluster.wait_for_success(&id, SHORT_TIMEOUT);
    }
    assert_eq!((cluster.leader().id(), cluster.leader().epoch()), (leader.id(), epoch), "the leader and its term");
    assert_eq!(self::pids(cluster), pids, "a process ended and another took its place");
    assert_peak_memory(cluster, queen_mib);
    result
}

/// Asserts that the peak memory of every process is within its bound.
fn assert_peak_memory(cluster: &Cluster, queen_mib: u64) {
    let queens = cluster.queens().iter().map(|queen| (queen.name(), queen.pid(), queen_mib));
    let foragers = cluster.foragers().iter().map(|forager| (forager.name(), forager.pid(), FORAGER_MIB));
    for (name, pid, bound) in queens.chain(foragers) {
        let peak = peak_mib(pid);
        println!("{name} had at most {peak} MiB");
        assert!(peak <= bound, "{name} had {peak} MiB, and may have {bound}");
    }
}

fn pids(cluster: &Cluster) -> Vec<i32> {
    let queens = cluster.queens().iter().map(|queen| queen.pid());
    queens.chain(cluster.foragers().iter().map(|forager| forager.pid())).collect()
}

/// Submits an ordinary graph, and returns its id.
fn submit_well_behaved(cluster: &Cluster) -> String {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    let id = format!("well-behaved-{}", NUMBER.fetch_add(1, Ordering::Relaxed));
    cluster.submit(&json!({"id": id, "nodes": {
        "first": {"tool": "echo", "args": {"rows": [1, 2, 3]}},
        "each": {"tool": "sleep", "array": {"count": 4}, "args": {"ms": 5}, "after": ["first"]},
        "last": {"tool": "echo", "args": {"row": {"$ref": "first#/rows/2"}}, "after": ["each"]},
    }}));
    id
}

/// Waits until a node has ended, and returns the node as the API shows it.
pub(crate) fn wait_for_end(cluster: &Cluster, graph: &str, node: &str) -> Value {
    wait_until(&format!("the end of {graph}/{node}"), SHORT_TIMEOUT, || {
        let shown = cluster.get(&format!("/v1/graphs/{graph}/nodes/{node}"))?.ok()?;
        let state = shown["state"].as_str().unwrap_or_default();
        ensure!(!["waiting", "ready", "assigned", "running"].contains(&state), "it is {shown}");
        Ok(shown)
    })
}

/// A node's attempts, oldest first.
pub(crate) fn attempts(cluster: &Cluster, graph: &str, node: &str) -> Vec<Value> {
    let path = format!("/v1/graphs/{graph}/nodes/{node}/attempts");
    let page = cluster.get(&path).and_then(|answer| answer.ok()).expect("an instance has attempts");
    page["attempts"].as_array().expect("a list").clone()
}
