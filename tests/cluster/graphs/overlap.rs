//! `overlap` and `max_concurrent` hold when a run is retried or a forager is lost, and messages name the blocking run
//! or node.

use std::fs;

use antfarm_testkit::{Cluster, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::graphs::limits::{WAIT_FOR_FILE, wait_for_running};
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

const SHORT_LEASE: &str = "[lease]\nttl = \"2s\"\nheartbeat = \"200ms\"\n";

/// Applies the schedule `s` and pauses it, so that it runs only when triggered manually.
fn apply_schedule(cluster: &Cluster, node: &Value) {
    let schedule = json!({"id": "s", "every": "3650d", "overlap": "skip", "graph": {"nodes": {"only": node}}});
    let _ = cluster.command(&["schedule", "apply", "-"]).stdin(&schedule.to_string()).run().exits(0);
    let _ = cluster.antfarm(&["schedule", "pause", "s"]).exits(0);
}

/// Triggers a run of the schedule `s`, and returns the run's graph id and state.
fn trigger(cluster: &Cluster) -> (String, Value) {
    let run = cluster.antfarm(&["schedule", "trigger", "s", "--json"]).exits(0).json();
    (run["graph"].as_str().expect("a run has an id").to_owned(), run["state"].clone())
}

#[test]
fn retrying_a_scheduled_run_is_refused_while_another_run_of_the_schedule_is_unfinished() {
    let cluster = Cluster::spec().foragers(1).script("job", WAIT_FOR_FILE).start();
    cluster.put_tool("job", r#"{"cost_class": "io"}"#);
    let gate = cluster.scratch().path("gate");
    apply_schedule(&cluster, &json!({"tool": "job", "args": gate}));
    let (first, _) = trigger(&cluster);
    wait_for_running(&cluster, &first, 1);
    let (second, state) = trigger(&cluster);
    assert_eq!(state, "queued");
    let _ = cluster.antfarm(&["graph", "cancel", &first]).exits(0);
    wait_for_running(&cluster, &second, 1);

    let refused = cluster.antfarm(&["graph", "retry", &first]).exits(4).stderr;
    assert!(refused.contains(&format!("overlap, and {second} has not finished")), "{refused}");
    fs::write(gate, "").expect("the file can be written");
    cluster.wait_for_success(&second, SHORT_TIMEOUT);
    let _ = cluster.antfarm(&["graph", "retry", &first, "--wait"]).exits(0);
}

#[test]
fn an_undecided_irrevocable_attempt_counts_toward_its_concurrency_limit_and_blocks_its_schedule() {
    let cluster = Cluster::spec().foragers(2).queen_settings(SHORT_LEASE).script("pay", WAIT_FOR_FILE).start();
    let manifest = "name = 'pay'\ncost_class = 'io'\neffects = 'irrevocable'\nmax_concurrent = 1";
    let _ = cluster.command(&["tool", "apply", "-"]).stdin(manifest).run().exits(0);
    let gate = cluster.scratch().path("gate");
    apply_schedule(&cluster, &json!({"tool": "pay", "args": gate}));
    let (first, _) = trigger(&cluster);
    wait_for_running(&cluster, &first, 1);
    let node = wait_until("the node", SHORT_TIMEOUT, || cluster.get(&format!("/v1/graphs/{first}/nodes/only"))?.ok());
    let forager = node["forager"].as_str().expect("it runs");
    cluster.submit(&single("other", "pay", &json!(gate)));
    let (second, _) = trigger(&cluster);
    cluster.forager_named(forager).kill();

    let blocker = format!("{first}/only may still run on forager {forager} and needs a decision");
    let fence = wait_until("the lost payment to be named", GRAPH_TIMEOUT, || {
        let explained = cluster.antfarm(&["node", "explain", "other/only"]).exits(0).stdout;
        ensure!(explained.contains(&blocker), "{explained}");
        let fence = explained.split_whitespace().skip_while(|word| *word != "--fence").nth(1);
        Ok(fence.context("it prints the command")?.to_owned())
    });
    let _ = cluster.antfarm(&["graph", "cancel", &first]).exits(0);
    let shown = cluster.antfarm(&["schedule", "show", "s"]).exits(0).stdout;
    assert!(shown.contains(&blocker) && shown.contains("1 queued"), "{shown}");

    fs::write(gate, "").expect("the file can be written");
    let path = format!("{first}/only");
    let _ = cluster.antfarm(&["node", "decide", &path, "fail", "--fence", &fence, "--why", "checked"]).exits(0);
    cluster.wait_for_success("other", SHORT_TIMEOUT);
    wait_for_running(&cluster, &second, 0);
    cluster.wait_for_success(&second, SHORT_TIMEOUT);
}
