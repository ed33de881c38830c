//! Cluster status: members, digests, health and metrics.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, array, single};

/// Retries `cluster status --all` until it succeeds, because the command reports a slow queen as unreachable.
fn complete_status(cluster: &Cluster) -> Value {
    wait_until("all queens to be reachable", SHORT_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all", "--json"]);
        ensure!(status.code == Some(0), "{}", status.stderr);
        Ok(status.json())
    })
}

#[test]
fn all_replicas_converge_to_the_same_state() {
    let cluster = Cluster::start();
    cluster.submit(&array("some", "echo", 100, &json!({"a": 1})));
    cluster.wait_for_success("some", GRAPH_TIMEOUT);
    cluster.agrees();
    let status = complete_status(&cluster);
    let members = status["members"].as_array().expect("a list");
    assert_eq!(members.len(), 3);
    assert!(members.iter().all(|member| member["reachable"] == true && member["voter"] == true), "{status}");
    assert_eq!(status["leader"], cluster.leader().id());
    assert_eq!(status["open_attempts"], 0);
    wait_until("the time of the election", SHORT_TIMEOUT, || {
        let text = cluster.antfarm(&["cluster", "status"]).stdout;
        ensure!(text.lines().any(|line| line.starts_with("since ") && line.ends_with('Z')), "{text}");
        Ok(())
    });
}

#[test]
fn a_queen_that_loses_its_peers_stays_live_but_reports_not_ready() {
    let cluster = Cluster::start();
    for queen in cluster.queens() {
        for path in ["/healthz", "/readyz", "/", "/openapi.json"] {
            assert_eq!(queen.http().get(path).expect("it answers").status, 200, "{path}");
        }
    }
    let (leader, followers) = cluster.leader_and_followers();
    for follower in followers {
        follower.kill();
    }
    wait_until("a queen without peers to say that it is not ready", SHORT_TIMEOUT, || {
        let answer = leader.http().get("/readyz")?;
        ensure!(answer.status == 503, "{}", answer.body);
        Ok(())
    });
    assert_eq!(leader.http().get("/healthz").expect("it answers").status, 200);
}

#[test]
fn cluster_status_with_the_all_flag_fails_until_every_queen_is_ready() {
    let cluster = Cluster::start();
    complete_status(&cluster);
    let away = cluster.followers()[0];
    away.kill();
    let _ = cluster.antfarm(&["cluster", "status"]).exits(0);

    let missing = format!("not all members are ready: queen {} is unreachable", away.id());
    wait_until("only that queen to be missing", SHORT_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all"]).exits(3);
        ensure!(status.stderr.contains(&missing), "{}", status.stderr);
        Ok(())
    });
    away.start();
    complete_status(&cluster);
}

#[test]
fn the_leaders_metrics_count_assignments_results_and_syncs() {
    let cluster = Cluster::start();
    cluster.submit(&array("counted", "noop", 40, &json!({})));
    cluster.wait_for_success("counted", GRAPH_TIMEOUT);
    let leader = cluster.leader();
    for (name, least) in [
        ("antfarm_is_leader", 1.0),
        ("antfarm_epoch", 1.0),
        ("antfarm_assignments_total{class=\"cpu\"}", 40.0),
        ("antfarm_results_total{outcome=\"succeeded\"}", 40.0),
        ("antfarm_log_bytes", 100.0),
        ("antfarm_state_bytes", 1_000.0),
        ("antfarm_snapshot_seconds_count", 0.0),
        ("antfarm_apply_seconds_count", 3.0),
        ("antfarm_apply_longest_seconds", 0.000_001),
        ("antfarm_fsync_seconds_count", 3.0),
        ("antfarm_fsync_bytes_total", 100.0),
    ] {
        // A metric can be updated after the result is already visible, so poll the metric.
        wait_until(name, SHORT_TIMEOUT, || {
            let value = leader.metric(name)?;
            ensure!(value >= least, "it is {value}");
            Ok(())
        });
    }
    let leaders = cluster.queens().iter().filter(|queen| queen.leads()).count();
    assert_eq!(leaders, 1);
}

#[test]
fn a_drained_forager_is_listed_as_draining_and_gets_no_new_work() {
    let cluster = Cluster::spec().foragers(2).start();
    let _ = cluster.antfarm(&["forager", "drain", "forager-1"]).exits(0);
    let listed = cluster.antfarm(&["forager", "list", "--json"]).exits(0).json();
    let drains = |name: &str| {
        let foragers = listed["foragers"].as_array().expect("a list");
        foragers.iter().find(|forager| forager["name"] == name).map(|forager| forager["draining"] == true)
    };
    assert_eq!((drains("forager-1"), drains("forager-2")), (Some(true), Some(false)), "{listed}");
    cluster.submit(&single("elsewhere", "echo", &json!(1)));
    cluster.wait_for_success("elsewhere", GRAPH_TIMEOUT);
    let attempts = cluster.get("/v1/graphs/elsewhere/nodes/only/attempts").and_then(|answer| answer.ok());
    assert_eq!(attempts.expect("it ran")["attempts"][0]["forager"], "forager-2");
    let _ = cluster.antfarm(&["forager", "undrain", "forager-1"]).exits(0);
}

#[test]
fn cluster_transfer_makes_the_chosen_follower_the_leader() {
    let cluster = Cluster::start();
    let (leader, next) = (cluster.leader(), cluster.followers()[0]);
    let _ = cluster.antfarm(&["cluster", "transfer", "--to", &next.id().to_string()]).exits(0);
    assert_eq!(cluster.leader_other_than(leader).id(), next.id());
}

#[test]
fn a_leader_stopped_with_sigterm_exits_cleanly_and_is_replaced() {
    let cluster = Cluster::start();
    let leader = cluster.leader();
    let status = leader.stop();
    assert!(status.success(), "{status}");
    cluster.leader_other_than(leader);
}
