//! Queens change their addresses, one at a time or all at once, and the cluster loses nothing.

use std::fs;

use antfarm_testkit::{Cluster, Command, Queen, Running, wait_until};
use anyhow::ensure;
use serde_json::Value;

use crate::operations::restore::{config, offline};
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

/// Replaces `127.0.0.1` with `127.0.0.2` in `address`.
fn moved(address: &str) -> String {
    address.replace("127.0.0.1", "127.0.0.2")
}

fn start_moved(cluster: &Cluster, queen: &Queen) -> Running {
    Command::antfarm(["queen", "run", "--config", &config(cluster, queen)]).within(GRAPH_TIMEOUT).start()
}

fn edit_config(cluster: &Cluster, queen: &Queen) {
    let text = fs::read_to_string(config(cluster, queen)).expect("it exists");
    fs::write(config(cluster, queen), moved(&text)).expect("it is writable");
}

/// Waits until all members are reachable and up to date, and returns the status.
fn healthy(cluster: &Cluster) -> Value {
    let servers = format!("{},{}", cluster.servers(), moved(&cluster.servers()));
    wait_until("a healthy cluster", SHORT_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all", "--json", "--server", &servers]);
        ensure!(status.code == Some(0), "{}", status.stderr);
        Ok(status.json())
    })
}

#[test]
fn queens_can_change_their_addresses_one_at_a_time_while_the_cluster_runs() {
    let cluster = Cluster::spec().foragers(1).start();
    let servers = format!("{},{}", cluster.servers(), moved(&cluster.servers()));
    let relocate = |queen: &Queen| {
        let (http, raft) = (moved(&queen.http().url().replace("http://", "")), moved(&cluster.raft(queen).to_string()));
        cluster.antfarm(&[
            "cluster",
            "move",
            &queen.id().to_string(),
            "--http",
            &http,
            "--raft",
            &raft,
            "--server",
            &servers,
        ])
    };
    let (leader, followers) = cluster.leader_and_followers();
    let mut running = Vec::new();

    assert!(followers[0].stop().success());
    assert!(relocate(followers[1]).exits(4).stderr.contains("no majority"));
    edit_config(&cluster, followers[0]);
    running.push(start_moved(&cluster, followers[0]));
    let _ = relocate(followers[0]).exits(0);
    healthy(&cluster);
    // For the other two queens, the cluster learns the new address before the queen restarts.
    for queen in [followers[1], leader] {
        let _ = relocate(queen).exits(0);
        assert!(queen.stop().success());
        edit_config(&cluster, queen);
        running.push(start_moved(&cluster, queen));
        healthy(&cluster);
    }
    let graph = cluster.scratch().write("graph.json", &single("g", "noop", &Value::Null).to_string());
    let submit = ["submit", "--wait", graph.to_str().expect("UTF-8"), "--server", &servers];
    let _ = cluster.command(&submit).within(GRAPH_TIMEOUT).run().exits(0);
}

#[test]
fn all_queens_can_change_their_addresses_while_the_cluster_is_stopped() {
    let cluster =
        Cluster::spec().foragers(0).queen_settings("[storage]\nsnapshot_floor = \"1KiB\"\nentries_kept = 16\n").start();
    (0..60).for_each(|number| cluster.submit(&single(&format!("g{number}"), "noop", &Value::Null)));
    let before = healthy(&cluster);
    for queen in cluster.queens() {
        queen.kill();
        edit_config(&cluster, queen);
        assert!(offline(&cluster, queen, &["readdress"]).exits(0).json()["replaced"].is_string());
    }
    let _running: Vec<Running> = cluster.queens().iter().map(|queen| start_moved(&cluster, queen)).collect();
    let after = healthy(&cluster);
    assert_eq!((&after["cluster_uid"], &after["ready"]), (&before["cluster_uid"], &before["ready"]));
    assert!(!after["members"].to_string().contains("127.0.0.1"), "{after}");
}
