//! If two foragers share a name, the second reports the conflict and waits until the first one's lease expires.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::{Context, ensure};
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, SLACK_MS, now_ms, wait_for_lines};

const LEASE_MS: u64 = 5_000;

const NODES: usize = 60;

/// The time limit for the second forager to register once the name is free. A forager retries at least every two
/// seconds.
const REGISTRATION_LIMIT_MS: u64 = 2_500;

#[test]
fn a_forager_with_a_duplicate_name_gets_work_only_after_the_original_foragers_lease_expires() {
    let lease = format!("[lease]\nttl = \"{LEASE_MS}ms\"\nheartbeat = \"200ms\"\n");
    let cluster = Cluster::spec().foragers(1).slots(4).queen_settings(&lease).start();
    let ledger = cluster.ledger();
    let incarnation = || -> anyhow::Result<u64> {
        let record = cluster.get("/v1/foragers/forager-1")?.ok()?;
        record["incarnation"].as_u64().context("it has none")
    };
    let (first, rival) = (cluster.forager(1), cluster.rival_of(cluster.forager(1)));
    let own = incarnation().expect("it is registered");
    let args = json!({"path": ledger.path(), "ms": 300, "guard": true});
    cluster.submit(&json!({"id": "g", "nodes": {"each": {"tool": "append", "array": {"count": NODES}, "args": args}}}));
    wait_for_lines(&ledger, 1);
    rival.start();
    wait_until("the rival to be told why it waits", SHORT_TIMEOUT, || {
        ensure!(rival.log().contains("wait until its lease expires"), "it was told nothing");
        Ok(())
    });
    wait_for_lines(&ledger, NODES);
    assert_eq!(incarnation().expect("it is registered"), own, "the name did not change hands");

    let killed_at = now_ms();
    first.kill();
    wait_until("the rival to have the name", GRAPH_TIMEOUT, || {
        let now = incarnation()?;
        ensure!(now > own, "it is {now}");
        Ok(())
    });
    let after = now_ms() - killed_at;
    println!("the rival had the name {after} ms after the kill, with a lease of {LEASE_MS} ms");
    assert!(
        (LEASE_MS - SLACK_MS..LEASE_MS + 1_000 + REGISTRATION_LIMIT_MS + SLACK_MS).contains(&after),
        "it had it after {after} ms"
    );
    let rivals = incarnation().expect("it is registered");
    first.start();
    wait_until("the first to be told why it waits", SHORT_TIMEOUT, || {
        ensure!(first.log().contains("wait until its lease expires"), "it was told nothing");
        Ok(())
    });
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    assert_eq!(incarnation().expect("it is registered"), rivals, "the name did not change hands again");
    ledger.no_overlapping_attempts();
}
