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
