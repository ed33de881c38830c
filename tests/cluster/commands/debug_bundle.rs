//! A debug bundle describes every queen that runs, and holds no secrets or data of users.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use antfarm_model::TokenHash;
use antfarm_testkit::{Cluster, Command, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::operations::two_builds::{V0_1_0, V0_1_1};
use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{GRAPH_TIMEOUT, single};

/// The contents of the archive's files whose path ends with `suffix`.
fn extract(archive: &str, suffix: &str) -> String {
    let arguments = ["-xzOf", archive, "--wildcards", &format!("*{suffix}")];
    Command::with_binary(Path::new("tar"), arguments).run().exits(0).stdout
}

fn path(scratch: &Scratch, name: &str) -> String {
    scratch.path(name).to_str().expect("UTF-8").to_owned()
}

#[test]
fn a_bundle_of_a_secure_cluster_has_no_secrets_arguments_results_or_failure_messages() {
    let (dev, scratch) = (Dev::start_secure_with(&["--allow-shell"]), Scratch::new());
    let graph = json!({"id": "payroll", "nodes": {
        "copy": {"tool": "echo", "args": "PLANTED-argument"},
        "print": {"run": "echo PLANTED-result; echo PLANTED-log >&2"},
        "break": {"run": "echo PLANTED-failure >&2; exit 1", "retries": 0, "after": ["copy", "print"]},
    }});
    let failed = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1);
    assert!((failed.stdout + &failed.stderr).contains("PLANTED-failure"));
    let reader = dev.command(&["token", "create", "viewer", "--role", "read"]).run().exits(0).stdout;
    let reader = reader.trim();

    let file = path(&scratch, "all.tar.gz");
    let manifest = dev.command(&["debug", "bundle", &file, "--json"]).run().exits(0).json();
    assert!(manifest["complete"] == true && manifest["queens"][2]["id"] == 3, "{manifest}");
    assert_eq!(std::fs::metadata(&file).expect("it exists").permissions().mode() & 0o777, 0o600);
    assert!(extract(&file, "events.ndjson").contains(r#""node":"break""#));
    assert_eq!(extract(&file, "config.toml").matches("\nbootstrap_token_sha256 = \"***\"").count(), 3);
    let all = extract(&file, "");
    for secret in ["PLANTED", "PRIVATE KEY", reader, &TokenHash::of(reader.as_bytes()).to_string()] {
        assert_eq!(all.lines().find(|line| line.contains(secret)), None);
    }
    assert!(dev.command(&["debug", "bundle", &file]).run().exits(2).stderr.contains("already exists"));

    let file = path(&scratch, "partial.tar.gz");
    let _ = dev.command(&["debug", "bundle", &file, "--token", "aft_unknown"]).run().exits(4);
    let partial = dev.command(&["debug", "bundle", &file, "--token", reader]).run().exits(0).stderr;
    assert!(partial.contains("no config.toml") && partial.contains("needs operate"), "{partial}");
    assert!(extract(&file, "events.ndjson").contains("payroll") && !extract(&file, "").contains("PLANTED"));
}

#[test]
fn without_a_quorum_a_bundle_has_everything_from_the_survivor_and_names_the_missing_queens() {
    let cluster = Cluster::spec().foragers(1).start();
    cluster.submit(&single("before", "noop", &json!({})));
    cluster.wait_for_success("before", GRAPH_TIMEOUT);
    cluster.agrees();
    cluster.queen(2).kill();
    cluster.queen(3).pause();
    let survivor = cluster.queen(1).http();
    wait_until("the alarm", GRAPH_TIMEOUT, || {
        ensure!(survivor.get("/v1/cluster?scope=member")?.body.contains("peer_unreachable"), "not yet");
        Ok(())
    });
    let bundle = |file: &str, timeout| {
        Command::antfarm(["debug", "bundle", file, "--server", &survivor.url(), "--timeout", timeout]).run()
    };
    let file = path(cluster.scratch(), "outage.tar.gz");
    assert!(bundle(&file, "4s").exits(0).stdout.contains("1 of 3 queens"));
    let manifest: Value = extract(&file, "manifest.json").parse().expect("it is JSON");
    let queens = &manifest["queens"];
    assert!(manifest["complete"] == false && queens[0]["errors"] == json!({}), "{manifest}");
    assert!([1, 2].iter().all(|&it| queens[it]["id"] == it + 1 && queens[it]["errors"]["report"].is_string()));
    for (name, text) in [
        ("status.json", "\"reachable\": false"),
        ("alarms.json", "peer_unreachable"),
        ("metrics.txt", "antfarm_applied_index"),
        ("config.toml", "\nid = 1\n"),
        ("events.ndjson", "\"before\""),
        ("foragers.json", "forager-1"),
    ] {
        assert!(extract(&file, &format!("queen-1/{name}")).contains(text), "{name} lacks {text}");
    }

    cluster.queen(1).kill();
    let file = path(cluster.scratch(), "nothing.tar.gz");
    let _ = bundle(&file, "200ms").exits(3);
    assert!(extract(&file, "manifest.json").contains("\"report\""));
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn with_two_builds_a_bundle_covers_released_queens_and_shows_the_versions_of_released_foragers() {
    for (release, version) in [(V0_1_0, "0.1.0"), (V0_1_1, "0.1.1")] {
        let cluster = Cluster::spec().binary(&release.binary()).foragers(1).start();
        cluster.queen(1).stop();
        cluster.queen(1).start_with(antfarm_testkit::binary());
        cluster.submit(&single("mixed", "noop", &json!({})));
        cluster.wait_for_success("mixed", GRAPH_TIMEOUT);
        wait_until("the forager's version", GRAPH_TIMEOUT, || {
            let forager = cluster.queen(1).http().get("/v1/foragers/forager-1?consistency=stale")?.ok()?;
            ensure!(forager["version"] == version, "{forager}");
            Ok(())
        });
        let file = path(cluster.scratch(), "mixed.tar.gz");
        let written = Command::antfarm(["debug", "bundle", &file, "--server", &cluster.servers()]).run().exits(0);
        assert!(written.stdout.contains("3 of 3") && written.stderr.contains("older version"), "{}", written.stderr);
        assert!(extract(&file, "queen-2/events.ndjson").contains("mixed"));
    }
}
