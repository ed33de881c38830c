//! A client that waits for a graph gets each event once and in order, through failovers and without polling.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, ClusterSpec, Events, Queen, Relay, Running, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append, array, single, wait_for_lines};

/// The time limit for leaving a stalled event stream. A client switches queens after 3 s without data; the rest is
/// slack for a loaded machine.
const SWITCH_LIMIT: Duration = Duration::from_secs(10);

/// A cluster with a request-recording proxy in front of each queen. It has few slots, so that graphs run slowly.
struct RelayedCluster {
    relays: Vec<Relay>,
    cluster: Cluster,
}

impl RelayedCluster {
    fn start() -> Self {
        Self::of(Cluster::spec())
    }

    fn with_failovers() -> Self {
        Self::of(Cluster::spec().default_timeouts())
    }

    fn of(spec: ClusterSpec) -> Self {
        let cluster = spec.slots(2).start();
        let relays = cluster.queens().iter().map(|queen| Relay::before(queen.http())).collect();
        Self { relays, cluster }
    }

    /// Starts an `antfarm` command that reaches the queens through the relays.
    fn start_command(&self, arguments: &[&str]) -> Running {
        let servers: Vec<String> = self.relays.iter().map(Relay::url).collect();
        let command = self.cluster.command(arguments).env("ANTFARM_SERVER", &servers.join(","));
        command.within(GRAPH_TIMEOUT).start()
    }

    /// Waits until a queen that is not in `others` is streaming events, and returns that queen.
    fn streaming_queen_except(&self, others: &[u16]) -> &Queen {
        wait_until("a stream of events", SHORT_TIMEOUT, || {
            let queens = self.cluster.queens().iter().zip(&self.relays);
            let mut streaming = queens.filter(|(queen, relay)| relay.streams() && !others.contains(&queen.id()));
            streaming.next().map(|(queen, _)| queen).context("there is none")
        })
    }

    /// The requests that the proxies have forwarded to all queens.
    fn requests(&self) -> Vec<String> {
        self.relays.iter().flat_map(Relay::asked).collect()
    }
}

#[test]
fn submit_wait_succeeds_although_the_queen_it_streams_from_and_then_the_leader_are_killed() {
    let relayed = RelayedCluster::with_failovers();
    let (cluster, ledger) = (&relayed.cluster, relayed.cluster.ledger());
    let graph = array("outlived", "append", 90, &append(&ledger, 700));
    let file = cluster.scratch().write("outlived.json", &graph.to_string());
    let waiting = relayed.start_command(&["submit", "--wait", "--json", file.to_str().expect("UTF-8")]);

    let first = relayed.streaming_queen_except(&[]);
    wait_for_lines(&ledger, 1);
    first.kill();
    relayed.streaming_queen_except(&[first.id()]);
    first.start();
    let leader = cluster.leader();
    leader.kill();
    let next = relayed.streaming_queen_except(&[leader.id()]);
    assert!(ledger.len() < 180, "the graph ended before the last stream began, from {}", next.name());

    let waited = waiting.finish().exits(0);
    let graph = &waited.json()["submitted"][0]["graph"];
    assert_eq!((&graph["state"], &graph["nodes"]["succeeded"]), (&json!("succeeded"), &json!(90)));
    ledger.each_node_started_exactly_once("outlived", ["each"]);
}

#[test]
fn graph_show_follow_prints_each_state_change_once_and_in_order_when_its_queen_dies() {
    let relayed = RelayedCluster::with_failovers();
    let (cluster, ledger) = (&relayed.cluster, relayed.cluster.ledger());
    let start = cluster.leader().status().expect("it answers")["applied_index"].as_u64().expect("a log index");
    cluster.submit(&array("followed", "append", 60, &append(&ledger, 700)));
    let following = relayed.start_command(&["graph", "show", "followed", "--follow", "--json"]);
    let first = relayed.streaming_queen_except(&[]);
    wait_for_lines(&ledger, 20);
    first.kill();
    let second = relayed.streaming_queen_except(&[first.id()]);
    assert!(ledger.len() < 120, "the graph ended before another stream began");
    let followed = following.finish().exits(0);

    let lines = followed.stdout.lines().map(|line| serde_json::from_str(line).expect("a document"));
    let lines: Vec<Value> = lines.collect();
    let [begin, events @ .., end] = lines.as_slice() else { panic!("{}", followed.stdout) };
    let all = wait_until("a stream", SHORT_TIMEOUT, || Events::of_graph_after(second.http(), "followed", start));
    let all = all_until_ended(all);
    assert!(events.len() <= all.len() && events == &all[all.len() - events.len()..], "{events:#?}\n\n{all:#?}");
    assert_eq!(
        apply_events(&begin["nodes"], events),
        end["nodes"],
        "no change is missing between the look and the stream"
    );
    assert_eq!(end["state"], "succeeded");
}

fn all_until_ended(mut events: Events) -> Vec<Value> {
    events.read_until(|event| event["finished"] == true).expect("the graph ended")
}

