//! Tests of queen processes under a memory limit and on full disks.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, array, single};

/// An environment variable that is set when a test is rerun in its own mount namespace.
const UNSHARED: &str = "ANTFARM_TEST_UNSHARED";

#[test]
#[ignore = "needs prlimit"]
fn the_state_size_limit_shrinks_when_a_memory_limit_is_set_on_a_running_queen() {
    let cluster = Cluster::spec().foragers(0).start();
    for queen in cluster.queens() {
        run(Command::new("prlimit").arg(format!("--pid={}", queen.pid())).arg(format!("--data={}", 640 << 20)));
    }
    for queen in cluster.queens() {
        wait_until("the quota to shrink", SHORT_TIMEOUT, || {
            let limit = queen.metric("antfarm_state_limit_bytes")?;
            ensure!(limit <= f64::from(128 << 20), "it is {limit}");
            Ok(())
        });
    }
    let file = cluster.scratch().write("wide.json", &array("wide", "noop", 1_000_000, &json!({})).to_string());
    let refused = cluster.antfarm(&["submit", &file.to_string_lossy()]).exits(4);
    assert!(refused.stderr.contains("limits.state_bytes"), "{}", refused.stderr);
}

#[test]
fn a_client_that_waits_for_a_held_graph_is_told_why() {
    let cluster = Cluster::spec().foragers(1).slots(4).queen_settings("limits.state_bytes = '4MiB'").start();
    let large = |id: &str, count: u32| {
        let args = json!([{"$item": ""}, "x".repeat(60_000)]);
        json!({"id": id, "nodes": {"a": {"tool": "echo", "for_each": (0..count).collect::<Value>(), "args": args}}})
    };
    cluster.submit(&large("filler", 50));
    cluster.wait_for_success("filler", GRAPH_TIMEOUT);
    cluster.submit(&large("held", 30));
    let waiting = cluster.command(&["graph", "wait", "held"]).within(2 * GRAPH_TIMEOUT).start();
    wait_until("the warning", GRAPH_TIMEOUT, || {
        ensure!(waiting.stderr().contains("is on hold"), "{}", waiting.stderr());
        Ok(())
    });
    let _ = cluster.antfarm(&["graph", "delete", "filler"]).exits(0);
    let _ = waiting.finish().exits(0);
}

#[test]
fn a_client_that_waits_for_a_forager_that_takes_no_work_is_told_why() {
    let cluster = Cluster::spec().foragers(1).start();
    let list = cluster.antfarm(&["forager", "list", "--json"]).exits(0).json();
    let _ = cluster.antfarm(&["forager", "drain", list["foragers"][0]["name"].as_str().expect("a name")]).exits(0);
    cluster.submit(&array("g", "noop", 1, &json!({})));
    let waiting = cluster.command(&["graph", "wait", "g"]).within(2 * GRAPH_TIMEOUT).start();
    wait_until("the warning", GRAPH_TIMEOUT, || {
        ensure!(waiting.stderr().contains("draining"), "{}", waiting.stderr());
        Ok(())
    });
}

/// The state shares equal results, but the archive stores 360 MB for them.
#[test]
#[ignore = "needs prlimit"]
fn a_graph_whose_copies_of_a_result_would_exhaust_memory_is_archived_and_read() {
    let store = Scratch::new();
    let settings = format!("retention.finished = '2s'\nbackup.url = 'file://{}'", store.path("archive").display());
    let cluster = Cluster::spec().exclusive().foragers(1).slots(256).queen_settings(&settings).start();
    let node = json!({"tool": "echo", "array": {"count": 6_000}, "args": "x".repeat(60_000)});
    for queen in cluster.queens() {
        run(Command::new("prlimit").arg(format!("--pid={}", queen.pid())).arg(format!("--data={}", 512 << 20)));
    }
    cluster.submit(&json!({"id": "equal", "nodes": {"e": node}}));
    wait_until("the graph to be read from the archive", GRAPH_TIMEOUT, || {
        let graph = cluster.graph("equal")?;
        ensure!(graph["archived"] == true && graph["nodes"]["succeeded"] == 6_000, "{graph}");
        Ok(())
    });
    assert!(cluster.queens().iter().all(|queen| queen.runs()));
}

#[test]
#[ignore = "needs root, unshare and mount"]
fn queens_on_segments_refuse_graphs_on_a_full_disk_and_recover_after_deletions() {
    in_mount_namespace(
        "queens::capacity::queens_on_segments_refuse_graphs_on_a_full_disk_and_recover_after_deletions",
        || survive_full_disks("segments"),
    );
}

