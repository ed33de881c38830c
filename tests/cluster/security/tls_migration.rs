//! A plaintext cluster moves to TLS and tokens by rolling restarts, as `docs/security.md` describes.

use std::fs;

use antfarm_testkit::{Cluster, Command, Daemon, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, single};

/// A script that logs its start, and runs until the test creates the file `end`.
const WAITING_SCRIPT: &str =
    r#"d=$(tr -d '"'); echo started >> "$d/starts"; until [ -e "$d/end" ]; do sleep 0.2; done; echo 1"#;

#[test]
fn a_running_program_survives_the_clusters_migration_to_tls() {
    let cluster =
        Cluster::spec().foragers(1).queen_settings("lease.ttl = \"2m\"\n").script("held", WAITING_SCRIPT).start();
    let scratch = cluster.scratch();
    cluster.put_tool("held", r#"{"cost_class": "io", "effects": "guarded", "retries": 0, "timeout": "10m"}"#);
    cluster.submit(&single("held", "held", &json!(scratch.folder())));
    let starts = || fs::read_to_string(scratch.path("starts"));
    wait_until("the program to start", GRAPH_TIMEOUT, || Ok(starts()?));

    let name = cluster.leader().status().expect("it responds")["cluster_id"].as_str().expect("a name").to_owned();
    let out = scratch.path("pki").to_str().expect("UTF-8").to_owned();
    let init = ["cluster", "init", "--queen", "q1,q2,q3", "--forager", "forager-1", "--name", &name, "--out", &out];
    let _ = Command::antfarm(init).run().exits(0);
    let edit = |daemon: &Daemon, change: &dyn Fn(String) -> String| {
        let file = scratch.path(&format!("{}.toml", daemon.name()));
        fs::write(&file, change(fs::read_to_string(&file).expect("a configuration"))).expect("it is writable");
    };
    let tls =
        |files: &str| format!("\n[tls]\nca = '{files}/ca.pem'\ncert = '{files}/cert.pem'\nkey = '{files}/key.pem'\n");
    let wait_until_in_sync = |command: &dyn Fn(&[&str]) -> Command| {
        wait_until("all queens to be in step", GRAPH_TIMEOUT, || {
            let status = command(&["cluster", "status", "--all"]).run();
            ensure!(status.code == Some(0), "{}{}", status.stdout, status.stderr);
            Ok(())
        });
    };

    for queen in cluster.queens() {
        edit(queen, &|old| format!("{old}{}allow_plaintext = true\n", tls(&format!("pki/q{}/queen", queen.id()))));
        queen.stop();
        queen.start();
        wait_until_in_sync(&|arguments| cluster.command(arguments));
    }

    let forager = cluster.forager(1);
    edit(forager, &|old| old.replace("http://", "https://") + &tls("pki/forager-1/forager"));
    forager.hang_up();
    forager.start();

    let exports = fs::read_to_string(scratch.path("pki/client.env")).expect("it was written");
    let token = exports.trim_end().rsplit_once('=').expect("the token is last").1;
    let secure = |arguments: &[&str]| {
        let command = cluster.command(arguments).env("ANTFARM_SERVER", &cluster.servers().replace("http:", "https:"));
        command.env("ANTFARM_CA", &format!("{out}/ca.pem")).env("ANTFARM_TOKEN", token)
    };
    let generated = fs::read_to_string(scratch.path("pki/q1/queen.toml")).expect("it was written");
    let auth = &generated[generated.find("[auth]").expect("it has that section")..];
    for queen in cluster.queens() {
        edit(queen, &|old| old.replace("allow_plaintext = true\n", auth));
        queen.stop();
        queen.start();
        wait_until_in_sync(&secure);
    }

    scratch.write("end", "");
    let _ = secure(&["graph", "wait", "held"]).run().exits(0);
    assert_eq!(starts().expect("it started"), "started\n");
    let plaintext = cluster.antfarm(&["graph", "list"]).exits(4);
    assert!(plaintext.stderr.contains("requires TLS"), "{}", plaintext.stderr);
}
