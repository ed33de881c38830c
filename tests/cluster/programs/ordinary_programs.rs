//! Programs that know nothing about Antfarm work as tools, and `run` nodes execute shell commands.

use std::path::Path;

use antfarm_testkit::{Cluster, Command, Ports, Scratch, Turn, binary, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

/// Tools that run standard programs. Their manifests keep the default of two retries.
const TOOLS: &str = r#"
[tools.text]
command = ["echo", "loaded 5 rows"]
[tools.error]
command = ["sh", "-c", "echo table missing; exit 1"]
no_retry_exit_codes = [1]
[tools.bom]
command = ["printf", "\uFEFF{}"]
[tools.hog]
command = ["sh", "-c", "echo loading >&2; kill -9 $$"]
[tools.child]
command = ["sh", "-c", "sh -c 'kill -9 $$'; exit $?"]
[tools.score]
command = ["cat", "/proc/self/oom_score_adj"]
[tools.words]
command = ["printf", "%s\\n"]
argv = ["{{ first }}", "{{ rest... }}"]
output = "lines"
"#;

/// A tool that logs a secret, waits for the file `go`, and then prints the secret as its result.
const WAITING: &str = r#"
[tools.wait]
command = ["sh", "-c", "echo token $TOKEN >&2; until [ -e go ]; do sleep 0.02; done; echo plain $TOKEN"]
cwd = "."
secret_env = { TOKEN = "token" }
output = "text"
"#;

const MANIFEST: &str = r#"{"cost_class": "io"}"#;

fn show(cluster: &Cluster, node: &str) -> Value {
    cluster.antfarm(&["node", "show", node, "--json"]).exits(0).json()
}

fn logs(cluster: &Cluster, node: &str, expected: &str) {
    wait_until(&format!("the log of {node}"), SHORT_TIMEOUT, || {
        let logs = cluster.antfarm(&["node", "logs", node]);
        ensure!(logs.stdout == expected, "{logs:?}");
        Ok(())
    });
}

fn contains(directory: &Path, text: &str) -> bool {
    std::fs::read_dir(directory).into_iter().flatten().flatten().any(|entry| {
        let path = entry.path();
        let has = |bytes: Vec<u8>| bytes.windows(text.len()).any(|window| window == text.as_bytes());
        if path.is_dir() { contains(&path, text) } else { std::fs::read(path).is_ok_and(has) }
    })
}

#[test]
fn a_programs_output_and_exit_status_decide_whether_it_is_retried() {
    let cluster = Cluster::spec().foragers(1).forager_settings(TOOLS).start();
    for tool in ["text", "error", "bom", "hog", "child", "score", "words"] {
        cluster.put_tool(tool, MANIFEST);
    }
    let graph = json!({"id": "g", "on_failure": "continue", "nodes": {
        "text": {"tool": "text"}, "error": {"tool": "error"}, "bom": {"tool": "bom"}, "score": {"tool": "score"},
        "hog": {"tool": "hog", "retries": 0}, "child": {"tool": "child", "retries": 0},
        "words": {"tool": "words", "args": {"first": "a b; $HOME", "rest": ["-x", 2]}},
        "missing": {"tool": "words"},
    }});
    let _ = cluster.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1);
    for (node, cause) in [
        ("text", "set `output = \\\"text\\\"`"),
        ("error", "exit code 1: table missing"),
        ("missing", "{{ first }}"),
        ("hog", "not sent by Antfarm; the usual cause is that the machine or its control group ran out of memory"),
        ("child", "ran out of memory"),
    ] {
        let shown = show(&cluster, &format!("g/{node}"));
        assert!(shown["state"] == "failed" && shown["attempts"] == 1 && shown.to_string().contains(cause), "{shown}");
    }
    logs(&cluster, "g/error", "table missing\n");
    assert_eq!(show(&cluster, "g/bom")["result"], json!({}));
    assert_eq!(show(&cluster, "g/words")["result"], json!(["a b; $HOME", "-x", "2"]));
    assert!(show(&cluster, "g/score")["result"].as_i64() >= Some(500));

    let waiting = cluster.command(&["submit", "-"]).stdin("{id: sh, nodes: {a: {run: ls}}}").run().exits(0);
    assert!(waiting.stderr.contains("nodes.a.run: no forager allows shell commands"), "{}", waiting.stderr);
    assert!(cluster.antfarm(&["node", "explain", "sh/a"]).exits(0).stdout.contains("allow_shell = true"));
}