#[test]
#[ignore = "needs root, unshare and mount"]
fn queens_on_sled_refuse_graphs_on_a_full_disk_and_recover_after_deletions() {
    in_mount_namespace(
        "queens::capacity::queens_on_sled_refuse_graphs_on_a_full_disk_and_recover_after_deletions",
        || survive_full_disks("sled"),
    );
}

fn survive_full_disks(engine: &str) {
    let settings = format!("[storage]\nengine = \"{engine}\"\n");
    let cluster = Cluster::spec().foragers(0).default_timeouts().queen_settings(&settings).start();
    let restart = |between: &mut dyn FnMut(PathBuf)| {
        cluster.queens().iter().for_each(|queen| queen.kill());
        for queen in cluster.queens() {
            between(cluster.scratch().path(queen.name()));
            queen.start();
        }
    };
    let mut disks = Vec::new();
    restart(&mut |data| disks.push(Tmpfs::mount(data)));

    let graph = |number: usize| single(&format!("g{number}"), "echo", &json!("x".repeat(400 << 10)));
    let mut accepted = 0;
    wait_until("a refusal and an alarm", 3 * SHORT_TIMEOUT, || {
        while submit(&cluster, &graph(accepted))? {
            accepted += 1;
        }
        ensure!(cluster.queen(1).metric("antfarm_alarm{name=\"low_disk\"}")? > 0.0, "{accepted} graphs, no alarm");
        Ok(())
    });
    assert!(cluster.queens().iter().all(|queen| queen.runs()));

    restart(&mut |data| {
        let mut filler = File::create(data.join("filler")).expect("a file can be created");
        std::io::copy(&mut std::io::repeat(1), &mut filler).expect_err("the disk fills up");
    });
    wait_until("the status to show the full disks", SHORT_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all"]);
        ensure!(status.code == Some(3) && status.stderr.contains("storage.min_free"), "{}", status.stderr);
        ensure!(status.stdout.contains("low_disk"), "{}", status.stdout);
        Ok(())
    });
    for number in 0..accepted {
        let path = format!("/v1/graphs/g{number}");
        cluster
            .request(|http| http.post(&format!("{path}/cancel"), ""))
            .and_then(|done| done.ok())
            .expect("cancel works");
        let deleted = cluster.request(|http| http.delete(&path)).expect("a leader responds");
        assert!(matches!(deleted.status, 204 | 404), "{}", deleted.body);
    }
    wait_until("room for a new graph, with the fillers in place", SHORT_TIMEOUT, || {
        ensure!(submit(&cluster, &single("new", "noop", &json!({})))?, "{}", cluster.queen(1).status()?["alarms"]);
        Ok(())
    });
    assert!(cluster.queens().iter().all(|queen| queen.runs() && queen.log().contains("alarm raised")));
}

/// Submits a graph. Returns `false` if the queens refuse it for lack of space.
fn submit(cluster: &Cluster, graph: &Value) -> anyhow::Result<bool> {
    let answer = cluster.request(|http| http.post("/v1/graphs", &graph.to_string()))?;
    ensure!(matches!(answer.status, 200 | 201 | 507), "{}", answer.body);
    Ok(answer.status != 507)
}

/// Runs the test `name` again in a mount namespace, so that no mount can outlive it.
fn in_mount_namespace(name: &str, test: impl FnOnce()) {
    if std::env::var_os(UNSHARED).is_some() {
        return test();
    }
    let program = std::env::current_exe().expect("the test has a path");
    let output =
        run(Command::new("unshare").arg("-m").arg(program).args(["--ignored", "--exact", name]).env(UNSHARED, "1"));
    assert!(output.contains(" 1 passed"), "{output}");
}

fn run(command: &mut Command) -> String {
    let output = command.output().expect("the program is installed");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{command:?}: {text}");
    text
}

/// A tmpfs of 32 MiB, mounted over a directory until this value is dropped.
struct Tmpfs(PathBuf);

impl Tmpfs {
    fn mount(folder: PathBuf) -> Self {
        run(Command::new("mount").args(["-t", "tmpfs", "-o", "size=32m", "none"]).arg(&folder));
        Self(folder)
    }
}

impl Drop for Tmpfs {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status(); // it ends with the namespace in any case
    }
}
