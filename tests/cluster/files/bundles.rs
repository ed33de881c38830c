//! A bundle needs no store, and survives snapshots and restarts on both storage engines.

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, single};

/// Enough lines that the bundle takes several log entries.
const LINES: usize = 400_000;

#[test]
fn a_bundle_on_segments_storage_reaches_a_lagging_queen_and_survives_a_restart() {
    replicate_and_restart("segments");
}

#[test]
fn a_bundle_on_sled_storage_reaches_a_lagging_queen_and_survives_a_restart() {
    replicate_and_restart("sled");
}

fn replicate_and_restart(engine: &str) {
    let storage = format!("[storage]\nengine = \"{engine}\"\nsnapshot_floor = \"1KiB\"\nentries_kept = 16\n");
    let cluster = Cluster::spec().foragers(1).queen_settings(&storage).forager_settings("allow_shell = true").start();
    assert!(cluster.forager(1).stop().success());
    let lagging = cluster.followers()[0];
    lagging.kill();

    let lines: Vec<_> = (1..=LINES).map(|line| line.to_string()).collect();
    cluster.scratch().write("rows", &(lines.join("\n") + "\n"));
    let graph = json!({"id": "g", "files": "rows", "nodes": {"check": {"run": format!("seq {LINES} | cmp - rows")}}});
    let file = cluster.scratch().write("g.json", &graph.to_string());
    let _ = cluster.antfarm(&["submit", super::site::utf8(&file)]).exits(0);
    std::fs::remove_file(cluster.scratch().path("rows")).expect("it exists");
    // These entries let the leader purge those of the bundle.
    (0..30).for_each(|number| cluster.submit(&single(&format!("other-{number}"), "noop", &json!({}))));

    lagging.start();
    cluster.agrees();
    cluster.queens().iter().for_each(|queen| queen.kill());
    cluster.queens().iter().for_each(|queen| queen.start());
    cluster.forager(1).start();
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    cluster.agrees();
}
