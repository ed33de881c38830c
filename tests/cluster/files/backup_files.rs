//! The commands that check and release the files of automatic backups, on a store in a directory.

use std::fs;

use antfarm_testkit::{Cluster, Random, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::site::utf8;
use super::stored_logs::with_store;
use crate::operations::restore::config;
use crate::support::fixtures::GRAPH_TIMEOUT;

fn newest_backup(cluster: &Cluster) -> Value {
    cluster.antfarm(&["cluster", "backups", "--json"]).exits(0).json()["backups"][0].clone()
}

/// Makes the cluster replace its only backup, by deleting that and starting a new leadership.
fn back_up_again(cluster: &Cluster) -> Value {
    let await_other = |old: &Value| {
        wait_until("a new backup", GRAPH_TIMEOUT, || {
            let newest = newest_backup(cluster);
            ensure!(newest.is_object() && newest["url"] != old["url"], "the newest is {newest}");
            Ok(newest)
        })
    };
    let old = await_other(&Value::Null);
    fs::remove_file(old["url"].as_str().and_then(|url| url.strip_prefix("file://")).expect("a file"))
        .expect("it exists");
    let _ = cluster.antfarm(&["cluster", "transfer"]).exits(0);
    await_other(&old)
}

#[test]
fn the_restore_drill_passes_until_files_that_the_backup_needs_are_released() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "backup.every = '1h'", "allow_shell = true").start();
    // A first backup that was taken while `done` ran would hold its files too.
    wait_until("the first backup", GRAPH_TIMEOUT, || {
        ensure!(newest_backup(&cluster).is_object(), "there is none");
        Ok(())
    });
    let make = json!({"run": "echo made > out", "outputs": "out"});
    cluster.submit(&json!({"id": "done", "nodes": {"make": make}}));
    cluster.submit(&json!({"id": "open", "nodes": {"make": make, "wait": {"approval": {"prompt": "Go on?"}}}}));
    cluster.wait_for_success("done", GRAPH_TIMEOUT);
    wait_until("the outputs", GRAPH_TIMEOUT, || {
        ensure!(cluster.antfarm(&["node", "files", "open/make"]).code == Some(0), "there are none");
        Ok(())
    });
    back_up_again(&cluster);
    let drill = || cluster.antfarm(&["drill", "run", "restore", "--json", "--yes", "--trials", "1"]);
    let files = |report: &Value| report["drills"][0]["runs"][0]["restore"]["files"].clone();
    assert_eq!(files(&drill().exits(0).json()), json!({"total": 2, "checked": 2, "missing": [], "removed": 0}));

    let _ = cluster.antfarm(&["graph", "cancel", "open"]).exits(0);
    let deleted = cluster.antfarm(&["graph", "delete", "open"]).exits(0);
    assert!(deleted.stdout.contains("automatic backup") && deleted.stderr.contains("cluster release-files"));
    let _ = cluster.antfarm(&["graph", "delete", "done"]).exits(0);
    let preview = cluster.antfarm(&["cluster", "release-files"]).exits(0).stdout;
    assert!(preview.contains("of 1 removed graph") && preview.contains("would lack"), "{preview}");
    wait_until("the deletion of the finished graph's files", GRAPH_TIMEOUT, || {
        let files = files(&drill().exits(0).json());
        ensure!(files["removed"] == 1, "{files}");
        Ok(())
    });

    let _ = cluster.antfarm(&["cluster", "release-files", "--yes"]).exits(0);
    let report = drill().exits(1).json();
    assert_eq!(files(&report), json!({"total": 2, "checked": 2, "missing": ["open/make"], "removed": 1}));
    assert!(report["violations"][0]["message"].as_str().is_some_and(|text| text.ends_with("needs: open/make")));
}

#[test]
fn a_backup_in_several_parts_is_written_to_a_directory_and_restored_from_there() {
    const BUNDLE_BYTES: u64 = 9 << 20;
    let (shared, mut random) = (Scratch::new(), Random::named("bundle"));
    let cluster = with_store(&shared, "backup.every = '1h'", "allow_shell = true").start();
    let noise: Vec<u8> = (0..BUNDLE_BYTES / 8).flat_map(|_| random.next().to_le_bytes()).collect();
    let project = Scratch::new();
    fs::write(project.path("noise"), noise).expect("it is writable");
    let graph = project.write("graph.yaml", "{id: g, files: noise, nodes: {a: {run: 'true'}}}");
    let _ = cluster.antfarm(&["submit", utf8(&graph)]).exits(0);
    let backup = back_up_again(&cluster);
    assert!(backup["bytes"].as_u64() > Some(BUNDLE_BYTES), "{backup}");

    let (config, data) = (config(&cluster, cluster.queen(1)), format!("data_dir={}", utf8(&project.path("new/data"))));
    let restore = ["cluster", "restore", "latest", "--json", "--config", &config, "--set", &data];
    assert_eq!(cluster.antfarm(&restore).exits(0).json()["backup"], backup["url"]);
}
