//! A large backlog in one cost class does not starve another class: with two classes waiting, each gets every second
//! assignment.

use antfarm_testkit::{Cluster, Events};
use serde_json::{Value, json};

use crate::support::fixtures::{SHORT_TIMEOUT, array};

const SMALL_GRAPH_NODES: usize = 100;

/// How many more assignments the large graph may get than the small graph. It allows for the assignments that are in
/// flight when the small graph is submitted. The forager's slots and prefetch limit their number.
const MAX_LEAD: usize = 16;

/// Starts a cluster with a fixed prefetch, because automatic prefetch depends on the machine's speed and makes the
/// assignment order unpredictable.
fn cluster(prefetch: u32) -> Cluster {
    let spec = Cluster::spec().exclusive().foragers(1).slots(4).forager_settings(&format!("prefetch = {prefetch}\n"));
    let cluster = spec.script("think", "echo 1").start();
    let manifest = r#"{"cost_class": "model", "effects": "pure"}"#;
    cluster.put_tool("think", manifest);
    cluster
}

#[test]
fn assignments_alternate_between_a_small_model_class_graph_and_a_huge_io_class_graph() {
    let cluster = cluster(8);
    cluster.submit(&array("flood", "sleep", 100_000, &json!({"ms": 0})));
    assert_assignments_alternate(&cluster, &array("few", "think", SMALL_GRAPH_NODES, &json!({})));
}

#[test]
fn assignments_alternate_between_a_small_io_class_graph_and_a_huge_model_class_graph() {
    let cluster = cluster(0);
    cluster.submit(&array("flood", "think", 100_000, &json!({})));
    assert_assignments_alternate(&cluster, &array("few", "sleep", SMALL_GRAPH_NODES, &json!({"ms": 0})));
}

/// Submits the small graph, checks that assignments alternate until it ends, and cancels the large graph.
fn assert_assignments_alternate(cluster: &Cluster, few: &Value) {
    let leader = cluster.leader().http();
    let now = leader.get("/v1/cluster").and_then(|answer| answer.ok()).expect("it answers");
    let now = now["applied_index"].as_u64().expect("a log index");
    let mut events = Events::after(leader, now).expect("the stream opens");
    cluster.submit(few);
    let seen = events.read_until(|event| event["graph"] == "few" && event["finished"] == true).expect("the few end");
    let _ = cluster.antfarm(&["graph", "cancel", "flood"]).exits(0);

    let begun = seen.iter().position(|event| event["graph"] == "few").expect("the few were submitted");
    let (mut few_assigned, mut flood_assigned) = (0, 0);
    // A log entry's events are grouped by graph, so the counts are compared only at the end of each entry.
    for entry in seen[begun..].chunk_by(|one, next| one["index"] == next["index"]) {
        for event in entry.iter().filter(|event| event["type"] == "node" && event["state"] == "assigned") {
            let count = event["count"].as_u64().map_or(1, |count| usize::try_from(count).expect("a small number"));
            *(if event["graph"] == "few" { &mut few_assigned } else { &mut flood_assigned }) += count;
        }
        if few_assigned < SMALL_GRAPH_NODES {
            assert!(
                flood_assigned <= few_assigned + MAX_LEAD,
                "{few_assigned} of the few and {flood_assigned} of the flood were assigned"
            );
        }
    }
    assert_eq!(few_assigned, SMALL_GRAPH_NODES);
    let few = cluster.wait_for_success("few", SHORT_TIMEOUT);
    assert_eq!(few["nodes"]["succeeded"], SMALL_GRAPH_NODES);
    let flood = cluster.graph("flood").expect("it is there");
    assert_eq!(flood["state"], "cancelled", "the flood was to last longer than the few: {flood}");
}
