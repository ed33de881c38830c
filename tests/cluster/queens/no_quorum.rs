//! Without a quorum, writes fail with an error and are never acknowledged. Work resumes when the quorum returns.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, Queen};
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, append, array, single, wait_for_lines};

/// The time limit for a refusal, below the 10 s for which a client retries. The queen's API tests check the exact limit
/// of 4 s on a virtual clock.
const REFUSAL_LIMIT: Duration = Duration::from_secs(8);

#[test]
fn a_queen_whose_peers_are_killed_refuses_requests_until_a_peer_restarts() {
    assert_refuses_then_recovers(|lost| lost.kill(), |lost| lost.start());
}

#[test]
fn a_queen_whose_peers_are_paused_refuses_requests_until_a_peer_resumes() {
    assert_refuses_then_recovers(|lost| lost.pause(), |lost| lost.resume());
}

fn assert_refuses_then_recovers(lose: impl Fn(&Queen), bring_back: impl Fn(&Queen)) {
    let cluster = Cluster::spec().default_timeouts().slots(2).queen_settings("lease.ttl = \"1m\"\n").start();
    let ledger = cluster.ledger();
    // Submit more work than can finish before the quorum is lost.
    cluster.submit(&array("begun", "append", 60, &append(&ledger, 500)));
    wait_for_lines(&ledger, 1);
    let (leader, lost) = cluster.leader_and_followers();
    for queen in &lost {
        lose(queen);
    }

    let begun = Instant::now();
    let answer = leader.http().post("/v1/graphs", &single("refused", "noop", &json!({})).to_string());
    let answer = answer.expect("it answers");
    assert!(begun.elapsed() < REFUSAL_LIMIT, "the answer took {:?}", begun.elapsed());
    assert_eq!(answer.status, 503, "{}", answer.body);
    assert!(matches!(answer.problem().as_deref(), Some("no-quorum" | "outcome-unknown")), "{}", answer.body);

    let file = cluster.scratch().write("late.json", &single("late", "noop", &json!({})).to_string());
    let file = file.to_str().expect("a path in UTF-8");
    let submitted = cluster.antfarm(&["submit", file]).exits(3);
    assert!(submitted.took < REFUSAL_LIMIT, "`antfarm submit` took {:?}\n{}", submitted.took, submitted.stderr);
    assert!(submitted.stderr.contains("quorum") || submitted.stderr.contains("majority"), "{}", submitted.stderr);
    assert_eq!(submitted.stdout, "", "nothing may look like an acknowledgement");

    bring_back(lost[0]);
    cluster.wait_for_success("begun", GRAPH_TIMEOUT);
    ledger.each_node_started_exactly_once("begun", ["each"]);
    let _ = cluster.antfarm(&["submit", "--wait", file]).exits(0); // a retry is safe whatever the first outcome
}
