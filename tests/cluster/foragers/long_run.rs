//! A long-running attempt's assignment may be resent, but running for a long time never causes a second attempt.

use std::time::Duration;

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;

use crate::support::fixtures::{GRAPH_TIMEOUT, append, now_ms, single, wait_for_lines};

/// The assignment timeout, as short as a loaded machine allows.
const ASSIGN_TIMEOUT_MS: u64 = 400;

/// The attempt's duration, far longer than the assignment timeout.
const RUN_MS: u64 = 50 * ASSIGN_TIMEOUT_MS;

const FAILOVERS: u64 = 3;

#[test]
#[ignore = "needs an optimized build"]
fn an_attempt_far_longer_than_the_assignment_timeout_runs_only_once_despite_three_failovers() {
    let settings = format!("[scheduler]\nassign_timeout = \"{ASSIGN_TIMEOUT_MS}ms\"\n");
    let cluster = Cluster::spec().default_timeouts().queen_settings(&settings).start();
    let ledger = cluster.ledger();
    cluster.submit(&single("long", "append", &append(&ledger, RUN_MS)));
    wait_for_lines(&ledger, 1);
    let begun = now_ms();
    for failover in 1..=FAILOVERS {
        wait_until("the next failover", GRAPH_TIMEOUT, || {
            ensure!(now_ms() >= begun + failover * RUN_MS / (2 * FAILOVERS), "it is not time");
            Ok(())
        });
        let leader = cluster.leader();
        leader.kill();
        cluster.leader_other_than(leader);
        leader.start();
    }
    assert_eq!(ledger.len(), 1, "it runs");
    cluster.wait_for_success("long", Duration::from_millis(RUN_MS) + GRAPH_TIMEOUT);
    ledger.each_node_started_exactly_once("long", ["only"]);
    let attempts =
        cluster.get("/v1/graphs/long/nodes/only/attempts").and_then(|answer| answer.ok()).expect("it answers");
    assert_eq!(attempts["attempts"].as_array().map(Vec::len), Some(1), "{attempts}");
}
