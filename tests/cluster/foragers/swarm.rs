//! Five hundred foragers survive twenty leader kills, and none of their attempts is reassigned.

mod pool;
mod session;
mod stub;

use std::time::Instant;

use antfarm_testkit::{Cluster, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::GRAPH_TIMEOUT;
use pool::StubPool;

/// The number of foragers with a running attempt. Half of the attempts are guarded and half are pure.
const BUSY: usize = 500;

/// The number of idle foragers, which would receive any reassigned work.
const IDLE: usize = 10;

const KILLS: usize = 20;

/// A long lease and heartbeat interval, because a busy machine takes seconds to reconnect all stub foragers. With the
/// defaults, stubs would become suspect and their pure attempts could be reissued.
const LEASE: &str = "[lease]\nheartbeat = \"30s\"\nttl = \"2m\"\n";

/// The tools that the stub foragers offer, with their effect classes.
const TOOLS: [(&str, &str); 2] = [("hold-guarded", "guarded"), ("hold-pure", "pure")];

/// Waits until every stub forager is registered with a leader whose epoch is above `epoch`.
fn wait_for_adoption_after(pool: &StubPool, epoch: u64) {
    wait_until("all foragers to have a new leader", GRAPH_TIMEOUT, || {
        let adopted = pool.adopted_after(epoch);
        ensure!(adopted == BUSY + IDLE, "{adopted} have");
        Ok(())
    });
}

/// Waits until a queen leads in an epoch above `epoch`.
fn leader_after(cluster: &Cluster, epoch: u64) -> u64 {
    wait_until("a leader in a higher epoch", GRAPH_TIMEOUT, || {
        let epochs = cluster.queens().iter().filter(|queen| queen.leads()).map(antfarm_testkit::Queen::epoch);
        epochs.max().filter(|now| *now > epoch).context("there is none")
    })
}

/// How many attempts each instance of the graph has had.
fn attempts(cluster: &Cluster) -> anyhow::Result<Vec<u64>> {
    let path = "/v1/graphs/held/nodes?state=running&limit=1000";
    let page: Value = cluster.get(path)?.ok()?;
    let nodes = page["nodes"].as_array().expect("a list");
    Ok(nodes.iter().map(|node| node["attempts"].as_u64().expect("a number")).collect())
}

#[test]
#[ignore = "long: keeps two cores busy, and runs alone"]
fn long_check_five_hundred_foragers_survive_twenty_leader_kills_without_a_reassignment() {
    let begun = Instant::now();
    let cluster = Cluster::spec().default_timeouts().exclusive().foragers(0).queen_settings(LEASE).start();
    for (tool, effects) in TOOLS {
        let manifest = json!({"cost_class": "model", "effects": effects, "timeout": "1h"}).to_string();
        cluster.put_tool(tool, &manifest);
    }
    let addresses: Vec<String> =
        cluster.queens().iter().map(|queen| queen.http().url().replace("http://", "")).collect();
    let pool = StubPool::start(BUSY + IDLE, &addresses, &TOOLS.map(|(tool, _)| tool));
    wait_for_adoption_after(&pool, 0);
    let node = |tool| json!({"tool": tool, "array": {"count": BUSY / 2}});
    cluster.submit(&json!({"id": "held", "nodes": {"guarded": node(TOOLS[0].0), "pure": node(TOOLS[1].0)}}));
    wait_until("all of it to run", GRAPH_TIMEOUT, || {
        let starts = pool.starts();
        ensure!(starts.len() == BUSY, "{} run", starts.len());
        Ok(())
    });
    println!("{BUSY} foragers were busy after {:.1?}", begun.elapsed());

    let mut times = Vec::new();
    let mut epoch = leader_after(&cluster, 0);
    for kill in 1..=KILLS {
        let leader = cluster.leader();
        let killed = Instant::now();
        leader.kill_and_restart();
        let next = leader_after(&cluster, epoch);
        // Wait for the reconnections only after every second kill, so that the other kills interrupt them.
        if kill % 2 == 0 {
            wait_for_adoption_after(&pool, epoch);
            times.push(killed.elapsed().as_millis());
        }
        epoch = next;
    }
    wait_for_adoption_after(&pool, epoch - 1);
    times.sort_unstable();
    println!("from a kill until all have presented themselves to the next leader, in ms: {times:?}");

    wait_until("all of it to be known as running", GRAPH_TIMEOUT, || {
        let attempts = attempts(&cluster)?;
        ensure!(attempts.len() == BUSY, "{} are", attempts.len());
        assert!(attempts.iter().all(|attempts| *attempts == 1), "some were given out again: {attempts:?}");
        Ok(())
    });
    for queen in cluster.queens() {
        let metrics = queen.http().get("/metrics").expect("it answers").body;
        let reissues =
            metrics.lines().find(|line| line.starts_with("antfarm_reissues_total{") && !line.ends_with(" 0"));
        assert_eq!(reissues, None);
    }
    pool.finish();
    cluster.wait_for_success("held", GRAPH_TIMEOUT);
    assert!(pool.starts().values().all(|starts| *starts == 1), "{:?}", pool.starts());
    assert_eq!(pool.violations(), Vec::<String>::new());
    cluster.agrees();
    println!("in all it took {:.1?}", begun.elapsed());
}
