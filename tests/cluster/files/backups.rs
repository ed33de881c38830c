//! A secure cluster backs itself up to S3, and comes back from there after losing every queen.

use std::fs;

use antfarm_testkit::{Finished, Process, Random, Turn, wait_until};
use anyhow::Context;
use serde_json::{Value, json};
use toml::toml;

use super::s3_server::{BUCKET, S3Server};
use super::site::{Site, amend, utf8};
use crate::support::fixtures::GRAPH_TIMEOUT;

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

/// The state consists of bundles of random bytes, which do not compress.
fn back_up_and_restore(bundles: u64) {
    const BUNDLE_BYTES: u64 = 15 << 20;
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::configure(&s3, 1, 0);
    site.launch();
    let mut random = Random::named("bundles");
    for number in 0..bundles {
        let noise: Vec<u8> = (0..BUNDLE_BYTES / 8).flat_map(|_| random.next().to_le_bytes()).collect();
        fs::write(site.scratch.path("noise"), noise).expect("it is writable");
        site.submit(&json!({"id": format!("g{number}"), "files": "noise", "nodes": {"a": {"run": "true"}}}));
    }
    let before = site.antfarm(&["store", "status", "--json"]).exits(0).json()["bundle_bytes"].clone();
    let queen = &site.queens[0];
    queen.kill().expect("a child process can be killed");
    amend(queen.config(), toml! { backup = { every = "1s", keep = 1 } });
    super::site::start_queen(queen);
    let large = wait_until("a backup of all bundles", 20 * GRAPH_TIMEOUT, || {
        let list: Value = serde_json::from_str(&site.antfarm(&["cluster", "backups", "--json"]).stdout)?;
        let mut all = list["backups"].as_array().into_iter().flatten();
        all.find(|it| it["bytes"].as_u64() >= Some(bundles * BUNDLE_BYTES)).cloned().context(list.clone())
    });
    println!("the backup has {} bytes", large["bytes"]);
    destroy_queens(&site);
    let restore = site.command(&["cluster", "restore", "latest", "--config", utf8(queen.config())]);
    let _ = restore.within(5 * GRAPH_TIMEOUT).run().exits(0);
    super::site::start_queen(queen);
    site.wait_for(&["store", "status"], |store| store["bundle_bytes"] == before);
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_backup_in_several_parts_is_written_and_restored() {
    back_up_and_restore(2);
}

#[test]
#[ignore = "long: needs root, SeaweedFS, curl and 8 GiB of memory"]
fn long_check_a_backup_of_one_gibibyte_is_written_and_restored_through_failing_requests() {
    back_up_and_restore(69);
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
