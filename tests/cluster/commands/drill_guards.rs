//! A drill refuses an unhealthy cluster, does not disturb users' graphs, and cleans up however it ends.

use antfarm_testkit::{Cluster, Finished, Relay, Running, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::GRAPH_TIMEOUT;

/// Queen settings that enable drills. The election timeouts are long enough that load causes no election, and short
/// enough that a failover with a split vote ends within a drill's 8 s fault.
const DRILL_SETTINGS: &str = r#"
drills.enabled = true
lease.ttl = "18s"
raft.election_timeout_min = "750ms"
raft.election_timeout_max = "1500ms"
"#;

/// A script that appends a line to the file named in its arguments, and runs until that file is removed.
const WAITING_SCRIPT: &str =
    r#"file=$(tr -d '"'); echo start >> "$file"; while [ -e "$file" ]; do sleep 0.2; done; echo null"#;

/// Starts a cluster that allows drills, and waits until a user's guarded program is running on it.
fn busy_cluster() -> Cluster {
    let cluster = Cluster::spec().foragers(1).script("hold", WAITING_SCRIPT).queen_settings(DRILL_SETTINGS).start();
    cluster.put_tool("hold", r#"{"cost_class": "io", "effects": "guarded"}"#);
    let file = cluster.scratch().path("held");
    cluster.submit(&json!({"id": "user", "nodes": {"only": {"tool": "hold", "args": file}}}));
    wait_until("the user's program", GRAPH_TIMEOUT, || Ok(std::fs::metadata(&file)?));
    wait_until_healthy(&cluster); // the followers may not know of the forager yet
    cluster
}

fn drill(cluster: &Cluster, arguments: &[&str]) -> Running {
    let command = cluster.command(&[&["drill", "run", "--json"], arguments].concat());
    command.env("TMPDIR", cluster.scratch().folder().to_str().expect("UTF-8")).start()
}

fn refusal(cluster: &Cluster, arguments: &[&str]) -> String {
    drill(cluster, arguments).finish().exits(4).stderr
}

fn error(finished: Finished) -> String {
    finished.exits(1).json()["error"].as_str().expect("it stopped early").to_owned()
}

fn statuses(cluster: &Cluster) -> Vec<Value> {
    cluster.queens().iter().filter_map(|queen| queen.http().get("/v1/drill").ok()?.ok().ok()).collect()
}

fn wait_for_fault(cluster: &Cluster) {
    wait_until("a fault", GRAPH_TIMEOUT, || {
        statuses(cluster).into_iter().find(|status| status["fault"]["active"] == true).context("none is active")
    });
}

fn drill_events(cluster: &Cluster) -> Vec<String> {
    let events = cluster.antfarm(&["events", "--since", "0", "--json"]).exits(0).stdout;
    let events = events.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    events
        .filter(|event| event["type"] == "drill")
        .map(|event| event["state"].as_str().expect("text").to_owned())
        .collect()
}

fn wait_until_healthy(cluster: &Cluster) {
    wait_until("a healthy cluster without canaries", GRAPH_TIMEOUT, || {
        let finished = drill(cluster, &["--all", "--dry-run"]).finish();
        ensure!(finished.code == Some(0), "{}", finished.stderr);
        Ok(())
    });
}

/// Waits until the cluster is healthy enough for the next drill. Asserts that the drill left nothing behind, and that
/// the user's program is still on its first attempt.
fn assert_untouched(cluster: &Cluster) {
    wait_until_healthy(cluster);
    for list in ["graphs", "foragers", "tools"] {
        let answer = cluster.get(&format!("/v1/{list}")).expect("a queen responds");
        assert!(answer.status == 200 && !answer.body.contains("drill-"), "{}", answer.body);
    }
    assert_eq!(std::fs::read_to_string(cluster.scratch().path("held")).expect("it exists"), "start\n");
    assert_eq!(cluster.graph("user").expect("it exists")["nodes"]["running"], 1);
}

#[test]
fn a_drill_is_refused_if_unconfirmed_if_faults_are_disabled_or_if_the_cluster_is_unhealthy() {
    let cluster = Cluster::spec().foragers(0).start();
    let epoch = cluster.leader().epoch();
    assert!(refusal(&cluster, &["transfer"]).contains("not confirmed"));
    let declined = cluster.command(&["drill", "run", "transfer"]).stdin("n\n").run().exits(4);
    assert!(declined.stderr.contains("Plan for cluster"), "{}", declined.stderr);
    assert!(refusal(&cluster, &["pause-leader", "--yes"]).contains("not enabled on queen 1, queen 2, queen 3"));
    cluster.followers()[0].kill();
    assert!(refusal(&cluster, &["transfer", "--yes"]).contains("not healthy"));
    assert_eq!((cluster.leader().epoch(), drill_events(&cluster)), (epoch, Vec::new()));
}

#[test]
fn a_drill_is_refused_during_an_alarm() {
    let cluster = Cluster::spec().foragers(1).start();
    cluster.submit(&json!({"id": "stuck", "nodes": {"only": {"tool": "noop", "pin": "nobody"}}}));
    wait_until("the alarm", GRAPH_TIMEOUT, || {
        ensure!(statuses(&cluster).iter().any(|status| status["alarms"][0]["name"] == "work_unassigned"), "not yet");
        Ok(())
    });
    assert!(refusal(&cluster, &["transfer", "--yes"]).contains("alarm work_unassigned"));
}

#[test]
fn a_confirmed_drill_is_recorded_and_fails_if_it_exceeds_its_time_budget() {
    let cluster = busy_cluster();
    let passed = cluster.command(&["drill", "run", "transfer", "--trials", "1"]).stdin("y\n").run().exits(0);
    assert!(passed.stdout.contains("PASSED"), "{}", passed.stdout);
    // A write to an isolated leader stalls for at least one election timeout, so the drill exceeds this budget.
    let report =
        drill(&cluster, &["isolate-leader", "--trials", "1", "--budget", "100ms", "--yes"]).finish().exits(1).json();
    assert_eq!(
        (&report["violations"][0]["kind"], &report["error"]),
        (&json!("budget_missed"), &json!(null)),
        "{report}"
    );
    assert_eq!(drill_events(&cluster), ["running", "passed", "running", "failed"]);
    let kept = cluster.antfarm(&["drill", "results", "--json"]).exits(0).json();
    let failed = &kept["runs"][0]["results"][0];
    assert!(failed["state"] == "failed" && failed["detail"] == report["violations"][0]["message"], "{kept}");
    assert!(failed["write_gap_ms"].is_u64() && kept["last_passes"][0]["name"] == "transfer", "{kept}");
    let text = cluster.antfarm(&["drill", "results"]).exits(0).stdout;
    assert!(text.contains("isolate-leader  failed"), "{text}");
    assert_untouched(&cluster);
}

#[test]
#[ignore = "needs an optimized build"]
fn a_trial_is_repeated_if_its_fault_was_not_acknowledged() {
    let cluster = busy_cluster();
    // Each queen injects its first fault, but the responses are lost until the drill heals it.
    let is_lost = |request: &str, all: &[String]| {
        let is_fault = |request: &str, method| request.contains(method) && request.ends_with("/fault");
        is_fault(request, "POST") && !all.iter().any(|earlier| is_fault(earlier, "DELETE"))
    };
    let relays = cluster.queens().iter().map(|queen| {
        let relay = Relay::lossy(queen.http(), is_lost);
        let (id, http, raft) =
            (queen.id().to_string(), relay.url().replace("http://", ""), cluster.raft(queen).to_string());
        let _ = cluster.antfarm(&["cluster", "move", &id, "--http", &http, "--raft", &raft]).exits(0);
        relay
    });
    let _relays: Vec<Relay> = relays.collect();
    wait_until_healthy(&cluster);
    let log = cluster.antfarm(&["drill", "run", "lose-follower", "--trials", "1", "--yes"]).exits(0).stderr;
    let tries: Vec<&str> = log.lines().filter(|line| line.contains("lose-follower 1/1:")).collect();
    assert!(tries.len() > 1 && tries[0].contains("did not acknowledge the fault"), "{log}");
    assert_untouched(&cluster);
}

#[test]
fn a_running_drill_excludes_other_drills_and_undoes_its_fault_on_ctrl_c() {
    let cluster = busy_cluster();
    let first = drill(&cluster, &["lose-follower", "--trials", "100", "--yes"]);
    wait_for_fault(&cluster);
    assert!(refusal(&cluster, &["transfer", "--yes"]).contains("another drill is running"));
    wait_for_fault(&cluster);
    first.interrupt();
    let report = first.finish().exits(1).json();
    assert!(report["error"].as_str().is_some_and(|error| error.ends_with("interrupted")), "{report}");
    assert!(report["acknowledged_writes"].as_u64() > Some(0) && report["violations"] == json!([]), "{report}");
    assert!(statuses(&cluster).iter().all(|status| status["fault"]["active"] != true));
    assert_eq!(drill_events(&cluster), ["running", "aborted"]);
    assert_untouched(&cluster);
}

#[test]
#[ignore = "needs an optimized build"]
fn a_drill_aborts_when_an_untargeted_queen_fails() {
    let cluster = busy_cluster();
    let running = drill(&cluster, &["lose-forager", "--yes"]);
    wait_until("the loss of a canary forager", GRAPH_TIMEOUT, || {
        let foragers = cluster.get("/v1/foragers")?.ok()?;
        let is_dead_canary = |one: &Value| one["name"] != "forager-1" && one["state"] == "suspect";
        ensure!(foragers["foragers"].as_array().context("a list")?.iter().any(is_dead_canary), "none is suspect");
        Ok(())
    });
    let follower = cluster.followers()[0];
    follower.kill();
    let error = error(running.finish());
    assert!(error.contains("a real fault appeared") && error.contains("does not respond"), "{error}");
    follower.start();
    assert_untouched(&cluster);
}

#[test]
#[ignore = "needs an optimized build"]
fn a_drill_of_repeated_leader_transfers_aborts_when_a_forager_stops_sending_heartbeats() {
    let cluster = busy_cluster();
    let running = drill(&cluster, &["transfer", "--trials", "1000", "--yes"]);
    wait_until("a trial", GRAPH_TIMEOUT, || {
        running.stderr().contains("transfer 1/").then_some(()).context("none ended")
    });
    cluster.forager(1).pause();
    let error = error(running.finish());
    cluster.forager(1).resume();
    assert!(error.contains("a real fault appeared: forager forager-1 sends no heartbeats"), "{error}");
}

#[test]
#[ignore = "needs an optimized build"]
fn a_drill_that_expires_while_its_process_is_paused_reports_an_error_but_no_violation() {
    let cluster = busy_cluster();
    let running = drill(&cluster, &["lose-follower", "--trials", "100", "--yes"]);
    wait_for_fault(&cluster);
    antfarm_testkit::pause(running.pid());
    wait_until("the removal of the canary graphs", GRAPH_TIMEOUT, || {
        ensure!(!cluster.get("/v1/graphs")?.ok()?.to_string().contains("drill-"), "some exist");
        Ok(())
    });
    antfarm_testkit::resume(running.pid());
    let report = running.finish().exits(1).json();
    assert!(report["violations"] == json!([]) && report["error"].is_string(), "{report}");
    assert_untouched(&cluster);
}

#[test]
#[ignore = "needs an optimized build"]
fn the_kill_leader_drill_reports_an_error_if_nothing_restarts_the_queen() {
    let cluster = busy_cluster();
    let leader = cluster.leader();
    let error = error(drill(&cluster, &["kill-leader", "--recovery-timeout", "15s", "--yes"]).finish());
    assert!(error.contains(&format!("queen {} was killed and did not come back", leader.id())), "{error}");
    leader.kill(); // reaps the exited process
    leader.start();
    assert_untouched(&cluster);
}

#[test]
#[ignore = "needs an optimized build"]
fn a_restart_drill_does_not_restart_a_queen_whose_configuration_is_invalid() {
    let cluster = busy_cluster();
    let processes = || statuses(&cluster).into_iter().map(|status| status["process"].clone()).collect::<Vec<_>>();
    let before = processes();
    for queen in cluster.queens() {
        let command_line = std::fs::read_to_string(format!("/proc/{}/cmdline", queen.pid())).expect("it runs");
        let config = command_line.split('\0').skip_while(|word| *word != "--config").nth(1).expect("it has one");
        std::fs::write(config, "misspelled = true").expect("it is writable");
    }
    let error = error(drill(&cluster, &["rolling-restart", "--recovery-timeout", "15s", "--yes"]).finish());
    assert!(error.contains("the old process still runs"), "{error}");
    assert!(cluster.queens().iter().any(|queen| queen.log().contains("not restarting for the drill")));
    assert_eq!(processes(), before);
    assert_untouched(&cluster);
}

#[test]
fn the_manual_drill_measures_a_failover_that_the_operator_causes() {
    let cluster = busy_cluster();
    let running = drill(&cluster, &["manual", "--yes"]);
    let prompt = |text: &str| {
        wait_until(text, GRAPH_TIMEOUT, || running.stderr().contains(text).then_some(()).context("not yet"));
    };
    prompt("Cause a fault now");
    let leader = cluster.leader();
    leader.pause();
    cluster.leader_other_than(leader);
    prompt("Repair the fault");
    leader.resume();
    let report = running.finish().exits(0).json();
    assert!(
        report["terms"].as_u64() >= Some(1) && report["first_assignment"]["max_ms"].as_f64() > Some(0.0),
        "{report}"
    );
    assert_untouched(&cluster);
}

#[test]
#[ignore = "needs an optimized build"]
fn the_cluster_resumes_its_paused_leader_and_removes_drill_graphs_after_the_drill_is_killed() {
    let cluster = busy_cluster();
    let leader = cluster.leader();
    let mut running = drill(&cluster, &["pause-leader", "--yes"]);
    wait_until("the pause", GRAPH_TIMEOUT, || {
        let status = std::fs::read_to_string(format!("/proc/{}/status", leader.pid()))?;
        ensure!(status.contains("(stopped)"), "it runs");
        Ok(())
    });
    running.kill();
    assert_untouched(&cluster);
    assert_eq!(drill_events(&cluster), ["running", "expired"]);
}
