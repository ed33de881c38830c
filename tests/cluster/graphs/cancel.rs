//! Cancelling a graph stops its running nodes, and no others start.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;

use crate::support::fixtures::{SHORT_TIMEOUT, append, array, wait_for_lines};

#[test]
fn cancelling_stops_running_nodes_and_starts_no_others() {
    let cluster = Cluster::spec().foragers(1).slots(2).start();
    let ledger = cluster.ledger();
    cluster.submit(&array("long", "append", 10, &append(&ledger, 60_000)));
    wait_for_lines(&ledger, 2);
    let _ = cluster.antfarm(&["graph", "cancel", "long"]).exits(0);
    let waited = cluster.antfarm(&["graph", "wait", "long"]).exits(1);
    assert!(waited.stdout.contains("cancelled"), "{}", waited.stdout);
    wait_until("every attempt to be closed", SHORT_TIMEOUT, || {
        let status = cluster.leader().status()?;
        ensure!(status["open_attempts"] == 0, "{status}");
        Ok(())
    });
    let graph = cluster.graph("long").expect("it is there");
    assert_eq!(
        (graph["state"].as_str(), graph["nodes"]["cancelled"].as_u64()),
        (Some("cancelled"), Some(10)),
        "{graph}"
    );
    assert_eq!(ledger.len(), 2);
    let _ = cluster.antfarm(&["graph", "delete", "long"]).exits(0);
    let _ = cluster.antfarm(&["graph", "show", "long"]).exits(4);
}
