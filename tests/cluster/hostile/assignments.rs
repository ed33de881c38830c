//! Neither unacknowledged assignments nor a forager that rejects everything cause a retry storm or a duplicate attempt.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::{Map, Value, json};

use crate::hostile::fixtures::{SHORT_TIMEOUT, attempts, one_forager_spec, wait_for_end};
use crate::hostile::foragers::{assigned, cluster, registered};
use crate::hostile::session::Session;

/// The number of consecutive scheduling rounds with a rejection after which a forager is quarantined.
const REJECTS: usize = 8;

const FAILS_ON_THE_FIRST: &str = "pwd | grep -qv forager-1 && sleep 0.1";

fn heartbeat(session: &mut Session, sequence: u64) {
    session.send_json(&json!({
        "type": "forager.heartbeat", "epoch_seen": 0, "sequence": sequence, "running_digest": 0,
        "load": {"running": 0, "load_average_percent": 0},
    }));
}

fn reject(session: &mut Session, assigned: &Value) {
    session.send_json(&json!({"type": "task.reject", "attempt": assigned["attempt"], "reason": "no_slot"}));
}

/// The leader's rejection counter, summed over all labels.
fn rejects(cluster: &Cluster) -> u64 {
    let metrics = cluster.leader().http().get("/metrics").expect("it answers").body;
    let values = metrics.lines().filter(|line| line.starts_with("antfarm_rejects_total{"));
    values.filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok()).sum()
}

#[test]
fn an_unacknowledged_assignment_is_resent_as_the_same_attempt() {
    let cluster = one_forager_spec().queen_settings("scheduler.assign_timeout = \"1s\"\n").start();
    let mut session = registered(&cluster, "deaf");
    let first = assigned(&cluster, "deaf", &mut session);
    heartbeat(&mut session, 1);
    let again = session.receive("task.assign")["attempt"].clone();
    assert_eq!(again, first);
    session.send_json(&json!({"type": "task.result", "attempt": again, "outcome": "succeeded", "result": 1}));
    assert_eq!(wait_for_end(&cluster, "deaf", "only")["state"], "succeeded");
    assert_eq!(attempts(&cluster, "deaf", "only").len(), 1);
}

#[test]
fn a_forager_that_rejects_everything_is_quarantined() {
    let cluster = cluster();
    let mut session = registered(&cluster, "sulky");
    let nodes: Map<String, Value> = (0..20).map(|number| (format!("n{number}"), json!({"tool": "sulky"}))).collect();
    cluster.submit(&json!({"id": "sulky", "nodes": nodes}));
    for _ in 0..REJECTS {
        let assigned = session.receive("task.assign");
        reject(&mut session, &assigned);
    }
    let began = Instant::now();
    let explained = wait_until("the forager to be quarantined", SHORT_TIMEOUT, || {
        let explained = cluster.antfarm(&["node", "explain", "sulky/n19", "--json"]).exits(0).json();
        ensure!(explained["foragers"][0]["obstacle"] == "quarantined", "{explained}");
        Ok(explained)
    });
    assert_eq!(
        (&explained["reason"], &explained["foragers"][0]["name"]),
        (&json!("no_forager_available"), &json!("sulky"))
    );
    assert_eq!(rejects(&cluster), REJECTS as u64, "nothing more was sent");
    let shown = cluster.antfarm(&["forager", "show", "sulky"]).exits(0).stdout;
    assert!(shown.contains("too many consecutive rejections (last: no_slot)"), "{shown}");

    heartbeat(&mut session, 1);
    let _ = cluster.antfarm(&["forager", "undrain", "sulky"]).exits(0);
    let _ = session.receive("task.assign");
    assert!(began.elapsed() < Duration::from_secs(29), "it was let out, and not because its time was over");
}

#[test]
fn a_quarantined_tool_shows_in_the_list_a_metric_and_an_alarm_until_it_is_lifted() {
    let cluster = Cluster::spec().foragers(2).script("job", FAILS_ON_THE_FIRST).start();
    cluster.put_tool("job", r#"{"cost_class": "cpu", "effects": "pure"}"#);
    check_signs(&cluster, json!({"tool": "job"}), "ready (job quarantined)", "no job work");
}

#[test]
fn a_quarantined_command_shows_in_the_list_a_metric_and_an_alarm_until_it_is_lifted() {
    let cluster = Cluster::spec().foragers(2).forager_settings("allow_shell = true\n").start();
    check_signs(&cluster, json!({"run": FAILS_ON_THE_FIRST}), "ready (1 command quarantined)", "the command of bad/n");
}

#[test]
fn small_graphs_move_to_another_forager_after_the_first_has_failed_several() {
    let cluster = Cluster::spec().foragers(2).script("job", "exit 1").start();
    cluster.put_tool("job", r#"{"cost_class": "cpu", "effects": "pure", "retries": 0}"#);
    let ran_on = |number: usize| {
        let id = format!("g{number}");
        cluster.submit(&json!({"id": id, "nodes": {"only": {"tool": "job"}}}));
        wait_for_end(&cluster, &id, "only");
        attempts(&cluster, &id, "only")[0]["forager"].clone()
    };
    let first = ran_on(0);
    assert!((1..40).any(|number| ran_on(number) != first));
}

fn check_signs(cluster: &Cluster, mut node: Value, listed: &str, shown: &str) {
    (node["array"], node["retries"]) = (json!({"count": 2_000}), json!(0));
    cluster.submit(&json!({"id": "bad", "on_failure": "continue", "nodes": {"n": node}}));
    let await_signs = |are_shown: bool| {
        wait_until("the signs of a quarantine to change", SHORT_TIMEOUT, || {
            let (leader, list) = (cluster.leader(), cluster.antfarm(&["forager", "list"]).exits(0).stdout);
            let signs = [
                list.contains(listed),
                leader.metric("antfarm_tool_quarantines")? > 0.0,
                leader.metric(r#"antfarm_alarm{name="forager_quarantined"}"#)? > 0.0,
            ];
            ensure!(signs == [are_shown; 3], "{signs:?}");
            Ok(())
        });
    };
    await_signs(true);
    assert!(cluster.antfarm(&["forager", "show", "forager-1"]).exits(0).stdout.contains(shown));
    let _ = cluster.antfarm(&["graph", "cancel", "bad"]).exits(0);
    let _ = cluster.antfarm(&["forager", "undrain", "forager-1"]).exits(0);
    await_signs(false);
}
