//! Fast failover replaces a dead leader without waiting for the election timeout, and loses no forager or attempt.

use std::time::Duration;

use antfarm_testkit::{Cluster, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append};

/// Election timeouts so long that a quick election proves that the followers detected the leader's death without a
/// timeout.
const LONG_ELECTION_TIMEOUTS: &str =
    "raft.election_timeout_min = \"8s\"\nraft.election_timeout_max = \"10s\"\nlease.ttl = \"20s\"\n";

/// The time limit for a fast failover, which is below the election timeout.
const FAST_FAILOVER_LIMIT: Duration = Duration::from_secs(5);

/// The number of instances that run during the failover.
const COUNT: usize = 24;
const EACH_MS: u64 = 1_500;

fn incarnations(cluster: &Cluster) -> Vec<Value> {
    let foragers = cluster.get("/v1/foragers").expect("it answers").ok().expect("it is a list");
    let foragers = foragers["foragers"].as_array().expect("it is a list").clone();
    foragers.into_iter().map(|forager| json!([forager["name"], forager["incarnation"]])).collect()
}

#[test]
fn fast_failover_replaces_a_killed_leader_with_one_election_and_loses_no_forager_or_attempt() {
    let cluster = Cluster::spec().queen_settings(LONG_ELECTION_TIMEOUTS).start();
    let ledger = cluster.ledger();
    let graph = json!({"id": "across", "nodes": {"each": {
        "tool": "append", "array": {"count": COUNT}, "args": append(&ledger, EACH_MS),
    }}});
    cluster.submit(&graph);
    wait_until("work to run", SHORT_TIMEOUT, || {
        ensure!(!ledger.is_empty(), "nothing runs");
        Ok(())
    });
    let before = incarnations(&cluster);
    let former = cluster.leader();
    let epoch = former.epoch();
    former.kill();
    let next = wait_until("another leader", FAST_FAILOVER_LIMIT, || {
        let others = cluster.queens().iter().filter(|queen| queen.id() != former.id());
        others.into_iter().find(|queen| queen.leads()).context("none of the others leads")
    });
    assert_eq!(next.epoch(), epoch + 1, "one election is enough");
    let proofs = next.metric("antfarm_elections_total{cause=\"proof\"}").expect("it is counted");
    assert!((proofs - 1.0).abs() < f64::EPSILON, "{proofs}");
    cluster.wait_for_success("across", GRAPH_TIMEOUT);
    ledger.each_node_started_exactly_once("across", ["each"]);
    assert_eq!(incarnations(&cluster), before, "no forager had to register again");
    former.start();
    cluster.agrees();
    assert_eq!(cluster.leader().epoch(), epoch + 1, "the return of the former leader disturbs nobody");
}
