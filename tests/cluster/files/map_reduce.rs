//! Faults never change the bytes that a graph computes, and leave no objects behind.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use antfarm_testkit::{Scratch, Turn, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::gateway::FILES;
use super::machine::{Machine, WAIT};
use super::s3_server::S3Server;
use super::site::{SLOTS, Site, utf8};
use crate::support::fixtures::GRAPH_TIMEOUT;

/// Enough instances to fill the slots of three foragers.
const SHARDS: usize = 3 * SLOTS;

/// Enough rows that the input and the result are each stored in several objects.
const ROWS: usize = 1_500_000;

/// Longer than the timeout of `reduce`, which has no retries.
const OUTAGE: Duration = Duration::from_secs(30);

const GRAPH: &str = "
id: g
files: [bin/, lib/]
nodes:
  split: {run: bin/split, pin: forager-3, outputs: [rows.txt]}
  map: {run: bin/map, array: {count: 6}, inputs: [split], outputs: [part/]}
  reduce: {run: bin/reduce, pin: forager-1, timeout: 25s, retries: 0, inputs: [map], outputs: [result.txt]}
";

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_map_and_reduce_gives_the_right_bytes_through_kills_a_late_upload_and_a_store_outage() {
    let (_turn, mut s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 3, 3);
    let [paused, killed, survivor] = &site.machines[..] else { panic!("there are three") };

    // The leader dies during an upload, and before two of the foragers have fetched the scripts.
    survivor.gateway.hold("PUT");
    survivor.let_finish("split");
    let _ = site.antfarm(&["submit", utf8(&project().path("graph.yaml"))]).exits(0);
    survivor.gateway.wait_until_held(1);
    site.kill_leader();
    survivor.gateway.release();

    // Two foragers fail during their uploads, which arrive after other attempts have committed.
    site.machines.iter().for_each(|machine| machine.wait_for_starts("map", SLOTS));
    for machine in [paused, killed] {
        machine.gateway.hold("PUT");
        machine.let_finish("map");
        machine.gateway.wait_until_held(SLOTS);
    }
    paused.forager.pause().expect("it stops");
    killed.destroy();
    survivor.let_finish("map");
    site.wait_for(&["node", "show", "g/map"], |node| node["state"] == "succeeded");
    killed.gateway.release();
    paused.gateway.release();
    paused.forager.resume();

    finish_reduce_during_an_outage(&site, &mut s3, paused);
    site.wait_for_success("g");
    site.wait_for_end_of_alarm("store_unreachable");
    assert_eq!([survivor.starts("split"), survivor.starts("map"), paused.starts("reduce")], [1, SHARDS, 1]);
    assert_eq!([site.attempts("g/split").len(), site.attempts("g/reduce").len()], [1, 1]);
    let fences: Vec<_> = (0..SHARDS).map(|index| committed_fence(&site, &format!("g/map[{index}]"))).collect();
    let expected = expected_result(&fences);
    for queen in 1..=3 {
        assert!(site.download(queen, "g/reduce", "result.txt") == expected, "queen {queen} serves other bytes");
    }

    let others = ["g/split", "g/reduce"].map(|node| committed_fence(&site, node));
    let committed: BTreeSet<u64> = fences.into_iter().chain(others).collect();
    wait_until("the deletion of the late uploads", GRAPH_TIMEOUT, || {
        let stored: BTreeSet<u64> = s3.keys(FILES).iter().map(|key| fence_of(key)).collect();
        assert!(stored.is_superset(&committed), "of {committed:?}, the store has {stored:?}");
        ensure!(stored == committed, "the store has {stored:?}, and {committed:?} are committed");
        Ok(())
    });
    let _ = site.antfarm(&["graph", "delete", "g"]).exits(0);
    s3.wait_for_deletion("/graphs/");
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn an_upload_that_arrives_after_its_graph_was_deleted_is_deleted_too() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 1, 2);
    let [paused, other] = &site.machines[..] else { panic!("there are two") };
    paused.gateway.hold("PUT");
    paused.let_finish("each");
    let each = json!({"run": format!("{WAIT}; echo 1 > out"), "array": {"count": 2 * SLOTS}, "outputs": "out"});
    site.submit(&json!({"id": "g", "nodes": {"each": each}}));
    paused.gateway.wait_until_held(SLOTS);
    paused.forager.pause().expect("it stops");
    other.let_finish("each");
    site.wait_for_success("g");
    assert!(!s3.keys(FILES).is_empty());
    let _ = site.antfarm(&["graph", "delete", "g"]).exits(0);
    s3.wait_for_deletion("/graphs/");

    paused.gateway.release();
    paused.forager.resume();
    s3.wait_for_deletion("/graphs/");
}

