//! A failed attempt keeps the files that `keep_on_failure` names, for download only.

use antfarm_testkit::{Scratch, wait_until};
use anyhow::ensure;

use super::site::utf8;
use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

const GRAPH: &str = r#"
id: g
on_failure: continue
nodes:
  #FIRST
  test:
    run: 'echo "$ANTFARM_FENCE" > report; echo private > other; exit 3'
    keep_on_failure: [report, absent/]
    retries: 1
    backoff: {initial: 10ms}
  forgetful: {run: 'echo why > report', outputs: model, keep_on_failure: "rep*"}
  user: {run: cat model, inputs: forgetful}
  nothing: {run: exit 1, keep_on_failure: report, retries: 0}
  fine: {run: 'echo 1 > report', keep_on_failure: report}
  each:
    for_each: [a]
    graph: {nodes: {inner: {run: 'echo inner > report; exit 1', keep_on_failure: report, retries: 0}}}
"#;

#[test]
fn each_failed_attempt_keeps_its_own_files_through_a_revision_and_a_leader_kill() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let file = cluster.scratch().write("g.yaml", GRAPH);
    let _ = cluster.antfarm(&["submit", utf8(&file), "--wait"]).exits(1);
    let fences = || -> Vec<String> {
        let list = cluster.get("/v1/graphs/g/nodes/test/attempts").and_then(|answer| answer.ok()).expect("it exists");
        list["attempts"].as_array().expect("a list").iter().map(|it| it["fence"].to_string()).collect()
    };
    let report = |selection: &[&str]| {
        let to = Scratch::new();
        let _ = cluster.antfarm(&[&["node", "download", "--to", utf8(&to.path("out"))], selection].concat()).exits(0);
        assert_eq!(std::fs::read_dir(to.path("out")).expect("it exists").count(), 1);
        std::fs::read_to_string(to.path("out/report")).expect("it exists").trim().to_owned()
    };
    assert_eq!(report(&["g/test", "--failed"]), fences()[1]);
    assert_eq!(report(&["g/forgetful", "--failed"]), "why");
    let reports = fences().iter().map(|fence| fence.len() + 1).sum::<usize>() + "why\ninner\n".len();
    let counted = cluster.leader().metric("antfarm_kept_file_bytes_total").expect("it is exported");
    assert_eq!(counted.to_string(), reports.to_string());
    assert_eq!(report(&["g/each.0.inner", "--failed"]), "inner");
    assert!(cluster.antfarm(&["node", "files", "g/test"]).exits(4).stderr.contains("--failed"));
    assert!(
        cluster.antfarm(&["node", "decide", "g/forgetful", "succeed"]).exits(4).stderr.contains("cannot supply files")
    );
    assert!(cluster.antfarm(&["node", "explain", "g/test"]).exits(0).stdout.contains("has kept files"));
    let _ = cluster.antfarm(&["node", "files", "g/fine", "--failed"]).exits(4);
    assert!(cluster.antfarm(&["node", "show", "g/nothing"]).exits(0).stdout.contains("matches no file"));

    let file = cluster.scratch().write("g.yaml", &GRAPH.replace("#FIRST", "first: {tool: noop}"));
    let _ = cluster.antfarm(&["graph", "retry", "g", "--with", utf8(&file), "--wait"]).exits(1);
    let leader = cluster.leader();
    leader.kill();
    leader.start();
    let _ = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
    assert_eq!(fences().len(), 4);
    for fence in fences() {
        assert_eq!(report(&["g/test", "--fence", &fence]), fence);
    }
}

#[test]
fn a_failure_stands_if_a_cancel_or_a_forager_kill_ends_its_delayed_upload() {
    for is_killed in [false, true] {
        let shared = Scratch::new();
        let cluster = with_store(&shared, "", "allow_shell = true").start();
        // A file in place of the directory for all graphs makes every upload wait.
        let run =
            format!("cd {}/*/markers && touch ../graphs && cd - && touch report; exit 3", utf8(&shared.path("store")));
        let node = serde_json::json!({"run": run, "keep_on_failure": "report", "effects": "irrevocable"});
        let file = cluster.scratch().write("g.json", &format!(r#"{{"id": "g", "nodes": {{"a": {node}}}}}"#));
        let _ = cluster.antfarm(&["submit", utf8(&file)]).exits(0);
        wait_until("the upload to wait", GRAPH_TIMEOUT, || {
            ensure!(cluster.foragers()[0].log().contains("a transfer is delayed"), "not yet");
            Ok(())
        });
        if is_killed {
            cluster.foragers()[0].kill_and_restart();
        } else {
            let _ = cluster.antfarm(&["graph", "cancel", "g"]).exits(0);
        }
        let _ = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
        let list = cluster.get("/v1/graphs/g/nodes/a/attempts").and_then(|answer| answer.ok()).expect("it exists");
        let [attempt] = &list["attempts"].as_array().expect("a list")[..] else { panic!("{list}") };
        assert!(
            attempt["state"] == "failed" && attempt["details"]["exit_code"] == 3 && attempt["kept"].is_null(),
            "{list}"
        );
    }
}
