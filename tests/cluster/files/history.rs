//! The archive outlives a graph, its forager and its cluster, and stays fast as it grows.

use std::time::{Duration, Instant};

use antfarm_testkit::{Scratch, Turn, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::s3_server::S3Server;
use super::site::{Site, utf8};
use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

/// Configures a cluster of one queen that keeps finished graphs as briefly as possible.
fn forgetful(s3: &S3Server) -> Site {
    let site = Site::configure(s3, 1, 1);
    let path = site.queens[0].config();
    let mut config: toml::Table = std::fs::read_to_string(path).expect("it was written").parse().expect("it is TOML");
    config.extend(toml::toml! { retention = { finished = "0s" } });
    std::fs::write(path, config.to_string()).expect("it is writable");
    site
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_restored_cluster_continues_the_history_including_what_the_original_and_an_earlier_restore_archived() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let fail = |site: &Site, id: &str| {
        site.submit(&json!({"id": id, "nodes": {"only": {"run": "echo $ANTFARM_GRAPH >&2; exit 3"}}}));
        let _ = site.antfarm(&["graph", "wait", id]).exits(1);
    };
    let await_archiving = |site: &Site| {
        site.wait_for(&["graph", "list"], |list| list["graphs"] == json!([]));
        site.wait_for(&["token", "changes"], |list| list["pending"] == 0);
    };
    let (original, abandoned, restored) = (forgetful(&s3), forgetful(&s3), forgetful(&s3));
    original.launch();
    let uid = |site: &Site| site.wait_for_stores(&["same"])["namespace"].as_str().expect("it has one").to_owned();
    let original_uid = uid(&original);
    fail(&original, "before");
    let backup = restored.scratch.path("backup");
    let _ = original.antfarm(&["cluster", "backup", utf8(&backup)]).exits(0);
    fail(&original, "after");
    await_archiving(&original);
    s3.wait_for_deletion("/logs/");
    drop(original);

    let restore = |site: &Site| {
        let _ =
            site.antfarm(&["cluster", "restore", utf8(&backup), "--config", utf8(site.queens[0].config())]).exits(0);
        site.launch();
        uid(site)
    };
    // Its changes get higher log indexes than those of the second restore.
    let abandoned_uid = restore(&abandoned);
    fail(&abandoned, "one");
    fail(&abandoned, "two");
    await_archiving(&abandoned);
    s3.wait_for_deletion("/logs/");
    drop(abandoned);

    restore(&restored);
    fail(&restored, "own");
    let manifest = restored.scratch.write("tools.toml", "[tools.'drill-00000000000000ab.t']\ncost_class = 'io'");
    let _ = restored.antfarm(&["tool", "apply", utf8(&manifest)]).exits(0);
    await_archiving(&restored);
    for uid in [original_uid, abandoned_uid] {
        let _ = restored.antfarm(&["store", "prune", "--from", &uid, "--yes", "--force"]).exits(0);
    }
    let column = |arguments: &[&str], position: usize| -> Vec<String> {
        let table = restored.antfarm(arguments).exits(0).stdout;
        table.lines().skip(1).filter_map(|line| Some(line.split_whitespace().nth(position)?.to_owned())).collect()
    };
    let log = |graph: &String| restored.antfarm(&["node", "logs", &format!("{graph}/only")]).exits(0).stdout;
    let all = ["own", "two", "one", "after", "before"];
    assert_eq!(column(&["graph", "list", "--archived"], 0).iter().map(log).collect::<String>(), all.join("\n") + "\n");
    assert_eq!(column(&["token", "changes", "--search", "graph_submitted"], 3), all);
    let filtered = restored.antfarm(&["token", "changes"]).exits(0);
    assert!(!filtered.stdout.contains("drill-") && filtered.stderr.contains("omitted 1 change"), "{}", filtered.stderr);
    assert_eq!(column(&["token", "changes", "--canaries"], 3)[0], "drill-00000000000000ab.t");
    assert!(restored.antfarm(&["graph", "show", "before"]).exits(0).stdout.contains("as before@1"));
}

#[test]
fn with_a_backup_url_the_archive_and_its_logs_are_outside_the_foragers_store() {
    let shared = Scratch::new();
    let settings = format!("retention.finished = '5s'\nbackup.url = 'file://{}'", shared.path("private").display());
    let cluster =
        with_store(&shared, &settings, "allow_shell = true").script("greet", "echo hello >&2; echo 1").start();
    cluster.put_tool("greet", r#"{"cost_class": "io", "effects": "pure"}"#);
    let child =
        json!({"result": {"$ref": "go"}, "nodes": {"go": {"run": "echo child >&2; echo 1 > note", "outputs": "note"}}});
    cluster
        .submit(&json!({"id": "g", "nodes": {"only": {"tool": "greet"}, "each": {"for_each": [1], "graph": child}}}));
    wait_until("the graph to be archived", GRAPH_TIMEOUT, || {
        ensure!(cluster.graph("g")?["archived"] == true, "it is in the state");
        Ok(())
    });
    cluster.foragers()[0].kill();
    assert_eq!(cluster.antfarm(&["node", "logs", "g/only"]).exits(0).stdout, "hello\n");
    for (command, text) in [
        ("graph show g --parent each[0]", "each.0.go"),
        ("node show g/each.0.go", "each[0]"),
        ("node logs g/each[0].go", "child"),
    ] {
        let printed = cluster.antfarm(&command.split(' ').collect::<Vec<_>>()).exits(0);
        assert!(printed.stdout.contains(text), "{command}: {}", printed.stdout);
        assert!(!printed.stderr.contains("node files"), "{command}: {}", printed.stderr);
    }
    assert!(cluster.antfarm(&["node", "files", "g/each"]).exits(4).stderr.contains("has no files"));
    assert!(shared.path("private/archive").exists() && !shared.path("store/archive").exists());
}

#[test]
fn an_archived_graph_refuses_changes_as_read_only_and_no_hint_suggests_one() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "retention.finished = '0s'", "").script("broken", "exit 3").start();
    cluster.put_tool("broken", r#"{"cost_class": "io", "effects": "pure"}"#);
    cluster.submit(&json!({"id": "g", "nodes": {"only": {"tool": "broken", "retries": 0}}}));
    wait_until("the graph to be archived", GRAPH_TIMEOUT, || {
        ensure!(cluster.graph("g")?["archived"] == true, "it is in the state");
        Ok(())
    });
    for change in ["retry", "cancel", "pause", "resume", "delete"] {
        let error = cluster.antfarm(&["graph", change, "g"]).exits(4).stderr;
        assert!(error.contains("g is archived: it is read-only") && error.contains("a new id"), "{change}: {error}");
    }
    let error = cluster.antfarm(&["graph", "cancel", "other"]).exits(4).stderr;
    assert!(error.contains("there is no graph") && !error.contains("archived"), "{error}");
    let hints = cluster.antfarm(&["graph", "wait", "g"]).exits(1).stderr;
    assert!(hints.contains("node logs g/only") && !hints.contains("graph retry"), "{hints}");
}

#[test]
#[ignore = "long: runs 100,000 graphs"]
fn long_check_with_100_000_archived_graphs_the_newest_page_and_one_graph_load_within_a_second() {
    const GRAPHS: usize = 100_000;
    const CLIENTS: usize = 32;
    let (shared, settings) = (Scratch::new(), "retention.finished = '0s'\nretention.dedupe_window = '0s'");
    let cluster = with_store(&shared, settings, "").slots(256).exclusive().start();
    let began = Instant::now();
    let http = cluster.leader().http();
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            scope.spawn(move || {
                for number in (client..GRAPHS).step_by(CLIENTS) {
                    let graph = json!({"id": format!("g{number}"), "nodes": {"only": {"tool": "noop"}}});
                    let answer = http.post("/v1/graphs", &graph.to_string()).expect("the queen responds");
                    assert_eq!(answer.status, 201, "{}", answer.body);
                }
            });
        }
    });
    let submitted = began.elapsed();
    wait_until("an empty state", Duration::from_mins(10), || {
        ensure!(cluster.get("/v1/graphs?limit=1")?.ok()?["graphs"] == json!([]), "it has graphs");
        Ok(())
    });
    println!("submitted after {submitted:.1?}, archived after {:.1?}", began.elapsed());
    let state_bytes = cluster.leader().metric("antfarm_state_bytes").expect("it is exported");
    println!("the state takes {state_bytes} bytes");
    for command in ["graph list --archived --limit 100", "graph show g0", "graph show g50000", "graph show g99999"] {
        let time = |_| {
            let began = Instant::now();
            let _ = cluster.antfarm(&command.split(' ').collect::<Vec<_>>()).exits(0);
            began.elapsed()
        };
        let slowest = (0..10).map(time).max().unwrap_or_default();
        println!("{command}: at most {slowest:.0?} in ten runs");
        assert!(slowest < Duration::from_secs(1));
    }
    let all = cluster.antfarm(&["graph", "list", "--archived", "--limit", "200000"]).exits(0).stdout;
    assert_eq!(all.lines().skip(1).count(), GRAPHS);
}
