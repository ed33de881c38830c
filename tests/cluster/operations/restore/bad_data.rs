//! Queens find their own damaged, deleted or diverged data, and repair it only beside a healthy majority.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use antfarm_testkit::{Cluster, Queen, Scratch, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::bad_entry::rewrite_log;
use super::self_repair::{REPAIR, await_repair, await_status, await_unready, restart_empty};
use super::{SHORT_LEASE, get, offline, path, run_graph};
use crate::support::fixtures::{GRAPH_TIMEOUT, single};

const SNAPSHOTS: &str = "[storage]\nsnapshot_floor = \"1KiB\"\nentries_kept = 16\n";

/// The files in a folder of a queen's data directory whose names end in `suffix`, in order.
pub(super) fn files(cluster: &Cluster, queen: &Queen, folder: &str, suffix: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(Path::new(&path(cluster, queen.name())).join(folder)).into_iter().flatten().flatten();
    let mut found: Vec<_> = all.map(|it| it.path()).filter(|it| it.to_string_lossy().ends_with(suffix)).collect();
    found.sort();
    found
}

/// Flips a bit in every copy of `text` in a file.
fn damage(file: &Path, text: &str) {
    let (bytes, opened) =
        (fs::read(file).expect("it reads"), fs::File::options().write(true).open(file).expect("it opens"));
    let places: Vec<_> = (0..).zip(bytes.windows(text.len())).filter(|(_, it)| *it == text.as_bytes()).collect();
    assert!(!places.is_empty(), "{} lacks {text}", file.display());
    for (at, found) in places {
        opened.write_all_at(&[found[0] ^ 1], at).expect("it writes");
    }
}

fn move_away(cluster: &Cluster, queen: &Queen) {
    let directory = path(cluster, queen.name());
    fs::rename(&directory, format!("{directory}-gone")).expect("it has a data directory");
}

#[test]
#[ignore = "needs an optimized build"]
fn a_damaged_snapshot_is_rewritten_by_a_running_queen_and_repaired_when_it_prevents_a_start() {
    let cluster = Cluster::spec().foragers(1).queen_settings(&format!("{REPAIR}{SHORT_LEASE}{SNAPSHOTS}")).start();
    let (leader, followers) = cluster.leader_and_followers();
    for number in 0..25 {
        run_graph(&cluster, &format!("marked-{number}"));
    }
    let damage_snapshot =
        |queen| damage(&files(&cluster, queen, "snapshots", ".snap").pop().expect("a snapshot"), "marked");
    // A snapshot that was being written can replace the damaged one first.
    wait_until("a rewrite", GRAPH_TIMEOUT, || {
        damage_snapshot(leader);
        let shown = cluster.antfarm(&["cluster", "scrub"]).exits(0).stdout;
        ensure!(shown.contains("intact after a new snapshot"), "{shown}");
        Ok(())
    });
    await_status(&cluster, 0, "files_damaged");

    damage_snapshot(leader);
    restart_empty(&cluster, &followers[..1]);
    await_repair(followers[0]);
    assert!(leader.runs());

    await_status(&cluster, 0, "queen_repaired");
    followers[1].kill();
    damage_snapshot(followers[1]);
    followers[1].start();
    await_repair(followers[1]);
    assert!(!files(&cluster, followers[1], "damaged/snapshots", ".snap").is_empty());
}

#[test]
fn a_queen_that_loses_the_directory_of_its_snapshots_keeps_running_and_writes_a_new_one() {
    let cluster = Cluster::spec().foragers(1).queen_settings(SNAPSHOTS).start();
    let (queen, mut ids) = (cluster.leader(), (0..).map(|number| format!("g-{number}")));
    let directory = format!("{}/snapshots", path(&cluster, queen.name()));
    // The first time, the next snapshot can find the loss before the check of the files does.
    for round in 0..2 {
        fs::rename(&directory, format!("{directory}-{round}")).expect("it exists");
        wait_until("a snapshot", GRAPH_TIMEOUT, || {
            run_graph(&cluster, &ids.next().unwrap_or_default());
            files(&cluster, queen, "snapshots", ".snap").pop().context("there is none")
        });
    }
    assert!(!queen.log().contains("no disk space"));
    let _ = cluster.antfarm(&["cluster", "scrub"]).exits(0);
    queen.kill();
    queen.start();
    cluster.wait_for_success("g-0", GRAPH_TIMEOUT);
}