/// Returns the per-state instance counts in `nodes`, updated by the state changes in `events`.
fn apply_events(nodes: &Value, events: &[Value]) -> Value {
    let mut nodes = nodes.clone();
    for event in events.iter().filter(|event| event["type"] == "node") {
        let count = event["count"].as_i64().unwrap_or(1);
        for (field, change) in [("from", -count), ("state", count)] {
            let number = &mut nodes[event[field].as_str().expect("a state")];
            *number = json!(number.as_i64().expect("a number") + change);
        }
    }
    nodes
}

#[test]
fn the_client_switches_queens_when_its_event_stream_stalls() {
    let relayed = RelayedCluster::with_failovers();
    let (cluster, ledger) = (&relayed.cluster, relayed.cluster.ledger());
    cluster.submit(&single("patient", "append", &append(&ledger, 10_000)));
    let waiting = relayed.start_command(&["graph", "wait", "patient"]);
    let stalled = relayed.streaming_queen_except(&[]);
    wait_for_lines(&ledger, 1);
    let began = Instant::now();
    stalled.pause();
    let next = relayed.streaming_queen_except(&[stalled.id()]);
    println!("{} was left for {} after {:?}", stalled.name(), next.name(), began.elapsed());
    assert!(began.elapsed() < SWITCH_LIMIT, "{:?}", began.elapsed());
    let waited = waiting.finish().exits(0);
    assert!(waited.stdout.contains("patient succeeded"), "{}", waited.stdout);
}

#[test]
fn a_queen_without_a_quorum_closes_its_event_streams() {
    let cluster = Cluster::spec().default_timeouts().start();
    let (leader, followers) = cluster.leader_and_followers();
    let (alone, other) = (followers[0], followers[1]);
    let start = alone.status().expect("it answers")["applied_index"].as_u64().expect("a log index");
    let mut events = wait_until("a stream", SHORT_TIMEOUT, || Events::after(alone.http(), start));
    let began = Instant::now();
    leader.pause();
    other.pause();
    let ended = events.read_until(|_| false).expect_err("nothing ends the reading but the end of the stream");
    assert!(format!("{ended:#}").contains("the event stream ended"), "{ended:#}");
    println!("the stream ended after {:?}", began.elapsed());
    assert!(began.elapsed() < SWITCH_LIMIT, "{:?}", began.elapsed());
    let refused = Events::after(alone.http(), start).expect_err("another one would hear of nothing either");
    assert!(format!("{refused:#}").contains("503"), "{refused:#}");
    leader.resume();
    other.resume();
    wait_until("a stream to begin again", SHORT_TIMEOUT, || Events::after(alone.http(), start));
}

#[test]
fn graph_wait_streams_events_instead_of_polling() {
    let relayed = RelayedCluster::start();
    let (cluster, ledger) = (&relayed.cluster, relayed.cluster.ledger());
    cluster.submit(&single("quiet", "append", &append(&ledger, 7_000)));
    let waiting = relayed.start_command(&["graph", "wait", "quiet"]);
    relayed.streaming_queen_except(&[]);
    wait_for_lines(&ledger, 1);
    let before = relayed.requests();
    let waited = waiting.finish().exits(0);
    assert!(waited.took > Duration::from_secs(3), "it took {:?}", waited.took);
    let after = relayed.requests();
    println!("{before:?}, then {}", after.len() - before.len());
    // Allow for the final read, and for one stream that reconnected because the machine was busy.
    assert!(after.len() <= before.len() + 2, "{before:?}\n{after:?}");
}

#[test]
fn waiting_for_a_finished_graph_returns_without_opening_an_event_stream() {
    let relayed = RelayedCluster::start();
    let cluster = &relayed.cluster;
    cluster.submit(&single("well", "noop", &json!({})));
    cluster.wait_for_success("well", GRAPH_TIMEOUT);
    let badly = json!({"id": "badly", "defaults": {"retries": 0}, "nodes": {"only": {"tool": "fail"}}});
    cluster.submit(&badly);
    wait_until("the end of a graph", SHORT_TIMEOUT, || {
        ensure!(cluster.graph("badly")?["state"] == "failed", "it goes on");
        Ok(())
    });
    let _ = relayed.start_command(&["graph", "wait", "well"]).finish().exits(0);
    let _ = relayed.start_command(&["graph", "wait", "well", "badly"]).finish().exits(1);
    let shown = relayed.start_command(&["graph", "show", "well", "--follow", "--json"]).finish().exits(0);
    assert_eq!(shown.json()["state"], "succeeded");
    let requests = relayed.requests();
    // A client repeats a request to the next queen if the first is slow, so the number of requests varies.
    assert!(
        requests.len() >= 4 && requests.iter().all(|request| request.starts_with("GET /v1/graphs/")),
        "{requests:?}"
    );
}

#[test]
fn waiting_for_an_unknown_graph_is_refused() {
    let cluster = Cluster::start();
    for arguments in [["graph", "wait", "nobody"].as_slice(), &["graph", "show", "nobody", "--follow"]] {
        let refused = cluster.antfarm(arguments).exits(4);
        assert!(refused.stderr.contains("there is no graph \"nobody\""), "{}", refused.stderr);
    }
}
