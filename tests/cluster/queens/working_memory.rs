//! Queens with little memory survive large reads, and say so if their stored state does not fit.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;

use antfarm_testkit::{Cluster, Queen, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, array, single};

fn restart_with_memory(cluster: &Cluster, queen: &Queen, mib: u64) {
    let (kib, binary) = (mib << 10, antfarm_testkit::binary().display());
    let text = format!("#!/bin/sh\nulimit -d {kib}\nexec '{binary}' \"$@\"\n");
    let script = cluster.scratch().write(&format!("{}-{mib}", queen.name()), &text);
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o700)).expect("it is ours");
    queen.kill();
    queen.start_with(&script);
}

#[test]
#[ignore = "needs a gigabyte of memory"]
fn small_queens_survive_many_clients_that_do_not_read_their_large_responses() {
    let cluster = Cluster::spec().exclusive().foragers(1).slots(32).start();
    cluster.queens().iter().for_each(|queen| restart_with_memory(&cluster, queen, 384));
    let text = json!("x".repeat(60_000));
    cluster.submit(&array("g", "echo", 130, &text));
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    let path = "/v1/graphs/g/results?limit=1000";
    let stall = |queen: &Queen| {
        let mut stream = TcpStream::connect(queen.http().url().trim_start_matches("http://")).expect("it listens");
        write!(stream, "GET {path} HTTP/1.1\r\n\r\n").expect("it reads");
        stream
    };
    let stalled: Vec<_> = cluster.queens().iter().cycle().take(120).map(stall).collect();
    for mut stream in &stalled {
        stream.read_exact(&mut [0]).expect("the queen responds");
    }
    drop(stalled);
    let (mut results, mut next) = (Vec::new(), Some(path.to_owned()));
    while let Some(page) = next {
        let page = wait_until("room", GRAPH_TIMEOUT, || cluster.get(&page)?.ok());
        results.extend(page["results"].as_array().expect("it is a list").iter().map(|one| one["result"] == text));
        next = page["next"].as_str().map(|after| format!("{path}&after={after}"));
    }
    assert_eq!(results, [true; 130]);
    assert!(cluster.queens().iter().all(|queen| queen.runs()));
}

#[test]
#[ignore = "long: writes a large log, and needs a gigabyte of memory"]
fn long_check_a_small_queen_opens_a_sled_log_that_exceeds_its_memory() {
    let settings = "storage.engine = 'sled'\nstorage.snapshot_floor = '1GiB'";
    let cluster = Cluster::spec().exclusive().foragers(0).queen_settings(settings).start();
    let text = json!("x".repeat(450_000));
    for number in 0..500 {
        let id = format!("g{number}");
        cluster.submit(&single(&id, "echo", &text));
        let path = format!("/v1/graphs/{id}");
        cluster.request(|http| http.post(&format!("{path}/cancel"), "")).and_then(|it| it.ok()).expect("it runs");
        wait_until("the deletion", GRAPH_TIMEOUT, || {
            let answer = cluster.request(|http| http.delete(&path))?;
            ensure!(matches!(answer.status, 200 | 204), "{}", answer.body);
            Ok(())
        });
    }
    let queen = cluster.followers()[0];
    restart_with_memory(&cluster, queen, 200);
    cluster.agrees();
    assert!(queen.runs(), "{}", queen.log());
}

#[test]
#[ignore = "long: writes a large log, and needs a gigabyte of memory"]
fn long_check_a_queen_whose_snapshot_or_log_does_not_fit_says_how_much_memory_it_needs() {
    for (settings, need) in [
        ("storage.snapshot_floor = '1GiB'", "of the log; at that rate it needs about"),
        ("storage.snapshot_floor = '96MiB'\nstorage.entries_kept = 16", "of the snapshot; at that rate it needs about"),
    ] {
        let cluster = Cluster::spec().exclusive().foragers(0).queen_settings(settings).start();
        for number in 0..260 {
            cluster.submit(&single(&format!("g{number}"), "echo", &json!("x".repeat(450_000))));
        }
        cluster.agrees();
        let queen = cluster.followers()[0];
        wait_until("the snapshot", GRAPH_TIMEOUT, || {
            ensure!(queen.log().contains("snapshot written") == need.contains("snapshot"));
            Ok(())
        });
        restart_with_memory(&cluster, queen, 128);
        let log = queen.log();
        assert!(log.contains("does not fit into this queen's 128 MiB") && log.contains(need), "{log}");
        restart_with_memory(&cluster, queen, 384);
        assert!(queen.runs(), "{}", queen.log());
    }
}
