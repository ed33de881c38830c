//! Read-only inputs pass between programs without a copy, and no program changes what another one reads.

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::site::utf8;
use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

const MAKE: &str = "seq 30000 > f";
const CHECK: &str = "seq 30000 | cmp - f";
const SIZE: u64 = 168_894;

/// The graph `g`, whose node `make` has the output `f`.
fn graph(mut nodes: Value) -> Value {
    nodes["make"] = json!({"run": MAKE, "outputs": "f", "read_only_inputs": false});
    json!({"id": "g", "defaults": {"read_only_inputs": true, "near_inputs": true, "retries": 0}, "nodes": nodes})
}

/// What each attempt of a node got without a copy.
fn moved(cluster: &Cluster, node: &str) -> Vec<u64> {
    let list = cluster.get(&format!("/v1/graphs/g/nodes/{node}/attempts")).and_then(|answer| answer.ok());
    let attempts = list.expect("it exists")["attempts"].as_array().expect("a list").clone();
    attempts.iter().map(|attempt| attempt["details"]["moved_input_bytes"].as_u64().unwrap_or(0)).collect()
}

/// A command that creates `started`, and then waits for `go`.
fn pause(shared: &Scratch) -> String {
    format!("touch {}; until [ -e {} ]; do sleep 0.05; done", utf8(&shared.path("started")), utf8(&shared.path("go")))
}

fn wait_for_pause(shared: &Scratch) {
    wait_until("the program to start", GRAPH_TIMEOUT, || {
        ensure!(shared.path("started").exists(), "not yet");
        Ok(())
    });
}

#[test]
fn a_file_passes_from_its_producer_through_its_readers_until_one_changes_it() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").foragers(2).start();
    let reader = |after: &str, run: &str| json!({"run": format!("{CHECK}; {run}"), "inputs": "make", "after": [after]});
    let mut document = graph(json!({
        "first": reader("make", "test $(stat -c %A f | tr -cd w | wc -c) = 0"),
        "vandal": reader("first", "touch -r f times; chmod u+w f; echo x 1<> f; touch -r times f; chmod u-w f"),
        "victim": reader("vandal", "true"),
        "writer": reader("victim", "stat -c %A f | grep -q ^-rw; echo x > f"),
        "last": reader("writer", "true"),
    }));
    document["nodes"]["make"]["pin"] = "forager-2".into();
    document["nodes"]["writer"]["read_only_inputs"] = false.into();
    cluster.submit(&document);
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    let all = ["first", "vandal", "victim", "writer", "last"].map(|node| moved(&cluster, node));
    assert_eq!(all, [[SIZE], [SIZE], [0], [SIZE], [0]]);
    assert!(cluster.antfarm(&["node", "show", "g/first"]).exits(0).stdout.contains("of inputs without a copy"));
    let counted = cluster.leader().metric("antfarm_moved_input_bytes_total").expect("it is exported");
    assert_eq!(counted.to_string(), (3 * SIZE).to_string());
}

#[test]
fn a_reader_keeps_its_file_through_a_forager_restart_and_a_failover() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    cluster.submit(&graph(json!({
        "slow": {"run": format!("{}; {CHECK}", pause(&shared)), "inputs": "make", "effects": "pure"},
        "next": {"run": CHECK, "inputs": "make", "after": ["slow"]},
        "last": {"run": CHECK, "inputs": "make", "after": ["next"]},
    })));
    wait_for_pause(&shared);
    cluster.forager(1).kill_and_restart();
    let leader = cluster.leader();
    leader.kill();
    leader.start();
    shared.write("go", "");
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    assert_eq!(moved(&cluster, "slow").len(), 1);
    assert_eq!([moved(&cluster, "next"), moved(&cluster, "last")], [[0], [SIZE]]);
}

#[test]
fn a_cancelled_or_failed_reader_returns_its_file_for_a_retry_and_a_revision() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let with = |run: &str| graph(json!({"use": {"run": run, "inputs": "make", "effects": "pure"}}));
    cluster.submit(&with(&format!("{}; echo 'f: Permission denied' >&2; exit 1", pause(&shared))));
    wait_for_pause(&shared);
    let _ = cluster.antfarm(&["graph", "cancel", "g"]).exits(0);
    let _ = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
    shared.write("go", "");
    let _ = cluster.antfarm(&["graph", "retry", "g", "--wait"]).exits(1);
    assert!(cluster.antfarm(&["node", "explain", "g/use"]).exits(0).stdout.contains("has `read_only_inputs`"));
    let file = cluster.scratch().write("g.json", &with(CHECK).to_string());
    let _ = cluster.antfarm(&["graph", "retry", "g", "--with", utf8(&file), "--wait"]).exits(0);
    assert_eq!(moved(&cluster, "use"), [SIZE; 3]);
}

#[test]
fn prefetched_readers_share_one_file_in_turn() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true\nprefetch = 8").slots(1).start();
    cluster.submit(&graph(json!({"use": {"run": CHECK, "inputs": "make", "array": {"count": 12}}})));
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    // A reader waits only briefly for the previous one's file, so a loaded machine may cause copies.
    let total: u64 = (0..12).flat_map(|index| moved(&cluster, &format!("use%5B{index}%5D"))).sum();
    assert!(total >= 6 * SIZE, "{total}");
}
