//! Tests of the `testkit` behavior that keeps other tests' results independent of machine load.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, binary, wait_until};
use anyhow::ensure;

use crate::support::fixtures::SHORT_TIMEOUT;

#[test]
fn a_test_cluster_keeps_its_leader_through_a_stall_longer_than_the_default_election_timeout() {
    let cluster = Cluster::spec().foragers(0).start();
    let leader = cluster.leader();
    let (epoch, began) = (leader.epoch(), Instant::now());
    leader.pause();
    wait_until("the end of the stall", SHORT_TIMEOUT, || {
        ensure!(began.elapsed() > Duration::from_millis(800), "it goes on");
        Ok(())
    });
    leader.resume();
    cluster.put_tool("after", r#"{"cost_class": "io"}"#);
    assert_eq!(cluster.leader().epoch(), epoch);
}

#[test]
fn the_harness_waits_for_a_restarted_queen_to_listen_and_for_a_leader_to_answer_requests() {
    let cluster = Cluster::spec().foragers(0).start();
    let other = cluster.scratch().path("other-build");
    std::os::unix::fs::symlink(binary(), &other).expect("a link can be made");
    cluster.queens().iter().for_each(|queen| queen.kill());
    for queen in cluster.queens() {
        queen.start_with(&other);
        assert_eq!(queen.http().get("/healthz").expect("it listens").status, 200);
        let command_line = std::fs::read_to_string(format!("/proc/{}/cmdline", queen.pid())).expect("it runs");
        assert!(command_line.contains("other-build"), "{command_line}");
    }
    assert_eq!(cluster.get("/v1/graphs").expect("a queen answers").status, 200);
}