/// Kills the store for [`OUTAGE`] just before `reduce` ends. Meanwhile, the leader and the forager's process die too.
fn finish_reduce_during_an_outage(site: &Site, s3: &mut S3Server, machine: &Machine) {
    let wait_for_delay = || {
        let is_delayed = |why: &Value| why["explanation"].as_str().is_some_and(|text| text.contains("is delayed"));
        let why = site.wait_for(&["node", "explain", "g/reduce"], is_delayed);
        assert!(why["reason"] == "uploading" && why.to_string().contains("s3://farm/ants"), "{why}");
        site.wait_for_alarm("store_unreachable", "delayed file transfers");
    };
    machine.wait_for_starts("reduce", 1);
    s3.kill();
    let began = Instant::now();
    machine.let_finish("reduce");
    wait_for_delay();
    machine.restart();
    site.kill_leader();
    wait_for_delay();
    wait_until("the end of the outage", 2 * OUTAGE, || {
        ensure!(began.elapsed() >= OUTAGE, "it continues");
        Ok(())
    });
    wait_for_delay();
    s3.restart();
}

/// The graph and its scripts. Each file of `map` contains the fence, so that no two attempts write the same bytes.
fn project() -> Scratch {
    let project = Scratch::new();
    let split = format!("seq {ROWS} > rows.txt");
    let map = format!(
        "mkdir part; echo \"begin $ANTFARM_FENCE\" > part/head; echo \"end $ANTFARM_FENCE\" > part/tail\n\
         awk -v shard=\"$ANTFARM_ARRAY_INDEX\" -v shards={SHARDS} -f lib/triple.awk rows.txt > part/rows"
    );
    ["bin", "lib"].into_iter().try_for_each(|dir| fs::create_dir(project.path(dir))).expect("it is writable");
    for (name, script) in [("split", &*split), ("map", &map), ("reduce", "cat map/*/part/* > result.txt")] {
        let path = project.write(&format!("bin/{name}"), &format!("#!/bin/sh -e\n{script}\n{WAIT}\n"));
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("an own file");
    }
    project.write("lib/triple.awk", "$1 % shards == shard { print 3 * $1 }\n");
    project.write("graph.yaml", GRAPH);
    project
}

fn expected_result(fences: &[u64]) -> String {
    let mut text = String::new();
    for (shard, fence) in fences.iter().enumerate() {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "begin {fence}");
        for row in (shard..=ROWS).step_by(SHARDS).filter(|row| *row > 0) {
            let _ = writeln!(text, "{}", 3 * row);
        }
        let _ = writeln!(text, "end {fence}");
    }
    text
}

fn committed_fence(site: &Site, node: &str) -> u64 {
    let attempts = site.attempts(node);
    let committed = attempts.iter().find(|attempt| attempt["state"] == "succeeded");
    committed.and_then(|attempt| attempt["fence"].as_u64()).unwrap_or_else(|| panic!("{node} has {attempts:?}"))
}

/// The fence in a key that ends with `NODE-INDEX-FENCE/OBJECT`.
fn fence_of(key: &str) -> u64 {
    key.rsplit(['/', '-']).nth(1).and_then(|fence| fence.parse().ok()).unwrap_or_else(|| panic!("{key} has no fence"))
}
