//! The manual's procedure moves a store while graphs pass files through it.

use std::cell::Cell;
use std::fs;
use std::path::Path;

use antfarm_testkit::{Cluster, Daemon, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

/// Copies everything but the markers, as `rclone copy --exclude '*/markers/**'` does. Objects may vanish meanwhile.
fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("it is writable");
    for entry in fs::read_dir(from).into_iter().flatten().flatten().filter(|entry| entry.file_name() != "markers") {
        if entry.path().is_dir() {
            copy(&entry.path(), &to.join(entry.file_name()));
        } else {
            let _ = fs::copy(entry.path(), to.join(entry.file_name()));
        }
    }
}

/// Three steps that pass files and count their starts in `runs`. The second begins with the command `middle`.
fn chain(number: usize, middle: &str, runs: &Path) -> Value {
    let step = |name: &str, command: &str| format!("echo {number}{name} >> {}; {command}", runs.display());
    json!({"id": format!("g{number}"), "defaults": {"retries": 0}, "nodes": {
        "a": {"run": step("a", &format!("echo {number} > a")), "outputs": "a"},
        "b": {"run": step("b", &format!("{middle}; cat a a > b")), "inputs": "a", "outputs": "b"},
        "c": {"run": step("c", "cat a b > c"), "inputs": ["a", "b"], "outputs": "c"},
    }})
}

fn wait_for_file(path: &Path) {
    wait_until(&path.display().to_string(), GRAPH_TIMEOUT, || Ok(fs::metadata(path).map(drop)?));
}

fn wait_for_store(cluster: &Cluster, status: &str) {
    wait_until(&format!("the status {status} everywhere"), GRAPH_TIMEOUT, || {
        let store = cluster.get("/v1/store")?.ok()?;
        ensure!(store["status"] == status, "{store}");
        ensure!(store["foragers"].as_array().is_some_and(|all| all.len() == 2), "{store}");
        ensure!([0, 1].iter().all(|forager| store["foragers"][forager]["status"] == status), "{store}");
        Ok(())
    });
}

#[test]
#[ignore = "needs an optimized build"]
fn a_store_is_moved_under_load_without_losing_an_output_or_repeating_a_program() {
    let shared = Scratch::new();
    let (old, new, runs) = (shared.path("store"), shared.path("moved"), shared.path("runs"));
    let cluster = with_store(&shared, "", "allow_shell = true").foragers(2).slots(4).start();
    wait_for_store(&cluster, "same");
    let count = Cell::new(0);
    let submit = |middle: &str| {
        let number = count.replace(count.get() + 1);
        cluster.submit(&chain(number, middle, &runs));
        format!("g{number}")
    };
    let reconfigure = |daemon: &Daemon| {
        submit("sleep 0.3");
        let config = fs::read_to_string(daemon.config()).expect("it was written");
        fs::write(daemon.config(), config.replace(&*old.to_string_lossy(), &new.to_string_lossy())).expect("writable");
        daemon.kill_and_restart();
    };
    let preview = || cluster.antfarm(&["store", "adopt", "--dry-run"]).exits(0).stdout;

    // Its first step is stored in the old store, and its second ends while neither store can be used.
    let [begun, gate, ended] = ["begun", "gate", "ended"].map(|name| shared.path(name));
    let [at_begun, at_gate, at_ended] = [&begun, &gate, &ended].map(|path| path.display());
    submit(&format!("touch {at_begun}; until [ -e {at_gate} ]; do sleep 0.1; done; touch {at_ended}"));
    wait_for_file(&begun);
    submit("true");
    copy(&old, &new);
    cluster.queens().iter().for_each(|queen| reconfigure(queen));
    cluster.wait_for_success(&submit("true"), GRAPH_TIMEOUT);
    let refusal = cluster.antfarm(&["store", "adopt"]).exits(4).stderr;
    assert!(refusal.contains("others still see it"), "{refusal}");
    cluster.foragers().iter().for_each(|forager| reconfigure(forager));
    wait_for_store(&cluster, "different");
    fs::write(&gate, "").expect("it is writable");
    wait_for_file(&ended);
    submit("true");
    wait_until("all queens to report their new store", GRAPH_TIMEOUT, || {
        ensure!(!preview().contains("still seen by"), "{}", preview());
        Ok(())
    });
    assert!(preview().contains("lacks: the outputs of"), "{}", preview());
    let refusal = cluster.antfarm(&["store", "adopt"]).exits(4).stderr;
    assert!(refusal.contains("only a part of the cluster's outputs"), "{refusal}");
    copy(&old, &new);
    assert_eq!(preview(), "the leader's store lacks: nothing\nnothing was changed\n");
    let _ = cluster.antfarm(&["store", "adopt"]).exits(0);
    fs::remove_dir_all(&old).expect("nobody uses it");

    for number in 0..count.get() {
        cluster.wait_for_success(&format!("g{number}"), GRAPH_TIMEOUT);
        let to = Scratch::new();
        let download = ["node", "download", &format!("g{number}/c"), "--to", &to.folder().to_string_lossy()];
        let _ = cluster.antfarm(&download).exits(0);
        assert_eq!(fs::read_to_string(to.path("c")).expect("it was downloaded"), format!("{number}\n").repeat(3));
    }
    assert_eq!(fs::read_to_string(runs).expect("programs ran").lines().count(), 3 * count.get());
    wait_for_store(&cluster, "same");
}
