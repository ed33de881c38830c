//! Foragers on hosts with low resource limits, read-only working directories or no reachable queen. CI also runs these
//! tests without root.

use std::fs;
use std::path::Path;

use antfarm_testkit::{Cluster, Command, Ports, Scratch, Turn, binary, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{SHORT_TIMEOUT, array};

/// Runs `count` instances of `script` under `antfarm dev`, after the shell commands `setup`. Returns the forager's log.
fn run_graph(scratch: &Scratch, setup: &str, script: &str, count: usize) -> String {
    let (_turn, ports) = (Turn::take(), Ports::take());
    let command = json!(["sh", "-ec", script, scratch.folder()]);
    scratch.write(
        "tools.toml",
        &format!("[tools.t]\ncommand = {command}\ncost_class = 'io'\neffects = 'pure'\nretries = 0"),
    );
    scratch.write("graph.json", &array("g", "t", count, &json!(null)).to_string());
    let line = format!(
        "{setup}; exec \"$0\" dev --queens 1 --foragers 1 --slots {count} --dir . --base-port {} --tools tools.toml --exec graph.json",
        ports.base()
    );
    let shell = Command::with_binary(Path::new("sh"), ["-ec", &line, binary().to_str().expect("UTF-8")]);
    let _ = shell.in_folder(scratch.folder()).run().exits(0);
    fs::read_to_string(scratch.path("forager-1/log")).expect("the forager logs")
}

#[test]
fn a_forager_lowers_its_slots_to_fit_the_hard_open_file_limit_and_programs_keep_the_soft_limit() {
    // Twenty programs must run at once, which needs more descriptors than the soft limit allows.
    let script = r#"[ "$(ulimit -Sn)" = 64 ]; cd "$0"; : > started.$$; until set -- started.*; [ $# -ge 20 ]; do sleep 0.2; done"#;
    let log = run_graph(&Scratch::new(), "ulimit -Sn 64; ulimit -Hn 224", script, 70);
    assert!(log.contains("offering 20 of 70 slots"), "{log}");
}

#[test]
fn attempt_working_directories_are_removed_even_if_read_only() {
    let scratch = Scratch::new();
    let work = Path::new("forager-1/data/work");
    let leftover = format!("mkdir -p {0}/1/cache/mod; chmod -R a-w {0}/1", work.display());
    run_graph(&scratch, &leftover, "mkdir -p cache/mod; touch cache/mod/file; chmod -R a-w .", 3);
    assert_eq!(fs::read_dir(scratch.folder().join(work)).expect("it exists").count(), 0);
}

#[test]
fn a_forager_that_cannot_reach_any_queen_logs_the_cause() {
    let cluster = Cluster::spec().foragers(1).start();
    let logs = |text: &str| {
        wait_until(text, SHORT_TIMEOUT, || {
            ensure!(cluster.forager(1).log().contains(text), "it is not logged");
            Ok(())
        });
    };
    cluster.queens().iter().for_each(|queen| queen.kill());
    logs("cannot reach any queen");
    logs("Connection refused");
    cluster.queen(1).start();
    logs("connected to a queen");
}
