//! A secure cluster backs itself up to S3, and comes back from there after losing every queen.

use std::fs;

use antfarm_testkit::{Finished, Process, Turn};
use serde_json::{Value, json};
use toml::toml;

use super::s3_server::{BUCKET, S3Server};
use super::site::{Site, amend, utf8};

fn restore(site: &Site, queen: &Process, source: &str) -> Finished {
    site.antfarm(&["cluster", "restore", source, "--config", utf8(queen.config()), "--json"])
}

fn destroy_queens(site: &Site) {
    for queen in &site.queens {
        queen.kill().expect("a child process can be killed");
        fs::remove_dir_all(queen.config().with_file_name("data")).expect("it exists");
    }
}

/// Waits until the cluster has a backup of its own that began after this call, and returns it.
fn next_backup(site: &Site) -> Value {
    let status = site.wait_for(&["cluster", "status"], |status| status["leader"].is_u64());
    let index = status["commit_index"].as_u64().expect("an index");
    let find = |list: &Value| {
        let is_new = |it: &&Value| it["cluster_uid"] == list["cluster_uid"] && it["index"].as_u64() > Some(index);
        list["backups"].as_array()?.iter().find(is_new).cloned()
    };
    find(&site.wait_for(&["cluster", "backups"], |list| find(list).is_some())).expect("it was found")
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn three_destroyed_queens_are_restored_from_the_store_with_one_command_each() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::configure(&s3, 3, 1);
    let url = format!("s3://{BUCKET}/safe");
    for queen in &site.queens {
        let settings = toml! {
            backup = { every = "1s", keep = 3, url = (url.as_str()) }
        };
        amend(queen.config(), settings);
    }
    assert!(restore(&site, &site.queens[0], "latest").exits(4).stderr.contains("no verified backup"));
    site.launch();
    site.wait_for_stores(&["same"]);
    site.submit(&json!({"id": "done", "nodes": {"make": {"run": "echo kept > made", "outputs": "made"}}}));
    site.wait_for_success("done");
    let _ = site.antfarm(&["forager", "drain", "forager-1"]).exits(0);
    site.submit(&json!({"id": "open", "nodes": {"later": {"tool": "noop"}}}));
    let first = next_backup(&site);
    assert_eq!(s3.keys("/backups/").iter().find(|key| !key.starts_with("safe/")), None);

    destroy_queens(&site);
    let chosen: Vec<_> =
        site.queens.iter().map(|queen| restore(&site, queen, "latest").exits(0).json()["backup"].clone()).collect();
    assert!(chosen.iter().all(|url| url.is_string() && *url == chosen[0]), "{chosen:?}");
    site.queens.iter().for_each(super::site::start_queen);
    site.wait_for_stores(&["same"]);
    let _ = site.antfarm(&["forager", "undrain", "forager-1"]).exits(0);
    let _ = site.antfarm(&["graph", "resume", "--restored"]).exits(0);
    site.wait_for_success("open");
    for queen in 1..=3 {
        assert_eq!(site.download(queen, "done/make", "made"), "kept\n");
    }

    // The store now has the backups of two clusters.
    assert_ne!(next_backup(&site)["cluster_uid"], first["cluster_uid"]);
    destroy_queens(&site);
    let exact = chosen[0].as_str().expect("a URL");
    assert!(restore(&site, &site.queens[0], "latest").exits(4).stderr.contains(exact));
    let listed = site.antfarm(&["cluster", "backups", "--config", utf8(site.queens[0].config())]).exits(0);
    assert!(listed.stdout.contains(exact), "{}", listed.stdout);
    let of_cluster = format!("{url}/{}", first["cluster_uid"].as_str().expect("an id"));
    for (queen, source) in site.queens.iter().zip([exact, &of_cluster]) {
        assert_eq!(restore(&site, queen, source).exits(0).json()["backup"], exact);
    }
}
