//! Workers attach files to their results, warn, and can be kept to one graph.

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::site::utf8;
use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

/// A worker that runs `body` for each request, with its `$id`, `$dir`, `$attach` and its string argument as `$arg`.
fn worker(body: &str) -> Value {
    let run = format!(
        r#"echo '{{"ready":true}}' >&4
        field() {{ echo "$request" | sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; }}
        reply() {{ echo "{{\"id\":$id,$1}}" >&4; }}
        while read -r request <&3; do
          id=${{request#*:}}; id=${{id%%,*}}; dir=$(field dir); attach=$(field attach); arg=$(field args)
          {body}
        done"#
    );
    json!({"run": run, "persistent": true})
}

fn pass_rows(before_reply: &str) -> Value {
    let make =
        worker(&format!(r#"seq 30000 > "$dir/${{attach}}rows"; {before_reply}; reply '"result":"'${{attach}}rows'"'"#));
    let mut count = worker(r#"reply '"result":'$(wc -l < "$dir/$arg")"#);
    count["args"] = json!({"$ref": "make"});
    json!({"id": "g", "defaults": {"attachments": true, "retries": 0}, "nodes": {"make": make, "count": count}})
}

fn result(cluster: &Cluster, path: &str) -> Value {
    let (graph, node) = path.split_once('/').expect("it names a node");
    cluster.wait_for_success(graph, GRAPH_TIMEOUT);
    cluster.get(&format!("/v1/graphs/{graph}/nodes/{node}/result")).and_then(|it| it.ok()).expect("it has succeeded")
}

#[test]
fn an_attachment_reaches_another_forager_and_can_be_downloaded_by_its_name() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").foragers(2).start();
    let mut graph = pass_rows("true");
    (graph["nodes"]["make"]["pin"], graph["nodes"]["count"]["pin"]) = ("forager-1".into(), "forager-2".into());
    cluster.submit(&graph);
    assert_eq!(result(&cluster, "g/count"), 30_000);
    let name = result(&cluster, "g/make").as_str().expect("it is a name").to_owned();
    let listed = cluster.get(&format!("/v1/graphs/g/nodes/{name}/files")).and_then(|it| it.ok()).expect("it exists");
    assert_eq!((&listed["files"][0]["path"], &listed["files"][0]["bytes"]), (&json!(name), &json!(168_894)));
    let _ = cluster.antfarm(&["node", "download", "g/make", "--to", utf8(&shared.path("out"))]).exits(0);
    assert!(shared.path(&format!("out/{name}")).is_file());
}

#[test]
fn a_restarted_forager_stores_what_a_worker_has_attached_meanwhile() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let (started, go) = (shared.path("started"), shared.path("go"));
    cluster.submit(&pass_rows(&format!("echo >> {}; until [ -e {} ]; do sleep 0.05; done", utf8(&started), utf8(&go))));
    wait_until("the worker to start", GRAPH_TIMEOUT, || {
        ensure!(started.exists(), "not yet");
        Ok(())
    });
    cluster.forager(1).kill_and_restart();
    let leader = cluster.leader();
    leader.kill();
    leader.start();
    shared.write("go", "");
    assert_eq!(result(&cluster, "g/count"), 30_000);
    assert_eq!(std::fs::read_to_string(started).expect("it exists"), "\n", "it ran once");
}

#[test]
fn without_a_store_a_node_with_attachments_runs_but_may_attach_nothing() {
    let cluster = Cluster::spec().foragers(1).forager_settings("allow_shell = true").start();
    let node = worker(r#"reply '"result":"'$attach'"'"#);
    cluster.submit(&json!({"id": "g", "defaults": {"attachments": true}, "nodes": {"a": node}}));
    assert_eq!(result(&cluster, "g/a"), "");
}

#[test]
fn a_fresh_worker_serves_one_graph_and_its_warning_is_shown_once() {
    let cluster = Cluster::spec().foragers(1).slots(1).forager_settings("allow_shell = true").start();
    let mut node = worker(r#"reply '"result":'$id',"warning":"old\\u001bformat"'"#);
    node["array"] = json!({"count": 2});
    let ids = [("a", false), ("b", false), ("c", true), ("d", true)].map(|(id, is_fresh)| {
        cluster.submit(&json!({"id": id, "defaults": {"fresh_workers": is_fresh}, "nodes": {"n": node}}));
        let requests = result(&cluster, &format!("{id}/n"));
        requests.as_array().expect("a list").iter().filter_map(Value::as_u64).max()
    });
    assert_eq!(ids, [2, 4, 2, 2].map(Some));
    let shown = cluster.antfarm(&["graph", "show", "d"]).exits(0).stdout;
    assert_eq!(shown.matches("n[0] warns: old format").count() + shown.matches("n[1] warns").count(), 1, "{shown}");
    assert!(cluster.antfarm(&["node", "show", "d/n[1]"]).exits(0).stdout.contains("warns: old format"));
}
