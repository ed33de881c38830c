//! Backup, restore and recovery, as docs/backup.md describes them.

mod bad_data;
mod bad_entry;
mod review;
mod self_repair;
mod under_load;

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use antfarm_testkit::{Cluster, Command, Finished, Queen, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append, single};

const SHORT_LEASE: &str = "[lease]\nttl = \"3s\"\nheartbeat = \"200ms\"\n";
const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/replication/tests/fixtures/format-1.backup");

pub(crate) fn path(cluster: &Cluster, name: &str) -> String {
    cluster.scratch().path(name).display().to_string()
}

pub(crate) fn config(cluster: &Cluster, queen: &Queen) -> String {
    path(cluster, &format!("{}.toml", queen.name()))
}

/// Runs an offline command with a queen's configuration.
pub(crate) fn offline(cluster: &Cluster, queen: &Queen, arguments: &[&str]) -> Finished {
    let config = config(cluster, queen);
    cluster.command(&[&["cluster"], arguments, &["--config", &config, "--json"]].concat()).within(GRAPH_TIMEOUT).run()
}

fn wipe(cluster: &Cluster, queen: &Queen) {
    fs::remove_dir_all(path(cluster, queen.name())).expect("it has a data directory");
}

/// Runs a new graph, and returns the epoch and the fence of its last attempt.
fn run_graph(cluster: &Cluster, id: &str) -> (u64, u64) {
    let ledger = cluster.ledger();
    cluster.submit(&single(id, "append", &append(&ledger, 0)));
    cluster.wait_for_success(id, GRAPH_TIMEOUT);
    let attempt = ledger.attempts_of(id, "only").pop().expect("it ran");
    (attempt.epoch, attempt.fence)
}

fn get(cluster: &Cluster, path: &str) -> Value {
    cluster.get(path).and_then(|answer| answer.ok()).expect("the leader responds")
}

