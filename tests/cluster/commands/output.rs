//! Tests of how the command line handles closed pipes, and control characters in tool output.

use std::path::Path;

use antfarm_testkit::{Cluster, Command, Finished, binary};
use serde_json::json;

use crate::support::fixtures::{SHORT_TIMEOUT, single};

/// Runs `antfarm` with its standard output on a pipe whose read end is closed.
fn into_closed_pipe(cluster: &Cluster, arguments: &str) -> Finished {
    let line = format!("mkfifo pipe; exec 3<>pipe >pipe 3<&-; rm pipe; exec \"$0\" {arguments}");
    let shell = Command::with_binary(Path::new("sh"), ["-ec", &line, binary().to_str().expect("UTF-8")]);
    shell.env("ANTFARM_SERVER", &cluster.servers()).in_folder(cluster.scratch().folder()).run()
}

#[test]
fn a_closed_stdout_pipe_neither_aborts_a_command_nor_changes_its_exit_status() {
    let cluster = Cluster::spec().foragers(1).start();
    for id in ["a", "b"] {
        cluster.scratch().write(id, &single(id, "noop", &json!(null)).to_string());
    }
    cluster.scratch().write("failing", "{id: failing, nodes: {only: {tool: fail, retries: 0}}}");
    cluster.scratch().write("invalid", "{id: invalid, nodes: 1}");
    let _ = into_closed_pipe(&cluster, "submit a b").exits(0);
    cluster.wait_for_success("b", SHORT_TIMEOUT);
    for (arguments, status) in [("submit --wait a failing", 1), ("graph wait failing", 1), ("check invalid", 4)] {
        let _ = into_closed_pipe(&cluster, arguments).exits(status);
    }
    let index = cluster.get("/v1/graphs").expect("a queen responds").headers["antfarm-index"].clone();
    cluster.submit(&single("later", "noop", &json!(null)));
    for arguments in ["graph list", "graph results a", &format!("events --since {index} --follow")] {
        assert_eq!(into_closed_pipe(&cluster, &format!("--quiet {arguments}")).exits(0).stderr, "");
    }
}

#[test]
fn control_characters_from_tools_are_escaped_in_summaries_but_not_in_raw_output() {
    // The label makes the first line the failure's cause, which every summary shows.
    const OUTPUT: &str = "\x1b[2J\x1bc\u{9b}\u{202e} ERROR\r.\nforged\n";
    let script = r"printf '\033[2J\033c\302\233\342\200\256 ERROR\r.\nforged\n' >&2; exit 1";
    let cluster = Cluster::spec().foragers(1).script("t", script).start();
    cluster.put_tool("t", r#"{"cost_class": "io", "effects": "pure", "retries": 0}"#);
    cluster.submit(&single("g", "t", &json!(OUTPUT)));
    let run = |line: &str| cluster.antfarm(&line.split(' ').collect::<Vec<_>>());
    for line in
        ["graph wait g", "graph show g --nodes", "node show g/only", "node explain g/only", "node show g/only --json"]
    {
        let Finished { stdout, stderr, .. } = run(line);
        let text = stdout + &stderr;
        assert!(text.contains(r"\u001bc\u009b\u202e"), "{line}: {text:?}");
        assert!(!text.contains(['\x1b', '\u{9b}', '\u{202e}', '\r']) && !text.contains("\nforged"), "{line}: {text:?}");
    }
    assert_eq!(run("node logs g/only").stdout, OUTPUT);
    assert_eq!(run("node logs g/only --json").json()["log"], OUTPUT);
}
