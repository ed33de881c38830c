//! The drill `restore` on a cluster that keeps its backups in a directory.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::{Context, ensure};

use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
fn the_restore_drill_measures_a_good_backup_and_a_damaged_one_blocks_no_other_drill() {
    let (safe, temporary) = (Scratch::new(), Scratch::new());
    let settings = format!("backup.every = '1h'\nbackup.url = 'file://{}'\n", safe.path("new").display());
    let cluster = Cluster::spec().foragers(0).queen_settings(&settings).start();
    let drill = |arguments: &[&str]| {
        let command = cluster.command(&[&["drill", "run", "--json", "--yes", "--trials", "1"], arguments].concat());
        command.env("TMPDIR", temporary.folder().to_str().expect("UTF-8")).run()
    };
    let url = wait_until("a backup and a healthy cluster", GRAPH_TIMEOUT, || {
        ensure!(drill(&["restore", "--dry-run"]).code == Some(0), "it is not healthy");
        let list = cluster.antfarm(&["cluster", "backups", "--json"]).exits(0).json();
        list["backups"][0]["url"].as_str().map(str::to_owned).context("there is none")
    });
    let path = url.strip_prefix("file://").expect("a file");
    let mode = Path::new(path).with_file_name("").metadata().expect("it exists").permissions().mode();
    assert_eq!(mode & 0o007, 0, "other users cannot read backups");
    let _ = cluster.antfarm(&["cluster", "inspect", path]).exits(0);

    let report = drill(&["restore"]).exits(0).json();
    let restored = &report["drills"][0]["runs"][0]["restore"];
    assert_eq!(restored["backup"]["url"], url, "{report}");
    assert!(restored["backup"]["age_ms"].is_u64() && restored["first_write_ms"].as_f64() > Some(0.0), "{report}");

    let intact = fs::read(path).expect("it exists");
    fs::write(path, &intact[..intact.len() / 2]).expect("it is writable");
    let report = drill(&["restore", "transfer"]).exits(1).json();
    assert_eq!(report["violations"][0]["kind"], "restore_failed", "{report}");
    assert!(report["violations"][0]["message"].as_str().is_some_and(|text| text.contains("truncated")), "{report}");
    assert_eq!(report["drills"][1]["passed"], true, "{report}");
    assert_eq!(fs::read_dir(temporary.folder()).expect("it exists").count(), 0, "nothing is left behind");
}