#[test]
fn secret_masking_and_the_output_format_survive_a_forager_restart() {
    const SECRET: &str = "correct-horse-battery";
    let cluster = Cluster::spec().foragers(1).forager_settings(WAITING).start();
    cluster.scratch().write("token", SECRET);
    cluster.put_tool("wait", MANIFEST);
    cluster.submit(&single("g", "wait", &json!({})));
    logs(&cluster, "g/only", "token ***\n");
    assert!(cluster.forager(1).hang_up().success());
    cluster.scratch().write("token", "rotated meanwhile");
    cluster.scratch().write("go", "");
    cluster.forager(1).start();
    cluster.wait_for_success("g", SHORT_TIMEOUT);
    assert_eq!(show(&cluster, "g/only")["result"], "plain ***");
    assert!(!contains(cluster.scratch().folder(), SECRET), "the secret is in a journal or log");
}

#[test]
fn dev_exec_runs_a_graph_of_shell_commands_only_with_allow_shell() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    scratch.write("a $(b).csv", "1\n2\n");
    let graph = r#"
id: count
nodes:
  files: {run: ls *.csv, output: lines}
  rows:
    run: wc -l < "$FILE"
    args: {FILE: {$ref: "files#/0"}}
    output: json
"#;
    scratch.write("count.yaml", graph);
    let run = |arguments: &[&str]| Command::antfarm(arguments).in_folder(scratch.folder()).within(GRAPH_TIMEOUT).run();
    let _ = run(&["check", "count.yaml"]).exits(0);
    let base = ports.base().to_string();
    let dev = ["dev", "--base-port", &base, "--queens", "1", "--foragers", "1", "--json", "--exec", "count.yaml"];
    assert!(run(&dev).exits(2).stderr.contains("add --allow-shell"));
    let done = run(&[&dev[..], &["--allow-shell"]].concat()).exits(0);
    assert_eq!(done.json()["graphs"][0]["results"], json!({"rows": 2}), "{}", done.stdout);
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn with_two_builds_new_tool_features_are_unavailable_with_an_old_keeper_or_at_feature_level_1() {
    let old = crate::operations::two_builds::V0_1_0.binary();
    let busy = ["sh", "-c", "echo busy >&2; exec sleep 600"];
    let cluster = Cluster::spec().binary(&old).foragers(1).program("busy", &busy).start();
    for tool in ["busy", "old", "words"] {
        cluster.put_tool(tool, MANIFEST);
    }
    cluster.submit(&single("busy", "busy", &json!({})));
    logs(&cluster, "busy/only", "busy\n");
    for queen in cluster.queens() {
        queen.kill();
        queen.start_with(binary());
        cluster.agrees();
    }
    let keeper = cluster.forager(1).keeper();
    assert!(cluster.forager(1).hang_up().success());
    let config = std::fs::read_to_string(cluster.scratch().path("forager-1.toml")).expect("it exists");
    let simple = "[tools.old]\ncommand = ['echo']\nargv = ['{{ . }}']\nenv = { A = 'b' }";
    cluster.scratch().write("forager-1.toml", &format!("allow_shell = true\n{config}\n{simple}\n{TOOLS}"));
    cluster.forager(1).start_with(binary());
    cluster.submit(&single("simple", "old", &json!(7)));
    cluster.wait_for_success("simple", SHORT_TIMEOUT);
    let tools =
        cluster.get("/v1/foragers/forager-1").and_then(|answer| answer.ok()).expect("a forager")["tools"].to_string();
    assert!(!tools.contains("words") && !tools.contains("antfarm.shell"), "{tools}");
    assert_eq!(cluster.forager(1).keeper(), keeper);

    let submit = |graph: &str| {
        Command::antfarm(["submit", "--wait", "-"]).env("ANTFARM_SERVER", &cluster.servers()).stdin(graph).run()
    };
    assert!(submit("{id: sh, nodes: {a: {run: ls}}}").exits(4).stderr.contains("antfarm cluster upgrade"));
    let _ = submit("{id: text, nodes: {a: {tool: old, args: word, retries: 1}}}").exits(1);
    let shown = show(&cluster, "text/a");
    assert!(shown["attempts"] == 2 && shown.to_string().contains("antfarm cluster upgrade"), "{shown}");
}