#[test]
#[ignore = "needs an optimized build"]
fn restoring_one_backup_twice_raises_the_fences_each_time_and_the_forager_rejoins() {
    let spec = Cluster::spec().foragers(1).queen_settings(SHORT_LEASE);
    let cluster =
        spec.script("gate", "until [ -e \"$(tr -d '\"')\" ]; do exit 75; done; echo 1").script("pay", "echo 2").start();
    cluster.put_tool(
        "gate",
        r#"{"cost_class": "io", "effects": "pure", "retries": 1000, "backoff": {"initial": "100ms", "max": "200ms"}}"#,
    );
    cluster.put_tool("pay", r#"{"cost_class": "io", "effects": "irrevocable"}"#);
    let gate = json!({"tool": "gate", "args": path(&cluster, "open")});
    cluster.submit(&json!({"id": "payroll", "nodes": {"gate": gate, "pay": {"tool": "pay", "after": ["gate"]}}}));
    for id in ["active", "held"] {
        let schedule = json!({"id": id, "cron": "0 0 29 2 *", "graph": {"nodes": {"n": {"tool": "noop"}}}});
        cluster.scratch().write("schedule.json", &schedule.to_string());
        let _ = cluster.antfarm(&["schedule", "apply", &path(&cluster, "schedule.json")]).exits(0);
    }
    let _ = cluster.antfarm(&["schedule", "pause", "held"]).exits(0);
    run_graph(&cluster, "before");
    let file = path(&cluster, "backup");
    let _ = cluster.antfarm(&["cluster", "backup", &file]).exits(0);
    assert_eq!(fs::metadata(&file).expect("it was written").permissions().mode() & 0o777, 0o600);
    assert_eq!(cluster.antfarm(&["cluster", "inspect", &file, "--json"]).exits(0).json()["open_graphs"], 1);
    let old = run_graph(&cluster, "after");

    // Queens 1 and 2 are restored, and queen 3 comes back with its old data.
    let [one, two, _] = cluster.queens() else { panic!("there are three") };
    assert!(offline(&cluster, one, &["restore", &file, "--force"]).exits(4).stderr.contains("in use"));
    cluster.queens().iter().for_each(|queen| queen.kill());
    assert!(offline(&cluster, one, &["restore", &file]).exits(4).stderr.contains("already holds data"));
    for queen in [one, two] {
        let restored = offline(&cluster, queen, &["restore", &file, "--force"]).exits(0).json();
        assert_eq!((&restored["paused_graphs"], &restored["needs_decision"]), (&json!(1), &json!(1)));
    }
    cluster.queens().iter().for_each(|queen| queen.start());
    let first = run_graph(&cluster, "first");
    assert!(first.0 > old.0 && first.1 > old.1, "{first:?} after {old:?}");
    assert_eq!(cluster.get("/v1/graphs/after").expect("it responds").status, 404);
    wait_until("the old queen to be refused", SHORT_TIMEOUT, || {
        ensure!(one.log().contains("log of another cluster"), "not yet");
        Ok(())
    });

    // Only queen 2 is restored, this time onto the other storage engine. The other queens start empty.
    for queen in cluster.queens() {
        queen.kill();
        wipe(&cluster, queen);
    }
    let text = fs::read_to_string(config(&cluster, two)).expect("it exists");
    fs::write(config(&cluster, two), text + "[storage]\nengine = \"sled\"\n").expect("it is writable");
    let _ = offline(&cluster, two, &["restore", &file]).exits(0);
    cluster.queens().iter().rev().for_each(|queen| queen.start());
    let second = run_graph(&cluster, "second");
    assert!(second.0 > first.0 && second.1 > first.1, "{second:?} after {first:?}");

    assert_eq!(get(&cluster, "/v1/graphs/payroll")["state"], "paused");
    let fence = get(&cluster, "/v1/graphs/payroll/nodes/pay/attempts")["attempts"][0]["fence"].to_string();
    let _ = cluster.antfarm(&["node", "decide", "payroll/pay", "retry", "--assume-ended", "--fence", &fence]).exits(0);
    cluster.scratch().write("open", "");
    let _ = cluster.antfarm(&["graph", "resume", "payroll"]).exits(0);
    cluster.wait_for_success("payroll", GRAPH_TIMEOUT);
    assert!(cluster.antfarm(&["schedule", "show", "active"]).exits(0).stdout.contains("paused by restore"));
    assert!(cluster.antfarm(&["schedule", "resume", "--restored"]).exits(0).stderr.contains("held stays paused"));
    assert_eq!(
        ["active", "held"].map(|id| get(&cluster, &format!("/v1/schedules/{id}"))["paused"] == true),
        [false, true]
    );
    cluster.agrees();
}

#[test]
fn a_restored_queen_ignores_its_removal_by_a_cluster_from_an_earlier_restore_of_the_same_backup() {
    let cluster = Cluster::spec().foragers(0).start();
    let [one, two, old] = cluster.queens() else { panic!("there are three") };
    let file = path(&cluster, "backup");
    let _ = cluster.antfarm(&["cluster", "backup", &file]).exits(0);
    let restore = |queens: &[&Queen]| {
        for queen in queens {
            queen.kill();
            wipe(&cluster, queen);
            let _ = offline(&cluster, queen, &["restore", &file]).exits(0);
        }
    };
    restore(&[one, two, old]);
    two.start();
    old.start();
    let _ = cluster.leader();
    let _ = cluster.antfarm(&["cluster", "remove", "1"]).exits(0);
    wait_until("queen 3 to apply the removal", GRAPH_TIMEOUT, || {
        let members = &old.status()?["members"];
        ensure!(members[2].is_null() && members[1]["applied_index"] == members[0]["last_log_index"], "{members}");
        Ok(())
    });

    restore(&[two]);
    one.start();
    wait_until("queen 3 to refuse queen 1", GRAPH_TIMEOUT, || {
        ensure!(old.log().contains("member 1 was removed"), "not yet");
        Ok(())
    });
    two.start();
    wait_until("the new cluster to have a leader", GRAPH_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all", "--server", &one.http().url()]);
        ensure!(status.stderr.contains("queen 3 has no Raft connection"), "{}{}", status.stdout, status.stderr);
        Ok(())
    });
}

