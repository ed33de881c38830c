//! A busy leader keeps its leadership, because heartbeats and votes run on dedicated threads.
//!
//! The test runs with no other cluster. It does not cover queens that are starved of CPU by other programs, which
//! `docs/deploy.md` advises against.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::{Map, Value, json};

/// The time limit for the large graph to finish.
const GRAPH_TIMEOUT: Duration = Duration::from_mins(2);

/// The number of nodes in the submission.
const NODES: usize = 40_000;

/// The number of clients that query each queen continuously, chosen so that there are more clients than cores.
const CLIENTS: usize = 4;

/// The most expensive read request: a linearizable read of 1,000 nodes of the large graph.
const EXPENSIVE_READ: &str = "/v1/graphs/burst/nodes?limit=1000";

fn burst() -> Value {
    let nodes: Map<String, Value> = (0..NODES).map(|node| (format!("n{node}"), json!({"tool": "noop"}))).collect();
    json!({"id": "burst", "nodes": nodes})
}

mod long_check {
    use super::*;

    #[test]
    #[ignore = "long: saturates the machine with 40,000 nodes"]
    fn a_large_submission_and_continuous_reads_cause_no_election() {
        let cluster = Cluster::spec().default_timeouts().exclusive().start();
        let (leader, term) = (cluster.leader().id(), cluster.leader().epoch());
        let (is_over, answers) = (AtomicBool::new(false), AtomicUsize::new(0));
        thread::scope(|scope| {
            for queen in cluster.queens() {
                for _ in 0..CLIENTS {
                    scope.spawn(|| {
                        while !is_over.load(Ordering::Relaxed) {
                            let answered = queen.http().get(EXPENSIVE_READ).is_ok();
                            answers.fetch_add(usize::from(answered), Ordering::Relaxed);
                        }
                    });
                }
            }
            let work = scope.spawn(|| {
                cluster.submit(&burst());
                cluster.wait_for_success("burst", GRAPH_TIMEOUT);
                wait_until("a thousand answers", GRAPH_TIMEOUT, || {
                    ensure!(answers.load(Ordering::Relaxed) > 1_000, "there are {answers:?}");
                    Ok(())
                });
            });
            let ended = work.join();
            is_over.store(true, Ordering::Relaxed); // set even if the work failed, so that the clients stop
            ended.expect("the burst succeeds");
        });

        assert_eq!((cluster.leader().id(), cluster.leader().epoch()), (leader, term), "somebody was elected");
    }
}
