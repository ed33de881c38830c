//! A schedule that fires every second neither misses nor repeats a run while leaders are killed and paused.

use std::collections::BTreeSet;

use antfarm_model::WallTime;
use antfarm_testkit::{Cluster, Random, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append, now_ms};

#[test]
fn no_scheduled_run_is_missed_or_repeated_when_the_leader_is_killed_or_paused() {
    check_failovers("segments", 2);
}

#[test]
fn no_scheduled_run_is_missed_or_repeated_on_sled_when_the_leader_is_killed_or_paused() {
    check_failovers("sled", 2);
}

#[test]
#[ignore = "long: 100 failovers take several minutes"]
fn long_check_no_scheduled_run_is_missed_or_repeated_through_100_leader_kills_and_pauses() {
    check_failovers("segments", 100);
}

fn check_failovers(engine: &str, failovers: usize) {
    let mut random = Random::named("schedule_failover");
    let settings = format!("[storage]\nengine = \"{engine}\"\n");
    let cluster = Cluster::spec().default_timeouts().queen_settings(&settings).start();
    start_ticking(&cluster);

    for failover in 0..failovers {
        // Inject half of the faults within 10 ms of a due time, while the scheduled run's log entry is being
        // replicated.
        let offset = random.in_range(if failover % 4 < 2 { 0..10 } else { 0..1_000 });
        let leader = cluster.leader();
        wait_until_time(now_ms().next_multiple_of(1_000) + offset as u64);
        let is_kill = failover % 2 == 0;
        if is_kill {
            leader.kill();
        } else {
            leader.pause();
        }
        cluster.leader_other_than(leader);
        if is_kill {
            leader.start();
        } else {
            leader.resume();
        }
        wait_for_catch_up(&cluster);
    }
    let expected = stop_ticking(&cluster);
    let ran: BTreeSet<String> = cluster.ledger().attempts().into_keys().map(|(graph, ..)| graph).collect();
    assert_eq!(ran, expected);
    println!("{failovers} failovers, {} scheduled times, one graph and one attempt each", expected.len());
    cluster.agrees();
}

/// Applies a schedule that appends to the ledger every second.
pub(crate) fn start_ticking(cluster: &Cluster) {
    let file = cluster.scratch().write("tick.json", &schedule(cluster, "1s"));
    let _ = cluster.antfarm(&["schedule", "apply", file.to_str().expect("the path is UTF-8")]).exits(0);
}

/// Stops the schedule, asserts that each due time ran exactly once, and returns the ids of the resulting graphs.
pub(crate) fn stop_ticking(cluster: &Cluster) -> BTreeSet<String> {
    // Pausing the schedule would skip its queued runs, so stop it by moving its next run far into the future.
    let never = schedule(cluster, "3650d");
    let stopped = cluster.request(|http| http.put("/v1/schedules/tick", &never)).and_then(|it| it.ok());
    let stopped = stopped.expect("the schedule is valid");
    let seconds = millis(&stopped["created_at"]) / 1_000 + 1..=millis(&stopped["updated_at"]) / 1_000;
    let expected: BTreeSet<String> = seconds.map(graph_id).collect();

    for id in &expected {
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
        cluster.ledger().each_node_started_exactly_once(id, ["only"]);
    }
    let totals = &show(cluster).expect("it exists")["totals"];
    assert_eq!(*totals, json!({"started": expected.len(), "skipped": 0, "refused": 0}));
    expected
}

fn schedule(cluster: &Cluster, every: &str) -> String {
    let graph = json!({"nodes": {"only": {"tool": "append", "args": append(&cluster.ledger(), 0)}}});
    json!({"id": "tick", "every": every, "overlap": "allow", "catch_up": "all", "graph": graph}).to_string()
}

/// Blocks until the wall time `moment_ms`. `wait_until` is too coarse, so the last milliseconds are a busy wait.
fn wait_until_time(moment_ms: u64) {
    wait_until("the moment of the fault", SHORT_TIMEOUT, || {
        ensure!(now_ms() + 50 >= moment_ms, "it is not time");
        Ok(())
    });
    while now_ms() < moment_ms {
        std::thread::yield_now();
    }
}

/// Waits until the schedule has created the graph for the current second.
fn wait_for_catch_up(cluster: &Cluster) {
    let due = now_ms() / 1_000 * 1_000;
    wait_until("the schedule to catch up", GRAPH_TIMEOUT, || {
        let schedule = show(cluster)?;
        let last = schedule.get("last").filter(|last| !last.is_null()).context("nothing has run")?;
        ensure!(millis(&last["time"]) >= due, "the last run is {last}");
        Ok(())
    });
}

fn show(cluster: &Cluster) -> anyhow::Result<Value> {
    cluster.get("/v1/schedules/tick")?.ok()
}

fn millis(time: &Value) -> u64 {
    time.as_str().and_then(|text| text.parse::<WallTime>().ok()).expect("the API writes RFC 3339").0
}

fn graph_id(second: u64) -> String {
    let time = WallTime(second * 1_000).to_string().replace(['-', ':'], "");
    format!("tick-{}Z", &time[.."YYYYMMDDThhmmss".len()])
}