#[test]
fn the_recover_command_rebuilds_the_cluster_from_one_queen_only_if_the_quorum_is_lost() {
    let cluster = Cluster::spec().foragers(1).queen_settings(SHORT_LEASE).start();
    let old = run_graph(&cluster, "before");
    cluster.agrees();
    let [survivor, two, three] = cluster.queens() else { panic!("there are three") };
    survivor.kill();
    three.kill();
    assert!(offline(&cluster, survivor, &["recover"]).exits(4).stderr.contains("a quorum is alive"));
    two.pause();
    assert!(offline(&cluster, survivor, &["recover"]).exits(4).stderr.contains("may be alive"));
    two.kill();
    wipe(&cluster, two);
    wipe(&cluster, three);

    let recovered = offline(&cluster, survivor, &["recover"]).exits(0).json();
    let kept = cluster.antfarm(&["cluster", "inspect", recovered["replaced"].as_str().expect("a path"), "--json"]);
    assert_eq!(kept.exits(0).json()["index"], recovered["index"]);
    survivor.start();
    let new = run_graph(&cluster, "alone");
    assert!(new.0 > old.0 && new.1 > old.1, "{new:?} after {old:?}");
    assert_eq!(get(&cluster, "/v1/graphs/before")["state"], "succeeded");

    two.start();
    let (http, raft) = (two.http().url().replace("http://", ""), cluster.raft(two).to_string());
    let _ = cluster.antfarm(&["cluster", "add", "--id", "2", "--http", &http, "--raft", &raft]).exits(0);
    cluster.agrees();
}

fn standalone_config(scratch: &Scratch) -> String {
    let text = format!(
        "id = 1\ncluster_id = \"c\"\ndata_dir = {:?}\ninitial_members = [{{ id = 1, http = \"127.0.0.1:1\", raft = \"127.0.0.1:2\" }}]\n",
        scratch.path("data/queen").display().to_string()
    );
    scratch.write("queen.toml", &text).display().to_string()
}

#[test]
fn a_damaged_backup_is_refused_before_anything_is_written() {
    let scratch = Scratch::new();
    let (config, file) = (standalone_config(&scratch), scratch.path("backup").display().to_string());
    let mut bytes = fs::read(FIXTURE).expect("it is in the repository");
    let in_checksum = bytes.len() - 1;
    bytes[in_checksum] ^= 1;
    for (content, cause) in
        [(&bytes[..], "checksum does not match"), (&bytes[..200], "truncated"), (&[], "not an Antfarm backup")]
    {
        fs::write(&file, content).expect("it is writable");
        let refused = Command::antfarm(["cluster", "restore", &file, "--config", &config]).run().exits(4);
        assert!(refused.stderr.contains(cause) && !scratch.path("data").exists(), "{}", refused.stderr);
    }
}

#[test]
fn restore_refuses_a_queen_that_is_configured_to_join_a_cluster() {
    let scratch = Scratch::new();
    let config = standalone_config(&scratch);
    let joins = ["initial_members=[]", "join=['127.0.0.1:9']", "http=127.0.0.1:1", "raft.address=127.0.0.1:2"];
    let arguments = ["cluster", "restore", FIXTURE, "--config", &config].into_iter();
    let refused = Command::antfarm(arguments.chain(joins.into_iter().flat_map(|key| ["--set", key]))).run().exits(4);
    assert!(refused.stderr.contains("has `join`") && !scratch.path("data").exists(), "{}", refused.stderr);
}

#[test]
#[ignore = "needs root"]
fn restoring_as_root_gives_the_files_to_the_owner_of_the_data_directory() {
    const NOBODY: u32 = 65_534;
    let scratch = Scratch::new();
    fs::create_dir(scratch.path("data")).expect("it is writable");
    std::os::unix::fs::chown(scratch.path("data"), Some(NOBODY), Some(NOBODY)).expect("this is root");
    let config = standalone_config(&scratch);
    for _ in 0..2 {
        let _ = Command::antfarm(["cluster", "restore", FIXTURE, "--config", &config, "--force"]).run().exits(0);
    }
    let mut paths = vec![scratch.path("data")];
    while let Some(path) = paths.pop() {
        assert_eq!(path.metadata().expect("it exists").uid(), NOBODY, "{}", path.display());
        paths.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path()));
    }
}

#[test]
fn the_dev_command_can_start_a_cluster_from_a_backup() {
    let dev = Dev::start(&["--restore", FIXTURE]);
    dev.wait_until_ready();
    wait_until("the restored graph", SHORT_TIMEOUT, || {
        let shown = dev.command(&["graph", "show", "open", "--json"]).run();
        ensure!(shown.stdout.contains("paused"), "{}{}", shown.stdout, shown.stderr);
        Ok(())
    });
}
