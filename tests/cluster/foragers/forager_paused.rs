//! A forager that was paused beyond its lease starts no attempt that was reassigned meanwhile.

use antfarm_testkit::Cluster;

use crate::support::fixtures::{GRAPH_TIMEOUT, append, array};

/// The lease duration, which is short because the test waits for it to expire.
const LEASE_MS: u64 = 2_000;

const HEARTBEAT_MS: u64 = 200;

/// Enough nodes to fill the slots of both foragers.
const NODES: usize = 8;

/// The number of rounds in which the paused forager must receive an assignment.
const PAUSES: usize = 3;

/// The maximum number of rounds. Extra rounds are needed, because on a busy machine the paused forager can become
/// suspect before it is assigned any work.
const MAX_ROUNDS: usize = 20;

fn was_assigned_to(cluster: &Cluster, graph: &str, forager: &str) -> bool {
    (0..NODES).any(|index| {
        let node = cluster.antfarm(&["node", "show", &format!("{graph}/each[{index}]"), "--json"]).exits(0).json();
        node["attempt_list"][0]["forager"] == forager
    })
}

#[test]
fn an_attempt_with_a_lower_fence_never_starts_after_one_with_a_higher_fence() {
    let settings = format!("[lease]\nttl = \"{LEASE_MS}ms\"\nheartbeat = \"{HEARTBEAT_MS}ms\"\n");
    let cluster = Cluster::spec().foragers(2).slots(4).queen_settings(&settings).start();
    let (ledger, paused) = (cluster.ledger(), cluster.forager(1));
    let rounds = (0..MAX_ROUNDS).filter(|round| {
        let graph = format!("round-{round}");
        // Pause the forager while it is idle. Otherwise the pause could catch a built-in tool between its lease check
        // and its first write, and the tool would write after the lease had expired.
        paused.pause();
        cluster.submit(&array(&graph, "append", NODES, &append(&ledger, 20)));
        cluster.wait_for_forager_state(paused.name(), "lost", GRAPH_TIMEOUT);
        cluster.wait_for_success(&graph, GRAPH_TIMEOUT);
        paused.resume();
        cluster.wait_for_forager_state(paused.name(), "ready", GRAPH_TIMEOUT);
        was_assigned_to(&cluster, &graph, paused.name())
    });
    assert_eq!(rounds.take(PAUSES).count(), PAUSES, "assignments waited in the paused forager's socket");
    for (instance, attempts) in ledger.attempts() {
        let rising = attempts.windows(2).all(|pair| pair[0].fence < pair[1].fence);
        assert!(rising, "{instance:?}: {attempts:?}");
    }
}
