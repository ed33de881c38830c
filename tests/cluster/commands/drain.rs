//! `forager drain --wait` succeeds only once the forager's attempts have finished.

use antfarm_testkit::{Cluster, Running, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, single};

/// Creates the file named in its arguments, and runs until that file is removed.
const HOLD: &str = r#"file=$(tr -d '"'); touch "$file"; while [ -e "$file" ]; do sleep 0.05; done; echo null"#;

const DRAIN: [&str; 4] = ["forager", "drain", "forager-1", "--wait"];

fn busy_cluster(settings: &str) -> Cluster {
    let cluster = Cluster::spec().foragers(1).script("hold", HOLD).queen_settings(settings).start();
    cluster.put_tool("hold", r#"{"cost_class": "io", "effects": "pure"}"#);
    let file = cluster.scratch().path("held");
    cluster.submit(&single("slow", "hold", &json!(file)));
    wait_until("the program", GRAPH_TIMEOUT, || Ok(std::fs::metadata(&file)?));
    cluster
}

fn start_waiting(cluster: &Cluster) -> Running {
    let drain = cluster.command(&DRAIN).start();
    wait_until("the command to wait", GRAPH_TIMEOUT, || {
        ensure!(drain.stderr().contains("open attempts: 1"), "{}", drain.stderr());
        Ok(())
    });
    drain
}

#[test]
fn a_wait_fails_at_its_deadline_or_an_undrain_and_otherwise_outlasts_a_change_of_leader() {
    let cluster = busy_cluster("");
    let late = cluster.antfarm(&[&DRAIN[..], &["--deadline", "300ms", "--json"]].concat()).exits(1);
    assert!(late.stderr.contains("slow/only") && late.json()["foragers"][0]["draining"] == true, "{}", late.stderr);

    let drain = start_waiting(&cluster);
    let _ = cluster.antfarm(&["forager", "undrain", "forager-1"]).exits(0);
    assert!(drain.finish().exits(1).stderr.contains("was undrained"));

    let drain = start_waiting(&cluster);
    cluster.leader().stop();
    std::fs::remove_file(cluster.scratch().path("held")).expect("it exists");
    let _ = drain.finish().exits(0);
    assert_eq!(cluster.graph("slow").expect("it exists")["nodes"]["succeeded"], 1);
    let list = cluster.antfarm(&["forager", "list"]).exits(0).stdout;
    assert!(list.contains(env!("CARGO_PKG_VERSION")), "the new leader knows the version: {list}");
}

#[test]
fn a_wait_fails_if_the_forager_is_lost_with_its_attempts() {
    let cluster = busy_cluster("[lease]\nttl = \"2s\"\nheartbeat = \"200ms\"\n");
    let drain = start_waiting(&cluster);
    cluster.forager_named("forager-1").kill();
    assert!(drain.finish().exits(1).stderr.contains("forager-1 is lost"));
    assert!(cluster.antfarm(&["forager", "show", "forager-1", "--json"]).exits(0).json()["version"].is_null());
}
