//! The way past a committed entry that stops every queen.

use std::fs;

use antfarm_testkit::{Cluster, Queen, wait_until};
use anyhow::{Context, ensure};
use crc32c::crc32c;
use serde_json::{Value, json};

use super::bad_data::files;
use super::{SHORT_LEASE, get, offline, path, run_graph};
use crate::support::fixtures::{GRAPH_TIMEOUT, single};

/// Stands in for a bug: edits the records that contain `text` in a stopped queen's only segment, and keeps the checksums
/// valid. `change` gets a record's content and the offset of the text.
pub(super) fn rewrite_log(cluster: &Cluster, queen: &Queen, text: &str, change: fn(&mut [u8], usize)) {
    let [file] = &files(cluster, queen, "log", ".segment")[..] else { panic!("the queen has restarted") };
    let mut bytes = fs::read(file).expect("it reads");
    let word = |bytes: &[u8], at: usize| <[u8; 4]>::try_from(&bytes[at..at + 4]).expect("four bytes");
    let (mut chain, mut group) = (word(&bytes, 12), 512);
    while bytes[group..].starts_with(b"\xffgrp") {
        bytes[group + 24..group + 28].copy_from_slice(&chain);
        let checksum = crc32c(&bytes[group..group + 28]).to_le_bytes();
        bytes[group + 28..group + 32].copy_from_slice(&checksum);
        let (mut start, end) = (group + 32, group + 32 + u32::from_le_bytes(word(&bytes, group + 4)) as usize);
        while start < end {
            let length = 9 + u32::from_le_bytes(word(&bytes, start)) as usize;
            let record = &mut bytes[start..start + length];
            if let Some(at) = record[9..].windows(text.len()).position(|it| it == text.as_bytes()) {
                change(&mut record[9..], at);
            }
            chain = crc32c(&[&chain, &record[..4], &record[8..]].concat()).to_le_bytes();
            record[4..8].copy_from_slice(&chain);
            start += length;
        }
        group = end.next_multiple_of(512);
    }
    fs::write(file, bytes).expect("it writes");
}

/// Follows the advice of a queen that has stopped, and returns the changes that the recovery has dropped.
fn recover_as_advised(cluster: &Cluster, queen: &Queen, old_fence: u64) -> Value {
    let index = wait_until("the advice", GRAPH_TIMEOUT, || {
        ensure!(!queen.runs(), "the queen runs");
        let log = queen.log();
        Ok(log.split_once("--until ").and_then(|(_, rest)| rest.split_once('`')).context("there is none")?.0.to_owned())
    });
    cluster.queens().iter().for_each(|queen| queen.kill());
    let inspect = |directory: &str| cluster.antfarm(&["cluster", "inspect", directory, "--json"]).exits(1).stdout;
    let inspected = inspect(&path(cluster, queen.name()));
    assert!(inspected.contains(&format!("log entry {index} cannot be applied")), "{inspected}");
    assert!(offline(cluster, queen, &["recover"]).exits(1).stderr.contains(&format!("--until {index}")));
    assert!(offline(cluster, queen, &["recover", "--until", "0"]).exits(4).stderr.contains("cannot be left out"));
    assert!(offline(cluster, queen, &["recover", "--until", "1"]).exits(4).stderr.contains("would keep nothing"));

    let recovered = offline(cluster, queen, &["recover", "--until", &index]).exits(0).json();
    assert_eq!(recovered["dropped"]["first_index"].to_string(), index);
    assert_eq!(inspect(recovered["replaced"].as_str().expect("the original is kept")), inspected);
    queen.start();
    assert!(run_graph(cluster, "after").1 > old_fence);
    assert_eq!(get(cluster, "/v1/graphs/precious")["state"], "succeeded");
    recovered["dropped"]["changes"].clone()
}

#[test]
fn an_undecodable_entry_is_named_and_a_recovery_keeps_what_came_before() {
    let cluster = Cluster::spec().foragers(1).queen_settings(SHORT_LEASE).start();
    let [_, _, (_, fence)] = ["precious", "poisonous", "later"].map(|id| run_graph(&cluster, id));
    cluster.agrees();
    cluster.queens().iter().for_each(|queen| queen.kill());
    assert!(
        offline(&cluster, cluster.queen(1), &["recover", "--until", "999"]).exits(4).stderr.contains("no entry 999")
    );
    for queen in cluster.queens() {
        rewrite_log(&cluster, queen, "poisonous", |record, _| record[30..].fill(0xfe));
        queen.start();
    }
    let stopped =
        wait_until("an exit", GRAPH_TIMEOUT, || cluster.queens().iter().find(|it| !it.runs()).context("all run"));
    let changes = recover_as_advised(&cluster, stopped, fence);
    assert!(changes["submit later"] == 1 && changes["unknown: the entry cannot be decoded"].is_u64(), "{changes}");
    assert!(changes["end an attempt"].is_u64(), "{changes}");
}

#[test]
#[ignore = "needs a build with planted bugs in ANTFARM_BIN"]
fn planted_bugs_panic_in_apply_and_a_recovery_keeps_what_came_before() {
    let cluster = Cluster::spec().foragers(1).queen_settings(SHORT_LEASE).start();
    let (leader, (_, fence)) = (cluster.leader(), run_graph(&cluster, "precious"));
    let _ = leader.http().post("/v1/graphs", &single("planted-panic", "noop", &json!({})).to_string()); // it dies meanwhile
    assert_eq!(recover_as_advised(&cluster, leader, fence)["submit planted-panic"], 1);
}