#[test]
fn restoring_an_unconfirmed_backup_names_the_last_confirmed_one() {
    let scratch = Scratch::new();
    let settings = format!("[backup]\nevery = \"1s\"\nurl = \"file://{}\"\n", scratch.path("backups").display());
    let cluster = Cluster::spec().foragers(1).queen_settings(&settings).start();
    let confirmed = |list: &Value| {
        let all = list["backups"].as_array().into_iter().flatten().filter(|it| it["confirmed"] == true);
        all.filter_map(|it| it["url"].as_str()).map(str::to_owned).collect::<Vec<_>>()
    };
    run_graph(&cluster, "g");
    wait_until("two confirmed backups", GRAPH_TIMEOUT, || {
        confirmed(&cluster.get("/v1/cluster/backups")?.ok()?).get(1).cloned().context("there are fewer")
    });
    cluster.queens().iter().for_each(|queen| queen.kill());
    let urls = confirmed(&offline(&cluster, cluster.queen(1), &["backups"]).exits(0).json());
    let file = urls[0].trim_start_matches("file://").replace(".backup.gz", ".json");
    let mut receipt: Value = serde_json::from_slice(&fs::read(&file).expect("it exists")).expect("it is JSON");
    receipt["confirmed"] = false.into();
    fs::write(file, receipt.to_string()).expect("it is writable");
    let warning = offline(&cluster, cluster.queen(1), &["restore", "latest", "--force"]).exits(0).stderr;
    assert!(warning.contains(&format!("restore the last confirmed one instead: {}", urls[1])), "{warning}");
}

#[test]
#[ignore = "needs an optimized build"]
fn a_leader_with_a_damaged_log_and_a_queen_with_a_deleted_one_repair_themselves_on_both_engines() {
    for (engine, suffix) in [("segments", ".segment"), ("sled", "db")] {
        let settings = format!("{REPAIR}{SHORT_LEASE}[storage]\nengine = \"{engine}\"\n");
        let cluster = Cluster::spec().foragers(1).queen_settings(&settings).start();
        let (leader, followers) = cluster.leader_and_followers();
        run_graph(&cluster, "marked");
        damage(&files(&cluster, leader, "log", suffix)[0], "marked");
        assert!(cluster.antfarm(&["cluster", "scrub"]).exits(1).stdout.contains("is damaged"), "{engine}");
        await_repair(leader);
        assert_eq!(files(&cluster, leader, "damaged/log", suffix).len(), 1, "{engine}");

        move_away(&cluster, followers[0]);
        await_repair(followers[0]);
        run_graph(&cluster, "after");
        assert_eq!(get(&cluster, "/v1/graphs/marked")["state"], "succeeded");
    }
}

#[test]
fn a_majority_without_files_acknowledges_nothing_but_can_be_backed_up_from_memory() {
    let cluster = Cluster::spec().foragers(1).queen_settings(&format!("{REPAIR}{SHORT_LEASE}")).start();
    run_graph(&cluster, "precious");
    cluster.agrees();
    let (leader, followers) = cluster.leader_and_followers();
    for queen in &followers {
        move_away(&cluster, queen);
    }
    for queen in &followers {
        await_unready(queen, "has lost its files");
    }
    let write = leader.http().post("/v1/graphs", &single("late", "noop", &json!({})).to_string()).expect("it responds");
    assert!(write.status >= 500, "{}", write.body);
    wait_until("the advice", GRAPH_TIMEOUT, || {
        let advice = cluster.antfarm(&["cluster", "status"]).stderr;
        advice.contains("restart nothing").then_some(()).context(advice)
    });

    let (file, server) = (path(&cluster, "backup"), followers[0].http().url());
    let _ =
        antfarm_testkit::Command::antfarm(["cluster", "backup", "--stale", &file, "--server", &server]).run().exits(0);
    assert_eq!(cluster.antfarm(&["cluster", "inspect", &file, "--json"]).exits(0).json()["graphs"], 1);
}

#[test]
fn a_drill_is_refused_while_a_log_is_damaged() {
    let cluster = Cluster::spec().foragers(1).queen_settings("[drills]\nenabled = true\n").start();
    run_graph(&cluster, "marked");
    damage(&files(&cluster, cluster.leader(), "log", ".segment")[0], "marked");
    wait_until("the refusal", GRAPH_TIMEOUT, || {
        let refusal = cluster.antfarm(&["drill", "run", "manual", "--yes"]).exits(4).stderr;
        refusal.contains("is damaged").then_some(()).context(refusal)
    });
}

#[test]
fn a_diverged_queen_is_repaired_and_its_data_is_kept_but_seeds_no_recovery() {
    let cluster = Cluster::spec().foragers(1).queen_settings(&format!("{REPAIR}{SHORT_LEASE}")).start();
    cluster.submit(&single("pay", "echo", &json!("pay-1000")));
    cluster.wait_for_success("pay", GRAPH_TIMEOUT);
    cluster.agrees();
    let queen = cluster.followers()[0];
    queen.stop();
    rewrite_log(&cluster, queen, "pay-1000", |record, at| record[at + 4] = b'9');
    queen.start();
    await_repair(queen);
    cluster.agrees();

    let kept = format!("{}/damaged", path(&cluster, queen.name()));
    assert!(cluster.antfarm(&["cluster", "inspect", &kept]).exits(1).stderr.contains("differed from the majority's"));
    let recovery = offline(&cluster, queen, &["recover", "--set", &format!("data_dir={kept}")]);
    assert!(recovery.exits(4).stderr.contains("--accept-diverged"));
}
