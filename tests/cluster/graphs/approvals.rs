//! Approvals and sub-graphs through the command line, across a failover.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;

use crate::support::fixtures::SHORT_TIMEOUT;

const GRAPH: &str = r#"
id: g
nodes:
  ask: {approval: {prompt: "Go?\e[2J\nforged"}}
  early: {after: ask, approval: {prompt: Which?}}
  each:
    for_each: {$ref: early}
    args: {name: {$item: ""}}
    optional: true
    graph: {nodes: {check: {tool: check, args: "{{ name }}"}}}
"#;

#[test]
fn a_waiting_submission_names_its_approval_once_and_answers_survive_a_killed_leader() {
    let check = "if grep -q bad; then echo spoiled >&2; exit 3; fi; echo 1";
    let cluster = Cluster::spec().foragers(1).script("check", check).start();
    cluster.put_tool("check", r#"{"cost_class": "io", "retries": 0}"#);
    let submit = cluster.command(&["submit", "-", "--wait"]).stdin(GRAPH).start();
    wait_until("the approval", SHORT_TIMEOUT, || {
        ensure!(submit.stderr().contains("Go?\\u001b[2J forged"), "{}", submit.stderr());
        Ok(())
    });
    let _ = cluster.antfarm(&["node", "approve", "g/early", "--value", "good"]).exits(2);
    let early = cluster.antfarm(&["node", "approve", "g/early", "--value", r#"["good", "bad"]"#]).exits(0);
    assert!(early.stdout.contains("when the graph reaches"), "{}", early.stdout);

    cluster.leader().kill();
    let pending = cluster.antfarm(&["node", "pending"]).exits(0).stdout;
    assert!(pending.lines().count() == 2 && pending.contains("g/ask"), "{pending}");
    let _ = cluster.antfarm(&["node", "approve", "g/ask", "--by", "ada", "--why", "tested"]).exits(0);
    let ended = submit.finish().exits(0);
    assert_eq!(ended.stderr.matches("antfarm node approve g/ask").count(), 1, "{}", ended.stderr);
    assert!(ended.stdout.contains("each.1.check failed (optional, tolerated)"), "{}", ended.stdout);
    assert_eq!(ended.stdout.matches("failed").count(), 1, "{}", ended.stdout);
    assert!(cluster.antfarm(&["node", "show", "g/ask"]).exits(0).stdout.contains("by ada: tested"));
    assert!(cluster.antfarm(&["node", "logs", "g/each"]).exits(0).stdout.contains("spoiled"));
    let _ = cluster.antfarm(&["node", "reject", "g/ask"]).exits(4);
    let list = cluster.antfarm(&["graph", "list"]).exits(0).stdout;
    let row: Vec<_> = list.lines().skip(1).flat_map(str::split_whitespace).take(6).collect();
    assert_eq!(row, ["g", "succeeded", "6", "6", "0", "0"]);

    cluster.submit(&serde_json::json!({"id": "no", "nodes": {"ask": {"approval": {"prompt": "Go?"}}}}));
    let _ = cluster.antfarm(&["node", "reject", "no/ask"]).exits(0);
    let hints = cluster.antfarm(&["graph", "wait", "no"]).exits(1).stderr
        + &cluster.antfarm(&["node", "explain", "no/ask"]).exits(0).stderr;
    assert!(hints.contains("node explain no/ask") && !hints.contains("node logs"), "{hints}");
}

#[test]
fn approving_with_false_succeeds_and_names_the_command_that_refuses() {
    let cluster = Cluster::spec().foragers(1).start();
    let ask = serde_json::json!({"approval": {"prompt": "Go?"}});
    cluster.submit(&serde_json::json!({"id": "g", "nodes": {"a": ask, "b": ask}}));
    let warned = cluster.antfarm(&["node", "approve", "g/a", "--value", "false"]).exits(0);
    assert!(warned.stdout.contains("approved") && warned.stderr.contains("antfarm node reject"), "{}", warned.stderr);
    let plain = cluster.antfarm(&["node", "approve", "g/b"]).exits(0);
    assert!(!plain.stderr.contains("warning"), "{}", plain.stderr);
}
