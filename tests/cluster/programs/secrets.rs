//! Secrets are masked in the encodings that real programs produce, and a result is flagged if masking changed it.

mod nodes;
mod two_builds;

use antfarm_testkit::{Cluster, Command, Forager, Ports, Scratch, Turn, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

const MANIFEST: &str = r#"{"cost_class": "io", "effects": "pure"}"#;

/// Two tools, each of which runs its node's argument as a shell script.
const TOOLS: &str = r#"
[tools.lenient]
command = ["sh", "-c"]
argv = ["{{ . }}"]
cwd = "."
secret_env = { KEY = "secret" }

[tools.strict]
command = ["sh", "-c"]
argv = ["{{ . }}"]
cwd = "."
secret_env = { KEY = "secret" }
on_masked = "fail"
"#;

const PATH: &str = r#"echo '"/srv/warehouse/day.csv"'"#;
const NOTICE: &str = "masking changed the result of path: a secret was replaced by ***\n";

fn start(secret: &str) -> Cluster {
    let cluster = Cluster::spec().foragers(1).forager_settings(TOOLS).start();
    cluster.scratch().write("secret", secret);
    cluster.put_tool("lenient", MANIFEST);
    cluster.put_tool("strict", MANIFEST);
    cluster
}

/// Starts a graph whose program waits for `file`, and then prints a path that contains the secret.
fn start_waiting(cluster: &Cluster, id: &str, tool: &str, file: &str) {
    let script = format!("touch {id}.runs; until [ -e {file} ]; do sleep 0.02; done; {PATH}");
    cluster.submit(&single(id, tool, &json!(script)));
    let marker = cluster.scratch().path(&format!("{id}.runs"));
    wait_until("the program to run", SHORT_TIMEOUT, || Ok(std::fs::metadata(&marker)?));
}

fn wait_for_masked_result(forager: &Forager) {
    wait_until("the forager to have a masked result", SHORT_TIMEOUT, || {
        ensure!(forager.log().contains("masking replaced a secret in a result"));
        Ok(())
    });
}

fn show(cluster: &Cluster, node: &str) -> Value {
    cluster.antfarm(&["node", "show", node, "--json"]).exits(0).json()
}

#[test]
fn secrets_are_masked_in_results_logs_and_messages_in_every_common_encoding() {
    let cluster = start("wJalrXUtn/K7MDENG&bPxRfi");
    let spellings = [
        ("plain", r#"printf %s "$KEY""#, "***"),
        ("go", r#"printf %s "$KEY" | sed 's/&/\\u0026/g'"#, "***"),
        ("php", r#"printf %s "$KEY" | sed 's,/,\\/,g'"#, "***"),
        ("url", r#"printf %s "$KEY" | sed 's,/,%2f,g; s/&/%26/g'"#, "***"),
        ("basic", r#"printf 'me:%s' "$KEY" | base64"#, "bWU6***"),
    ];
    for (id, spell, masked) in spellings {
        let print = format!(r#"printf '{{"key":"%s"}}' "$({spell})""#);
        let graph = json!({"id": id, "on_failure": "continue", "nodes": {
            "good": {"tool": "lenient", "args": print},
            "bad": {"tool": "lenient", "args": format!("{print} >&2; exit 1"), "retries": 0},
        }});
        let summary = cluster.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1).stdout;
        let expected = json!({"key": masked});
        assert!(summary.contains(&format!("exit code 1: {expected}")), "{summary}");
        assert_eq!(show(&cluster, &format!("{id}/good"))["result"], expected);
        assert_eq!(
            cluster.antfarm(&["node", "logs", &format!("{id}/bad")]).exits(0).stdout.trim(),
            expected.to_string()
        );
    }
}

#[test]
fn every_graph_and_node_summary_reports_that_a_result_was_masked() {
    let cluster = start("warehouse");
    let graph = json!({"id": "g", "nodes": {
        "path": {"tool": "lenient", "args": PATH},
        "logged": {"tool": "strict", "args": "echo $KEY >&2; echo 1"},
        "next": {"tool": "echo", "args": {"$ref": "path"}},
    }});
    let submitted = cluster.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(0);
    assert!(submitted.stdout.contains(NOTICE), "{}", submitted.stdout);
    for (command, expected) in [
        (&["graph", "show", "g"][..], NOTICE),
        (&["graph", "show", "g", "--follow"], NOTICE),
        (&["graph", "wait", "g"], NOTICE),
        (&["node", "show", "g/path"], "succeeded (masked)"),
        (&["node", "explain", "g/path"], "masking replaced a secret in its result"),
    ] {
        let printed = cluster.antfarm(command).exits(0).stdout;
        assert!(printed.contains(expected), "{command:?}: {printed}");
    }
    let waited = cluster.antfarm(&["graph", "wait", "g", "--json"]).exits(0).json();
    assert_eq!(waited["graphs"][0]["masked_results"], json!({"count": 1, "first": ["path"]}));
    assert_eq!(show(&cluster, "g/next")["result"], "/srv/***/day.csv");
    let counted = cluster.queens().iter().map(|queen| queen.metric("antfarm_masked_results_total").expect("it runs"));
    assert!((counted.sum::<f64>() - 1.0).abs() < f64::EPSILON);

    cluster.scratch().write("secret", "rotated");
    let retried = cluster.antfarm(&["graph", "retry", "g", "--from", "path", "--wait"]).exits(0);
    assert!(!retried.stdout.contains("masking"), "{}", retried.stdout);
    assert_eq!(show(&cluster, "g/next")["result"], "/srv/warehouse/day.csv");
}

#[test]
fn masked_results_are_still_flagged_or_rejected_after_the_forager_and_the_queens_restart() {
    let cluster = start("warehouse");
    let (forager, scratch) = (cluster.forager(1), cluster.scratch());
    for tool in ["lenient", "strict"] {
        start_waiting(&cluster, tool, tool, "go");
    }
    // Restart the forager twice: the second process gets the result from the keeper, and the third reads it from the
    // journal.
    assert!(forager.hang_up().success());
    cluster.queens().iter().for_each(|queen| queen.kill());
    scratch.write("go", "");
    forager.start();
    wait_for_masked_result(forager);
    assert!(forager.hang_up().success());
    forager.start();
    cluster.queens().iter().for_each(|queen| queen.start());
    cluster.wait_for_success("lenient", SHORT_TIMEOUT);
    let _ = cluster.antfarm(&["graph", "wait", "strict"]).exits(1);

    cluster.agrees();
    cluster.leader().kill();
    let (lenient, strict) = (show(&cluster, "lenient/only"), show(&cluster, "strict/only"));
    assert!(lenient["attempts"] == 1 && lenient["attempt_list"][0]["manner"] == "masked", "{lenient}");
    assert!(strict["attempts"] == 1 && strict["attempt_list"][0]["manner"] == "bad_result", "{strict}");
    assert!(strict["reason"].as_str().is_some_and(|reason| reason.contains("on_masked")), "{strict}");
}

#[test]
fn dev_exec_reports_masked_results_and_honors_the_on_masked_setting() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    scratch.write("secret", "warehouse");
    scratch.write("tools.toml", &TOOLS.replace("cwd =", "cost_class = \"io\"\ncwd ="));
    let nodes = json!({"path": {"tool": "lenient", "args": PATH}, "other": {"tool": "strict", "args": PATH}});
    scratch.write("g.json", &json!({"id": "g", "on_failure": "continue", "nodes": nodes}).to_string());
    let base = ports.base().to_string();
    let dev =
        ["dev", "--base-port", &base, "--queens", "1", "--foragers", "1", "--tools", "tools.toml", "--exec", "g.json"];
    let summary = Command::antfarm(dev).in_folder(scratch.folder()).within(GRAPH_TIMEOUT).run().exits(1).stdout;
    assert!(summary.contains(NOTICE) && summary.contains("other failed"), "{summary}");
}
