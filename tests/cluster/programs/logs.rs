//! Attempt logs survive later attempts and forager restarts, and can be followed live.

use antfarm_testkit::{Cluster, Finished, kill, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{SHORT_TIMEOUT, single};

const ONCE: &str = r#"{"cost_class": "cpu", "effects": "pure", "retries": 0}"#;

fn run(cluster: &Cluster, line: &str) -> Finished {
    cluster.antfarm(&line.split(' ').collect::<Vec<_>>())
}

/// Runs `node logs` until the forager is connected and the command succeeds, and returns the log.
fn log(cluster: &Cluster, arguments: &str) -> String {
    wait_until("the log", SHORT_TIMEOUT, || {
        let Finished { code, stdout, stderr, .. } = run(cluster, &format!("node logs {arguments}"));
        ensure!(code == Some(0), "{stderr}");
        Ok(stdout)
    })
}

#[test]
fn logs_of_failed_attempts_survive_later_successes_and_restarts() {
    let shard = r#"echo "shard $ANTFARM_ARRAY_INDEX" >&2
        if [ $ANTFARM_ARRAY_INDEX = 3 ]; then echo "THE CAUSE" >&2; seq -f "  at frame %g" 500 >&2; exit 1; fi"#;
    let cluster = Cluster::spec().foragers(1).forager_settings("logs.max_bytes = '256KiB'").script("shard", shard);
    let cluster = cluster.script("hang", "echo 'waiting for the lock' >&2; sleep 60").start();
    cluster.put_tool("shard", ONCE);
    cluster.put_tool("hang", r#"{"cost_class": "cpu", "effects": "pure", "retries": 0, "timeout": "3s"}"#);
    let graph =
        "{id: logs, on_failure: continue, nodes: {hang: {tool: hang}, shard: {tool: shard, array: {count: 300}}}}";
    let summary = cluster.command(&["submit", "--wait", "-"]).stdin(graph).run().exits(1).stdout;
    assert!(summary.lines().count() < 12 && summary.contains("antfarm node logs 'logs/shard[3]'"), "{summary}");
    assert!(summary.contains("THE CAUSE") && !summary.contains("at frame"), "{summary}");
    let check = || {
        let failed = log(&cluster, "logs/shard[3]");
        assert!(failed.starts_with("shard 3\nTHE CAUSE\n") && failed.ends_with("at frame 500\n"), "{failed}");
        assert_eq!(log(&cluster, "logs/hang"), "waiting for the lock\n");
    };
    check();
    let forager = cluster.forager(1);
    forager.hang_up();
    forager.start();
    check();
    forager.stop();
    let stopped = run(&cluster, "node logs logs/hang").exits(4).stderr;
    assert!(stopped.contains("is not connected") && !stopped.contains("has the log"), "{stopped}");
    let stored = std::fs::read_dir(forager.data().join("logs")).expect("it exists").count();
    assert!((3..=64).contains(&stored), "{stored} files");
    forager.start();
    check();
}

#[test]
fn following_a_log_prints_every_byte_once_across_a_failover_a_forager_restart_and_a_retry() {
    // The script logs more than one chunk, and then one line each time the test creates a marker file.
    let script = r#"step() { until [ -e "$DIR/$1" ]; do sleep 0.01; done; echo "$1" >&2; }
        DIR=$(tr -d '"')
        if [ -e "$DIR/reloaded" ]; then printf 'second attempt' >&2; exit 0; fi
        seq 30000 >&2; step failed-over; step reloaded; exit 1"#;
    let cluster = Cluster::spec().default_timeouts().foragers(1).script("t", script).start();
    cluster.put_tool("t", r#"{"cost_class": "cpu", "effects": "pure", "retries": 1}"#);
    let _ = run(&cluster, "forager drain forager-1").exits(0);
    cluster.submit(&single("g", "t", &json!(cluster.scratch().folder())));
    let follower = cluster.command(&["node", "logs", "g/only", "--follow"]).start();
    let prints = |text: &str| {
        wait_until(text, SHORT_TIMEOUT, || {
            ensure!(follower.stdout().ends_with(text) || follower.stderr().ends_with(text), "{}", follower.stderr());
            Ok(())
        });
    };
    prints("waiting for an attempt\n");
    let _ = run(&cluster, "forager undrain forager-1").exits(0);
    prints("30000\n");
    cluster.leader().kill();
    cluster.scratch().write("failed-over", "");
    prints("failed-over\n");
    cluster.forager(1).hang_up();
    cluster.scratch().write("reloaded", "");
    cluster.forager(1).start();

    let followed = follower.finish().exits(0);
    let first =
        (1..=30_000).map(|number: u32| number.to_string() + "\n").collect::<String>() + "failed-over\nreloaded\n";
    assert!(followed.stdout == format!("{first}second attempt\n"), "{}", followed.stderr);
    assert!(followed.stderr.ends_with("only ended: succeeded\n"), "{}", followed.stderr);
    assert!(log(&cluster, "g/only --attempt 1") == first);
    let attempts = run(&cluster, "node show g/only --json").json();
    let path = format!("/v1/graphs/g/nodes/only/attempts/{}/log", attempts["attempt_list"][0]["fence"]);
    wait_until("the whole log in one response", SHORT_TIMEOUT, || {
        ensure!(cluster.get(&path)?.body == first);
        Ok(())
    });
    assert!(run(&cluster, "node logs g/only --attempt 99").exits(4).stderr.contains("no such attempt"));
}

#[test]
fn a_long_log_keeps_its_beginning_and_end_even_if_the_log_directory_is_unusable() {
    let script = "echo first >&2; yes 0123456789012345678 | head -c 2000000 >&2; echo last >&2; exit 1";
    let cluster = Cluster::spec().foragers(1).script("t", script).start();
    std::fs::write(cluster.forager(1).data().join("logs"), "not a directory").expect("it can be written");
    cluster.put_tool("t", ONCE);
    cluster.submit(&single("g", "t", &json!(null)));
    let _ = run(&cluster, "graph wait g").exits(1);
    let log = log(&cluster, "g/only");
    let marker = format!("\n[antfarm: {} bytes omitted]\n", 2_000_011 - (1 << 20));
    assert!(log.starts_with("first\n012") && log.ends_with("678\nlast\n") && log.contains(&marker));
    assert_eq!(log.len(), (1 << 20) + marker.len());
}

#[test]
fn the_log_of_an_attempt_survives_the_death_of_its_keeper() {
    let cluster = Cluster::spec().foragers(1).script("t", "echo 'paid 3 of 7' >&2; sleep 600").start();
    cluster.put_tool("t", r#"{"cost_class": "io", "effects": "irrevocable"}"#);
    cluster.submit(&single("g", "t", &json!(null)));
    let forager = cluster.forager(1);
    wait_until("a checkpoint", SHORT_TIMEOUT, || {
        ensure!(
            std::fs::read_dir(forager.data().join("logs"))?
                .flatten()
                .any(|file| file.metadata().is_ok_and(|found| found.len() > 0))
        );
        Ok(())
    });
    forager.kill();
    kill(forager.keeper());
    forager.start();
    wait_until("the interruption", SHORT_TIMEOUT, || {
        ensure!(run(&cluster, "node show g/only --json").json()["state"] == "needs_decision");
        Ok(())
    });
    assert_eq!(log(&cluster, "g/only"), "paid 3 of 7\n");
}
